#!/usr/bin/env bash
# Each kind of difference must be named with both values, and must fail the cutover until it is mended or accepted.
# shellcheck disable=SC2016
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

export DDBNODE_AUTHENTICATION=accounts
source_options=(--sql-mode=ANSI --log-bin-compress --log-bin-compress-min-len=10 --binlog-alter-two-phase)
start_source
{ echo "SET sql_mode = '';"; cat "$root/Tests/EndToEnd/Migration/source.sql"; } | old
old -e "CREATE USER mover IDENTIFIED BY 'mover secret', local@'127.0.0.1' IDENTIFIED BY 'p'; GRANT ALL ON *.* TO mover; GRANT SELECT ON shop.* TO local@'127.0.0.1';
    CREATE TABLE shop.exact (id INT PRIMARY KEY, vote ENUM('👍', '👎') COLLATE utf8mb4_bin NOT NULL DEFAULT '👎', ip BINARY(4) NOT NULL DEFAULT 0xC0A800FF)"
old shop -e "CREATE DEFINER = u5 VIEW of_function AS SELECT doubled(1) AS n; GRANT EXECUTE ON FUNCTION doubled TO u5; GRANT SELECT ON of_function TO u5;
    CREATE DEFINER = u5 VIEW of_view AS SELECT n FROM of_function; CREATE DEFINER = reading PROCEDURE of_role() DO 1;
    SET timestamp = UNIX_TIMESTAMP() - 864000; CREATE USER aged IDENTIFIED BY 'p' PASSWORD EXPIRE INTERVAL 3 DAY; SET GLOBAL max_password_errors = 3"
old -e 'CREATE DATABASE Sys; CREATE TABLE Sys.kept (i INT PRIMARY KEY) SELECT 7 AS i'
start_node 1
eventually 60 ddbnode console "$work/node1" -e 'DO 1'
start_node 2
eventually 60 ddbnode console "$work/node2" -e 'SELECT 1'
import() { timeout 200 ddbnode import "$1" "$work/node1" "${@:2}"; }
unlogged() { old shop -e "SET sql_log_bin = 0, sql_mode = '', system_versioning_alter_history = KEEP; $1"; }
old -e "INSERT INTO mysql.db (Host, Db, User) VALUES ('%', 'shop', 'u7')"
old -e 'CREATE TABLE shop.hashed (id INT AUTO_INCREMENT PRIMARY KEY, n INT, UNIQUE (n) USING HASH)'
for text in 'withholds what wider grants allow' 'the counter of `shop`.`hashed`'; do refuse "$text" import check "${from[@]}"; done
old -e "DELETE FROM mysql.db WHERE Db = 'shop' AND User = 'u7'"
expect 'max_password_errors is 3' import start "${from[@]}"
expect 'equals the source' import verify

