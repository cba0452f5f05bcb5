#!/usr/bin/env bash
# Archives through kills of nodes and a stalled store, destroys the cluster under load, and compares restores with what clients were told.
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

export DDBNODE_BACKUP_SCHEDULE=20s
start_cluster
create_shop
eventually 60 has_base
start_writer $((port + 2)) 0
for victim in master slave master master; do
    await_writes 200
    number=$(master 2)
    if [ $victim = slave ]; then number=$((number % 3 + 1)); fi
    stop KILL "$number"
    start_node "$number"
    await_health
done
if [ -n "${pids[minio]:-}" ]; then
    kill -STOP "${pids[minio]}"
    eventually 120 sh -c "ddbnode status $work/node2 | grep -E 'Backups do not work|complete only up to|backup has failed'"
    await_writes 200
    kill -CONT "${pids[minio]}"
    await_health
fi
if [ -z "${pids[minio]:-}" ]; then
    say "a master without backup settings"
    number=$(($(master 2) % 3 + 1))
    stop TERM "$number"
    DDBNODE_BACKUP_REPOSITORY='' start_node "$number"
    eventually 60 ddbnode console "$work/node$(master $((number % 3 + 1)))" -e ".switchover $number"
    eventually 120 sh -c "ddbnode status $work/node2 | grep 'the master has the same backup settings'"
    stop TERM "$number"
    start_node "$number"
    await_health
fi
await_writes 500
kill -KILL "${pids[1]}" "${pids[2]}" "${pids[3]}"
stop_writer
destroy_cluster
[ "$(ddbnode backup list "${repository[@]}" | grep -c '^History')" -eq 1 ] || fail "the chain was broken"

ddbnode restore "${repository[@]}" --data latest >/dev/null
restored latest 'SELECT id FROM shop.orders' >ids
awk 'NR == FNR { have[$1]; next } { last = $3 } !($1 in have) && !first { first = $3 }
    END { lost = first ? last - first : 0; printf "the last %.1f s of writes are missing\n", lost; exit lost > 2 }' ids acknowledged || fail "too much is missing"
for _ in 1 2 3; do
    read -r id gtid _ < <(head -n -500 acknowledged | shuf -n 1)
    rm -rf point
    ddbnode restore "${repository[@]}" --data point --to-gtid "$gtid" >/dev/null
    diff <(restored point 'SELECT id FROM shop.orders ORDER BY id') <(awk -v id="$id" '$1 <= id' ids | sort -n) >/dev/null || fail "the restore to $gtid differs"
    say "the restore to $gtid has exactly the orders up to $id"
done
