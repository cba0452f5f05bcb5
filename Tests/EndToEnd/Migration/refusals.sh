#!/usr/bin/env bash
# Each failure must name its cause, and leave both sides usable.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=old -keyout old.pem -out old.pem 2>/dev/null
source_options=(--ssl-cert="$work/old.pem" --ssl-key="$work/old.pem")
create_source
old -e 'ALTER USER mover REQUIRE SSL'
start_cluster
import() { timeout 200 ddbnode import "$1" "$node" "${@:2}"; }
is_writable() { old -e "SET STATEMENT sql_log_bin=0 FOR SELECT IF(@@read_only, 'locked', 'writable')" | grep writable; }

say "before the start"
refuse 'check the user and the password' import start --from "mysql://mover@127.0.0.1:$source_port"
refuse 'check that it runs' import start --from "mysql://mover@127.0.0.1:$((source_port + 1))"
refuse 'without a password' import check --from "mysql://mover:secret@127.0.0.1:$source_port"
refuse 'no import runs' import cutover --yes
new -e 'CREATE DATABASE mine; CREATE TABLE mine.t (i INT)'
old -e "SET GLOBAL binlog_format = MIXED; CREATE TABLE shop.merged (id INT) ENGINE=MERGE; CREATE USER weak IDENTIFIED BY 'mover secret' "
for text in 'is not empty' "binlog_format = 'ROW'" MRG_MyISAM 'has no primary key'; do refuse "$text" import start "${from[@]}"; done
refuse 'GRANT SELECT, SHOW VIEW' import check --from "mysql://weak@127.0.0.1:$source_port" --password-file source.password
new -e 'DROP TABLE mine.t'
old -e 'SET GLOBAL binlog_format = ROW; DROP TABLE shop.merged'

say "a table that cannot be converted"
old -e 'CREATE TABLE shop.grouped (a INT, b INT AUTO_INCREMENT, PRIMARY KEY (a, b)) ENGINE=MyISAM'
refuse 'begins with its AUTO_INCREMENT column' import check "${from[@]}"
old -e "DROP TABLE shop.grouped; CREATE TABLE shop.wide ($(printf 'c%s CHAR(100), ' {1..100}) id INT) ENGINE=MyISAM CHARSET=latin1"
expect 'columns to TEXT' import check "${from[@]}"
old -e "INSERT INTO shop.wide VALUES ($(printf "'%s', " {1..100}) 1)"
refuse 'wide' import start "${from[@]}"
expect mine new -e 'CREATE TABLE mine.t (i INT); DROP TABLE mine.t; SHOW DATABASES'
old -e 'DROP TABLE shop.wide'

say "objects in the system databases"
old -e 'CREATE TABLE mysql.notes (i INT); CREATE DATABASE ddbnode'
notes=$(import start "${from[@]}")
for text in mysql.notes 'left out the database ddbnode'; do expect "$text" echo "$notes"; done
import abort --yes >/dev/null
old -e 'DROP TABLE mysql.notes; DROP DATABASE ddbnode'

say "a start while the last import is being aborted"
import start "${from[@]}" >/dev/null
stored 1 -e 'BEGIN; SELECT * FROM shop.counter; DO SLEEP(120)' >/dev/null 2>&1 &
eventually 10 sh -c "mariadb --no-defaults -S node1/mariadb.sock -uroot -e 'SHOW PROCESSLIST' | grep 'User sleep'"
import abort --yes >/dev/null 2>&1 &
aborter=$!
eventually 10 sh -c "ddbnode import status $node | grep aborting"
refuse 'still being aborted' import start "${from[@]}"
stored 1 -e "KILL $(stored 1 -e "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'")"
expect following import start "${from[@]}"
# That command may have missed the short time without an import.
wait "$aborter" || true
import abort --yes >/dev/null

say "an abort that fails halfway"
import start "${from[@]}" >/dev/null
stored 1 -e 'BEGIN; SELECT * FROM shop.counter; DO SLEEP(120)' >/dev/null 2>&1 &
eventually 10 sh -c "mariadb --no-defaults -S node1/mariadb.sock -uroot -e 'SHOW PROCESSLIST' | grep 'User sleep'"
source_state=$(old -e 'SELECT @@gtid_binlog_state, @@read_only')
import abort --yes >/dev/null 2>&1 &
aborter=$!
eventually 10 sh -c "mariadb --no-defaults -S node1/mariadb.sock -uroot -e 'SHOW PROCESSLIST' | grep 'metadata lock.*DROP'"
# The node's own queries may wait behind the DROP.
for condition in "STATE LIKE '%metadata lock' AND INFO LIKE '%DROP%'" "STATE = 'User sleep'"; do
    stored 1 -e "KILL $(stored 1 -e "SELECT ID FROM information_schema.PROCESSLIST WHERE $condition")"
done
wait "$aborter" || import abort --yes >/dev/null
[ "$(new -e "SHOW DATABASES LIKE 'shop'")" = '' ] || fail "the abort left a database"
[ "$(old -e 'SELECT @@gtid_binlog_state, @@read_only')" = "$source_state" ] || fail "the abort has changed the source"

say "settings and definers that do not move"
old -e "SET GLOBAL init_connect = 'SET NAMES utf8mb4', autocommit = 0, sql_safe_updates = 1"
findings=$(import check "${from[@]}")
for text in 'init_connect is SET NAMES' 'Set "autocommit": "OFF"' 'Set "sql_safe_updates": "ON"'; do expect "$text" echo "$findings"; done
expect '--accept init_connect' echo "$findings"
old -e "SET GLOBAL init_connect = '', autocommit = 1, sql_safe_updates = 0; CREATE USER IF NOT EXISTS root@'::1';
    CREATE DEFINER = root@'::1' TRIGGER shop.orphan BEFORE INSERT ON shop.visits FOR EACH ROW DO 1"