say "compressed events, two-phase ALTER TABLE, latin1 and nondeterministic DDL"
old shop -e "UPDATE customer SET name = REPEAT('n', 40) WHERE id < 9; ALTER TABLE customer ADD note TEXT; SET binlog_alter_two_phase = 0;
    ALTER TABLE counter ADD token CHAR(36) DEFAULT UUID(); ALTER TABLE exact ADD UNIQUE KEY one (ip), ADD \`partition\` INT, ADD CHECK (\`partition\` > 0)"
printf "CREATE TABLE gr\xf6\xdfe (v VARCHAR(9) DEFAULT '\xe9'); CREATE PROCEDURE sagt() COMMENT '\xe9' SELECT '\xe9'" | old --default-character-set=latin1 shop
expect 'equals the source' import verify

say "changes that bypass the binlog"
unlogged "ALTER TABLE exact DROP KEY one, ALTER vote SET DEFAULT '👍', COMMENT 'new'; ALTER TABLE orders DROP FOREIGN KEY orders_ibfk_1;
    ALTER TABLE parts PARTITION BY HASH (id) PARTITIONS 3; DELETE HISTORY FROM prices; UPDATE customer SET name = 'other' WHERE id = 1;
    ALTER SEQUENCE invoice INCREMENT BY 2; ALTER PROCEDURE sagt SQL SECURITY INVOKER; ALTER EVENT tick ON SCHEDULE EVERY 2 SECOND; DROP VIEW a_total;
    SET sql_mode = TRADITIONAL; DROP TRIGGER index_order;
    CREATE TRIGGER index_order AFTER INSERT ON orders FOR EACH ROW PRECEDES count_order INSERT INTO order_text VALUES (NEW.id, NEW.note);
    REVOKE PROCESS ON *.* FROM u6; ALTER USER u7 IDENTIFIED BY 'new'; SET GLOBAL sql_safe_updates = 1"
import verify >differences.log && fail "verify has found no difference"
for name in shop.exact:{key:one,column:vote,options} shop.orders:constraint:orders_ibfk_1 shop.parts:partitions shop.prices:history shop.customer:rows \
    shop.invoice:sequence:definition shop.sagt:procedure:definition shop.tick:event:definition shop.a_total:view shop.index_order:trigger:{order,sql_mode} \
    'u6@%:grant:*.*' 'u7@%:login' sql_safe_updates:setting:ON; do expect "$name differs" cat differences.log; done
expect "Source:  \`vote\` enum(x'F09F918D',x'F09F918E')" cat differences.log
expect 'Cluster: PROCESS ON *.*' cat differences.log
if grep -E '\*[0-9A-F]{40}' differences.log; then fail "a password hash is shown"; fi
expect '"name":"shop.exact:key:one","source":"none"' sh -c "ddbnode import verify $work/node1 --json 2>/dev/null || true"
refuse 'shop.exact:key:one' import cutover --yes
expect 0 old -e 'SELECT @@read_only'

say "single tables are copied again"
refuse 'neither side has' import recopy --table shop.nothing
old -e 'SET GLOBAL sql_safe_updates = 0'
old shop -e "UPDATE customer SET name = 'again' WHERE id = 2; SET sql_log_bin = 0; INSERT INTO customer (id) VALUES (999); SET sql_log_bin = 1; DELETE FROM customer WHERE id = 999"
eventually 30 sh -c "ddbnode import status $work/node1 | grep -F \"\\\`shop\\\`.\\\`customer\\\` after\" | grep \"Can't find record\""
for table in customer exact parts prices invoice; do import recopy --table shop.$table >/dev/null; done
old shop -e 'SET binlog_format = STATEMENT; UPDATE visits SET weight = 1'
eventually 30 sh -c "ddbnode import status $work/node1 | grep 'recopy --table shop.visits'"
import recopy --table shop.visits >/dev/null
expect 'equals the source' import verify

say "counters, settings, and a difference that is accepted"
old shop -e "BEGIN; INSERT INTO customer (name) VALUES ('gone'), ('too'); ROLLBACK; SET GLOBAL lc_time_names = de_DE"
unlogged "ALTER TABLE exact COMMENT 'newer'"
refuse 'shop.exact:options' import cutover --yes --accept shop.exac --accept shop.exact:column
expect 'shop.exact:options was accepted' import cutover --yes --accept shop.exact:options
await_position 2
same "SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_NAME = 'customer'; SELECT * FROM shop.counter; SELECT * FROM shop.invoice"
same 'SELECT * FROM Sys.kept'
for number in 0 1; do
    eventually 10 expect $'ab\tJanuar\tlocal@127.0.0.1' mariadb --no-defaults -h 127.0.0.1 -P $((port + 100 + number)) -ulocal -pp -N \
        -e "SELECT 'a' || 'b', MONTHNAME('2020-01-01'), CURRENT_USER() FROM \"shop\".counter"
done
expect $'👍\tC0A800FF' new -uapp -p'app secret' -e 'INSERT INTO shop.exact (id) VALUES (1); SELECT vote, HEX(ip) FROM shop.exact'
refuse 'SET PASSWORD' new -uaged -pp -e 'SELECT 1'
