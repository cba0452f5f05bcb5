<?php // The application tries one node after the other.
[, $ports, $user, $password, $database] = $argv;
mysqli_report(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT);
function connect() {
    global $ports, $user, $password, $database;
    foreach (explode(',', $ports) as $port) {
        try {
            return new mysqli('127.0.0.1', $user, $password, $database, (int)$port);
        } catch (mysqli_sql_exception $error) {
        }
    }
    throw $error;
}
$connection = null;
$errors = [];
for ($value = 1; $value <= 300;) {
    try {
        $connection ??= connect();
        $connection->begin_transaction();
        $insert = $connection->prepare('INSERT INTO f VALUES (?)');
        $insert->bind_param('i', $value);
        $insert->execute();
        $connection->commit();
        echo $value++, "\n";
    } catch (mysqli_sql_exception $error) {
        $errors[$error->getCode()] = true;
        // It was committed, though nobody could say so.
        if ($error->getCode() == 1062) $value++;
        try {
            $connection?->rollback();
        } catch (mysqli_sql_exception $gone) {
            $connection = null;
        }
    }
}
ksort($errors);
echo 'errors [', implode(', ', array_keys($errors)), "]\n";
