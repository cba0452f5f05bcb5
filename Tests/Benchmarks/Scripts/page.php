<?php
// usage: php page.php PORT PASSWORD SECONDS
// Prints the mean milliseconds of a page that logs in, sets its session up, and prepares each of ten reads, as Laravel does.
[, $port, $password, $seconds] = $argv;
$start = microtime(true);
for ($pages = 0; microtime(true) - $start < $seconds; $pages++) {
    $database = new PDO("mysql:host=127.0.0.1;port=$port;dbname=sbtest", 'bench', $password, [PDO::ATTR_EMULATE_PREPARES => false]);
    $database->exec("SET NAMES utf8mb4, SESSION sql_mode='STRICT_TRANS_TABLES'");
    for ($read = 0; $read < 10; $read++) {
        $query = $database->prepare("SELECT c, $read FROM sbtest1 WHERE id = ?");
        $query->execute([random_int(1, 1000)]);
        $query->fetchAll();
    }
    $query = $database = null;
}
echo (microtime(true) - $start) * 1000 / $pages;
