<?php // The scenario of all driver programs, with PHP's mysqli. Arguments: port, user, password, database.
mysqli_report(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT);
[, $port, $user, $password, $database] = $argv;
$db = new mysqli('127.0.0.1', $user, $password, $database, (int)$port);
$db->set_charset('utf8mb4');
$db->query('CREATE TABLE mysqli (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, b BLOB, n DECIMAL(10,2), f DOUBLE, d DATETIME(6), l LONGTEXT)');
$insert = $db->prepare('INSERT INTO mysqli (t, b, n, f, d, l) VALUES (?, ?, ?, ?, ?, ?)');
$rows = [['é☃', "\x00\xff'\\", '12.50', 0.1, '2026-01-02 03:04:05.678901', str_repeat('x', 5000000)], [null, null, null, null, null, null]];
foreach ($rows as $row) { $insert->execute($row); echo "inserted {$db->insert_id} {$insert->affected_rows}\n"; }
$read = $db->prepare('SELECT id, t, HEX(b), n, f, d, LENGTH(l) FROM mysqli WHERE id >= ? ORDER BY id');
$read->execute([1]);
foreach ($read->get_result() as $row) echo json_encode(array_values($row)), "\n";
foreach ($db->query('SELECT id, t, n, f, d FROM mysqli ORDER BY id') as $row) echo json_encode(array_values($row)), "\n";
$db->begin_transaction(); $db->query("INSERT INTO mysqli (t) VALUES ('gone')"); $db->rollback();
$db->begin_transaction(); $db->query("INSERT INTO mysqli (t) VALUES ('kept')"); $db->commit();
echo 'rows ', $db->query('SELECT COUNT(*) FROM mysqli')->fetch_row()[0], "\n";
try { $db->query("INSERT INTO mysqli (t) VALUES ('kept')"); } catch (mysqli_sql_exception $e) { echo "error {$e->getCode()} {$e->getSqlState()}\n"; }
try { $db->prepare('SELECT * FROM missing'); } catch (mysqli_sql_exception $e) { echo "error {$e->getCode()} {$e->getSqlState()}\n"; }
echo strlen($db->query('SELECT l FROM mysqli WHERE id = 1')->fetch_row()[0]), "\n";
$db->multi_query('SELECT 1; SELECT 2'); do { echo 'several ', $db->store_result()->fetch_row()[0], "\n"; } while ($db->next_result());
