#!/usr/bin/env bash
# Times a base backup, a restore and a replay on one node, beside MariaDB's own tools. usage: speed.sh [MEGABYTES] [TRANSACTIONS]
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

megabytes=${1:-1000} transactions=${2:-500000}
timed() {
    local start=$EPOCHREALTIME
    "${@:2}" >>timed.log 2>&1 || fail "$1 failed"
    say "$1: $(awk "BEGIN { printf \"%.1f\", $EPOCHREALTIME - $start }") s"
}
backup_by_hand() { mariadb-backup --no-defaults --backup --stream=mbstream --socket="$work/node1/mariadb.sock" -uroot --target-dir=hand | zstd -1 >hand.zst; }
restore_by_hand() { mkdir -p hand/mariadb && zstd -dc hand.zst | mbstream -x -C hand/mariadb && mariadb-backup --no-defaults --prepare --target-dir=hand/mariadb && sync -f hand; }
replay_by_hand() { mariadb-binlog --no-defaults --start-position="$base" node1/mariadb/binlog.[0-9]*[0-9] | mariadb --no-defaults -S plain.sock -uroot; }

start_node 1
eventually 60 has_base
stored 1 -e "CREATE DATABASE d; USE d; CREATE TABLE t (id INT PRIMARY KEY); CREATE TABLE bulk (id INT PRIMARY KEY, body VARCHAR(1000));
    SET sql_log_bin = 0; INSERT INTO bulk SELECT seq, CONCAT(HEX(RANDOM_BYTES(250)), REPEAT('x', 400)) FROM seq_1_to_${megabytes}000"
timed "base backup by hand" backup_by_hand
timed "base backup" ddbnode backup create "$node"
base=$(status_of 1 applied)
timed "restore by hand" restore_by_hand
timed "restore" ddbnode restore "${repository[@]}" --data first
rm -r first
ddbnode restore "${repository[@]}" --data first >/dev/null 2>&1 &
pids[restore]=$!
while sample=$(peak "${pids[restore]}" 2>/dev/null) && [ -n "$sample" ]; do restoring=$sample; sleep 0.1; done
wait "${pids[restore]}"
unset 'pids[restore]'
say "peak memory: $(peak "${pids[1]}") for the node, and $restoring for ddbnode restore"
rm -r first
writers=()
for index in {0..15}; do
    seq $((index + 1)) 16 "$transactions" | sed 's/.*/INSERT INTO d.t VALUES (&);/' | stored 1 &
    writers+=($!)
done
wait "${writers[@]}"
eventually 60 is_archived 1
timed "restore with $transactions transactions" ddbnode restore "${repository[@]}" --data second
mariadbd --no-defaults --user="$(id -un)" --datadir="$work/hand/mariadb" --socket="$work/plain.sock" --skip-networking --innodb-flush-log-at-trx-commit=0 \
    >plain.log 2>&1 &
pids[plain]=$!
eventually 60 mariadb --no-defaults -S plain.sock -uroot -e 'DO 1'
timed "replay by hand" replay_by_hand
