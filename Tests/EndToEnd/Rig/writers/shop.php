<?php
// An application that connects to localhost for each request. It prints the time, the order's ID and the outcome of each.
mysqli_report(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT);
[, $host, $first] = $argv;
for ($id = (int) $first; $id < $first + 100000 && !file_exists('/root/stop'); $id++) {
    $outcome = 'ok';
    try {
        $db = new mysqli($host, 'shop', 'the-password-of-shop', 'shop');
        $db->set_charset('utf8mb4');
        $db->begin_transaction();
        $db->query('SELECT COUNT(*) FROM counter JOIN old JOIN new USING (name)');
        usleep(10000);
        $db->query('UPDATE counter SET n = n + 1 WHERE id = 1');
        $db->execute_query('INSERT INTO orders VALUES (?)', [$id]);
        $db->commit();
        $db->close();
    } catch (mysqli_sql_exception $error) {
        $outcome = $error->getCode() . ' ' . $error->getMessage();
        $db = null;
    }
    printf("%.3f %d %s\n", microtime(true), $id, $outcome);
    usleep(50000);
}
