#!/usr/bin/env bash
# Kills the source, the master and slaves during the copy and while the cluster follows, under writes and DDL.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

RANDOM=${SEED:-1}
create_source
# A crash of the source would damage its own MyISAM and Aria tables.
old shop -e 'ALTER TABLE order_text ENGINE=InnoDB; DROP TABLE parts; CREATE TABLE a (i INT); CREATE TABLE b (i INT); INSERT INTO a VALUES (0);
    CREATE TABLE bulk (id INT PRIMARY KEY, body TEXT); INSERT INTO bulk SELECT seq, REPEAT(MD5(seq), 30) FROM seq_1_to_100000'
start_cluster
start_writer $source_port 1

# usage: kill_and_restart source|master|slave
kill_and_restart() {
    local victim
    say "killing the $1"
    if [ "$1" = source ]; then stop KILL old; start_source; return; fi
    victim=$(master 2)
    if [ "$1" = slave ]; then victim=$((victim % 3 + 1)); fi
    stop KILL "$victim"
    start_node "$victim"
    eventually 120 tolerates_failure "$victim"
}
is_copying() { ddbnode import status "$work/node2" | grep 'bulk'; }

ddbnode import start "$node" "${from[@]}" >start.log 2>&1 &
pids[start]=$!
for victim in source master; do
    eventually 120 is_copying
    old -e 'LOCK TABLES shop.a WRITE NOWAIT' || fail "the copy keeps its lock on a table that it has finished"
    kill_and_restart $victim
done
kill_and_restart slave
wait "${pids[start]}" || fail "import start failed"
unset 'pids[start]'

# None of these statements can be repeated without changing the result.
change_schema() {
    local number
    for ((number = 0; number < 20000; number++)); do
        [ ! -e stop ] || return 0
        old shop -e "RENAME TABLE a TO c, b TO a, c TO b; INSERT INTO a VALUES ($number); ALTER TABLE counter ADD INDEX (value); SELECT SLEEP(0.2);
            ALTER TABLE counter DROP INDEX value; CREATE USER v$number; DROP USER v$number" >/dev/null 2>&1 || sleep 0.2
    done
}
change_schema &
changer=$!
victims=(master source master slave)
for ((round = 0; round < ${DDBNODE_KILLS:-8}; round++)); do
    await_writes $((50 + RANDOM % 200))
    kill_and_restart "${victims[round % 4]}"
done
ddbnode switchover "$node" --yes >/dev/null
stop_writer
wait $changer
eventually 120 sh -c "ddbnode import status $node | grep 'lag of 0 s'"
ddbnode import cutover "$node" --yes | tail -n 1
await_position 2
require_acknowledged stored 2
same 'SELECT * FROM shop.a; SELECT * FROM shop.b; SHOW CREATE TABLE shop.counter'
ddbnode verify "$node" >/dev/null
