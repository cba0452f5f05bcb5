<?php // The scenario of all driver programs, with PHP's PDO, which prepares by itself and at the server.
[, $port, $user, $password, $database] = $argv;
foreach ([true, false] as $emulated) {
    $table = $emulated ? 'pdo_emulated' : 'pdo_prepared';
    $db = new PDO("mysql:host=127.0.0.1;port=$port;dbname=$database;charset=utf8mb4", $user, $password,
        [PDO::ATTR_EMULATE_PREPARES => $emulated, PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION]);
    $db->exec("CREATE TABLE $table (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, b BLOB, n DECIMAL(10,2), d DATETIME(6))");
    $insert = $db->prepare("INSERT INTO $table (t, b, n, d) VALUES (?, ?, ?, ?)");
    foreach ([['é☃', "\x00\xff'\\", '12.50', '2026-01-02 03:04:05.678901'], [null, null, null, null]] as $row) {
        $insert->execute($row);
        echo 'inserted ', $db->lastInsertId(), ' ', $insert->rowCount(), "\n";
    }
    $read = $db->prepare("SELECT id, t, HEX(b), n, d FROM $table WHERE id >= :least ORDER BY id LIMIT 5");
    $read->execute(['least' => 1]);
    foreach ($read->fetchAll(PDO::FETCH_NUM) as $row) echo json_encode($row), "\n";
    $db->beginTransaction(); $db->exec("INSERT INTO $table (t) VALUES ('gone')"); $db->rollBack();
    $db->beginTransaction(); $db->exec("INSERT INTO $table (t) VALUES ('kept')"); $db->commit();
    echo 'rows ', $db->query("SELECT COUNT(*) FROM $table")->fetchColumn(), "\n";
    try { $db->exec("INSERT INTO $table (t) VALUES ('kept')"); } catch (PDOException $e) { echo "error {$e->errorInfo[1]} {$e->errorInfo[0]}\n"; }
}