refuse 'runs as root@::1' import check "${from[@]}"
old -e 'DROP TRIGGER shop.orphan'

say "an option that decides what clients store"
stop TERM old
source_options+=(--skip-character-set-client-handshake --optimizer-switch=rowid_filter=off)
start_source
expect '--accept character_set_client_handshake' import start "${from[@]}"
expect rowid_filter=off new -e 'SELECT @@optimizer_switch'
refuse character_set_client_handshake import cutover --yes
import verify --accept character_set_client_handshake >/dev/null
import abort --yes >/dev/null
stop TERM old
source_options=("${source_options[@]:0:2}")
start_source

say "a generated column that depends on the time zone, and a view that is left out"
old -e "SET GLOBAL time_zone = '+05:00'; SET time_zone = '+05:00'; CREATE TABLE shop.days (at TIMESTAMP, day DATE AS (DATE(at)) STORED);
    INSERT INTO shop.days (at) VALUES ('2020-01-02 01:00'); CREATE TABLE shop.gone (i INT); CREATE VIEW shop.stale AS SELECT i FROM shop.gone; DROP TABLE shop.gone"
notes=$(import start "${from[@]}")
for text in 'computed again in UTC' 'stale` was left out'; do expect "$text" echo "$notes"; done
old -e 'DROP VIEW shop.stale'
refuse 'shop.days:rows' import cutover --yes
import abort --yes >/dev/null
old -e 'DROP TABLE shop.days; SET GLOBAL time_zone = SYSTEM'

say "a write that bypasses the binlog"
import start "${from[@]}" >/dev/null
old -e 'SET sql_log_bin = 0; UPDATE shop.counter SET value = 5'
refuse 'counter' import cutover --yes
is_writable >/dev/null
old -e 'SET sql_log_bin = 0; UPDATE shop.counter SET value = 0'

say "sessions with other settings"
old -e "SET sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES', system_versioning_alter_history = KEEP; ALTER TABLE shop.prices ADD note TEXT;
    BEGIN; INSERT INTO shop.visits VALUES (-1, 1); SAVEPOINT s; INSERT INTO shop.visits VALUES (-2, 1); COMMIT;
    CREATE USER \"quoted\"; GRANT SELECT ON \"shop\".* TO \"quoted\""
has_grant() { stored 2 -e 'SHOW GRANTS FOR quoted' | grep shop; }
eventually 30 has_grant
same 'SHOW CREATE TABLE shop.prices; SELECT * FROM shop.visits WHERE customer < 0'

say "a source that replicates"
old -e "SET GLOBAL replicate_ignore_table = 'shop.orders'"
refuse 'clear its replicate_ignore_table' import cutover --yes --reverse
old -e "SET GLOBAL replicate_ignore_table = ''; CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = $((source_port + 1)); START SLAVE SQL_THREAD"
refuse 'the source is a replica' import cutover --yes
old -e 'STOP SLAVE; RESET SLAVE ALL'

say "a privileged writer"
(while [ ! -e stop ]; do echo 'UPDATE shop.customer SET name = RAND() WHERE id = 1; DO SLEEP(0.01);'; sleep 0.02; done | old) &
writer=$!
refuse 'privileged client' import cutover --yes --reverse
stop_writer
is_writable >/dev/null
[ "$(old -e 'SHOW SLAVE STATUS; SELECT @@server_id')" = 1 ] || fail "the source was not restored"

say "a lock that keeps the source writable"
old -e 'LOCK TABLES shop.counter WRITE; DO SLEEP(60)' 2>/dev/null &
eventually 10 sh -c "mariadb --no-defaults -S old.sock -uroot -e 'SHOW PROCESSLIST' | grep 'User sleep'"
refuse 'source is writable' import cutover --yes
old -e "KILL $(old -e "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'")"
is_writable >/dev/null

say "purged binlogs"
old -e "ALTER USER mover ACCOUNT LOCK; KILL USER mover; FLUSH LOGS; FLUSH LOGS"
purge() { old -e "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY"; [ "$(old -e 'SHOW BINARY LOGS' | wc -l)" -eq 1 ]; }
eventually 30 purge
old -e 'ALTER USER mover ACCOUNT UNLOCK'
eventually 30 sh -c "ddbnode import status $node | grep purged"
refuse purged ddbnode status "$node"
import abort --yes >/dev/null
[ "$(new -e "SHOW DATABASES LIKE 'shop'")" = '' ] || fail "the abort left a database"

say "a write in statement format"
import start "${from[@]}" >/dev/null
old -e 'SET binlog_format = STATEMENT; UPDATE shop.counter SET value = 1'
eventually 30 sh -c "ddbnode import status $node | grep 'statement format'"
import abort --yes >/dev/null

say "a source that is lost"
import start "${from[@]}" >/dev/null
stop KILL old
refuse 'not possible' import finish --yes
import finish --force --yes >/dev/null
new -e "DROP DATABASE shop; DROP DATABASE \`it's \`\`odd\`\` %\`"
start_source

say "an account that the cluster has too"
expect 'has one of that name' import start "${from[@]}"
old -e 'DROP USER u1; CREATE USER afterwards'
eventually 30 stored 2 -e 'SHOW CREATE USER afterwards'
expect u1 stored 2 -e 'SHOW CREATE USER u1'
import abort --yes >/dev/null

say "a privileged writer after the cutover"
import start "${from[@]}" >/dev/null
import cutover --yes >/dev/null
refuse 'without --reverse' import revert --yes
old -e 'UPDATE shop.counter SET value = 2'
eventually 30 sh -c "ddbnode import status $node | grep 'after the cutover'"
import finish --yes >/dev/null
await_health
