#!/usr/bin/env bash
# Runs every command of Docs/Migration.md, with a writer on whichever side is writable.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

# usage: page NUMBER   Runs one command block of the page, and checks the output that the page shows for it.
page() {
    awk -v wanted="$1" '/^```/ { inside = $0 == "```shell" && ++count == wanted; next } inside' "$root/Docs/Migration.md" |
        sed "s/old-db:3306/127.0.0.1:$source_port/; s|ddbnode import \([a-z]*\)|& $work/node2|" >block.sh
    [ -s block.sh ] || fail "the page has no block $1"
    timeout 300 bash -e block.sh | tee printed.log
    python3 -B "$root/Tests/Support/ScriptHarness/shown_output.py" "$root/Docs/Migration.md" shell "$1" <printed.log
}
[ "$(grep -c '^```shell' "$root/Docs/Migration.md")" -eq 8 ] || fail "the page has a block that this test does not run"

export DDBNODE_AUTHENTICATION=accounts WRITES=500
if [ "${1:-}" = 11.8 ]; then source_runner=("$root/scripts/test/debian13.sh"); fi
create_source
if [ "${1:-}" = least ]; then
    # The account gets only the privileges that the check asks for.
    old -e 'REVOKE ALL ON *.* FROM mover'
    start_cluster
    { ddbnode import check "$work/node2" "${from[@]}" || true; } | grep -o 'GRANT .* TO .*;' | old
fi
mariadb-tzinfo-to-sql /usr/share/zoneinfo/Europe/Berlin Europe/Berlin | old mysql
old -e "SET GLOBAL event_scheduler = ON, time_zone = 'Europe/Berlin'"
[ -n "${pids[1]:-}" ] || start_cluster
start_writer $source_port 1
await_writes
page 1
page 2
refuse 'writes are refused during the import' ddbnode status "$work/node2"
expect 503 curl --silent --include "http://127.0.0.1:$((port + 200))/primary"
refuse 'refuses writes' new -uapp -p'app secret' -e 'INSERT INTO shop.visits VALUES (1, 1)'
old -e "SET gtid_domain_id = 7; USE shop; ALTER TABLE customer ADD email VARCHAR(80) DEFAULT 'none'; CREATE TABLE later (id INT) ENGINE=MyISAM;
    INSERT INTO later VALUES (1); CREATE TABLE copy SELECT * FROM customer; DELETE FROM customer WHERE id = 150; ANALYZE TABLE customer;
    CREATE USER u9 IDENTIFIED BY '9'; CREATE ROLE late; GRANT late TO u9; ALTER USER root@localhost IDENTIFIED BY ''; FLUSH PRIVILEGES;
    CREATE TABLE large (id INT PRIMARY KEY, body LONGBLOB); INSERT INTO large SELECT seq, REPEAT(MD5(seq), 3000) FROM seq_1_to_100" >/dev/null
old -e "DROP USER IF EXISTS ''@localhost; ALTER USER u8 ACCOUNT LOCK"
old -e 'CREATE EVENT shop.once ON SCHEDULE AT NOW() + INTERVAL 2 SECOND ON COMPLETION PRESERVE DO INSERT INTO shop.later VALUES (2)'
has_run() { old -e "SELECT STATUS FROM information_schema.EVENTS WHERE EVENT_NAME = 'once'" | grep DISABLED; }
eventually 20 has_run
await_writes 500
page 4
page 3
page 5
stop_writer
await_position 2
require_acknowledged stored 2
for sql in "SELECT *, hidden FROM \`it's \`\`odd\`\` %\`.\`a.b; DROP\`" 'SELECT customer, weight + 0e0 FROM shop.visits WHERE customer > 0 ORDER BY 1' \
    'SELECT * FROM shop.a_total' 'CALL shop.report()' 'SELECT * FROM shop.later' 'SELECT id, price, row_start FROM shop.prices FOR SYSTEM_TIME ALL ORDER BY 3, 1' \
    'SELECT TRIGGER_NAME, ACTION_ORDER, DEFINER FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = "shop" ORDER BY 1' \
    'SELECT @@GLOBAL.group_concat_max_len, @@GLOBAL.time_zone' "SHOW GRANTS FOR \`o'hara\`@'10.%'" 'SHOW GRANTS FOR app@localhost'; do same "$sql"; done
for number in 1 2 3 4 5 6 7 8 9; do same "SHOW CREATE USER u$number; SHOW GRANTS FOR u$number"; done
expect 1 new -uroot -p'root secret' -e "SELECT NEXTVAL(shop.invoice) >= $(old -e 'SELECT next_not_cached_value FROM shop.invoice') OR NULL"
ticks=$(old -e 'SELECT COUNT(*) FROM shop.visits')
has_ticked() { [ "$(old -e 'SELECT COUNT(*) FROM shop.visits')" -gt "$ticks" ]; }
eventually 20 has_ticked
expect 'once' new -uroot -p'root secret' -e "SELECT IF(COUNT(*) = 1, 'once', 'twice') FROM shop.later WHERE id = 2"
new -uroot -p'root secret' -e 'CREATE EVENT shop.yearly ON SCHEDULE EVERY 1 YEAR DO DO 1'
ddbnode verify "$work/node1" >/dev/null
await_health

start_writer $((port + 101)) 1000000
await_writes
# The old server follows node 1, and must find the new master.
stop KILL 1
await_writes
eventually 60 ddbnode import status "$work/node2"
page 6
start_node 1
eventually 120 tolerates_failure 1
stop_writer
require_acknowledged old
expect 0 old -e 'SELECT @@read_only'
expect ON old -e 'SELECT @@event_scheduler'
expect 'never=DISABLED,once=DISABLED,tick=ENABLED,yearly=ENABLED' old -e "SELECT GROUP_CONCAT(name, '=', status ORDER BY name) FROM mysql.event"
refuse 'refuses writes' new -uapp -p'app secret' -e 'INSERT INTO shop.visits VALUES (1, 1)'
start_writer $source_port 2000000
await_writes
page 7
page 2
page 5
stop_writer
page 8
await_position 2
require_acknowledged stored 2
if grep -rl --binary-files=binary 'mover secret' node[123] node[123].log; then fail "the source's password was stored in clear text"; fi
