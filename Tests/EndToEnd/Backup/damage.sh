#!/usr/bin/env bash
# A single node: restoring with stock tools, damaged repositories, another cluster's repository, retention, drills and a broken chain.
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

start_alone() { start_node 1; eventually 60 new -e 'DO 1'; }
order() { new -e "INSERT INTO shop.orders VALUES ($1, 1, 'x')"; eventually 30 is_archived 1; }
start_alone
create_shop
eventually 60 has_base
ddbnode backup create "$node" >/dev/null
for id in 1 2 3; do order $id; done
eventually 10 sh -c "ls repository/*/*/marks | grep -F .$(status_of 1 applied)."
stop TERM 1

say "stock tools"
awk '/^```/ { inside = $0 == "```shell" && ++count == 8; next } inside' "$root/Docs/Backup.md" | sed "s#/mnt/backup/cluster-ddb/HISTORY#$(echo "$work"/repository/*/*)#" >block.sh
mkdir stock
(cd stock && bash -e ../block.sh >../stock.log 2>&1) || fail "the manual's commands failed"
expect 3 restored stock "source stock/replay.sql
    SELECT COUNT(*) FROM shop.orders"

say "damage"
cp -a repository sound
damaged() {
    refuse "$1" ddbnode restore "${repository[@]}" --data partial "${@:2}"
    [ -z "$(ls -A partial 2>/dev/null)" ] || fail "a failed restore left files"
    rm -r repository && cp -a sound repository
}
mapfile -t segments < <(find repository -path '*/log/level-0/*' -type f | sort | tail -n 3)
part=$(find repository -name 00000000.zst | sort | tail -n 1)
rm "${segments[1]}"; damaged 'are missing'
rm "${segments[2]}"; damaged 'are missing'
truncate -s -3 "${segments[1]}"; damaged 'truncated or altered'
cp "${segments[0]}" "${segments[1]}"; damaged 'does not have the transactions'
rm "$part"; damaged 'is missing'
rm "$part"
earlier=$(ddbnode restore "${repository[@]}" --data partial 2>&1 | grep -oP -- '--base \K\S+' || true)
ddbnode restore "${repository[@]}" --data earlier --base "$earlier" >/dev/null
expect 3 restored earlier 'SELECT COUNT(*) FROM shop.orders'
cp -a "sound/${part#repository/}" "$part"
printf X | dd of="$part" bs=1 seek=5000 conv=notrunc status=none; damaged 'truncated or altered'
damaged 'cannot restore that moment' --to 2099-01-01T00:00:00Z
damaged 'cannot restore that moment' --to-gtid 0-1-99999
(umask 077 && openssl rand -hex 32 >other.key); damaged 'is not encrypted' --key-file other.key

say "retention and drills"
first=$(find repository -name manifest | sort | head -n 1)
DDBNODE_BACKUP_KEEP=1s DDBNODE_BACKUP_VERIFY_SCHEDULE=10s start_alone
eventually 60 test ! -e "$first"
eventually 90 sh -c "ddbnode status $node | grep 'The last drill was'"
stop TERM 1

say "a log that is purged before it is archived"
DDBNODE_BACKUP_REPOSITORY='' start_alone
new -e "INSERT INTO shop.orders VALUES (4, 1, 'x')"
purge() { stored 1 -e 'FLUSH LOCAL BINARY LOGS; PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY'; [ "$(stored 1 -e 'SHOW BINARY LOGS' | wc -l)" -le 2 ]; }
eventually 30 purge
eventually 30 purge
eventually 30 purge
stop TERM 1
start_alone
eventually 60 sh -c "grep -A 99 'starts a new history' node1.log | grep 'a base backup is complete'"
order 5
ddbnode restore "${repository[@]}" --data after >/dev/null
expect 5 restored after 'SELECT COUNT(*) FROM shop.orders'
stop TERM 1

say "a share that is rolled back to a snapshot"
start_alone
cp -a repository snapshot
order 6
history=$(status_of 1 backup.history)
kill -STOP "${pids[1]}"
rm -r repository && mv snapshot repository
kill -CONT "${pids[1]}"
order 7
has_new_history() { [ "$(status_of 1 backup.history)" != "$history" ] && [ "$(status_of 1 backup.first_restorable)" != - ]; }
eventually 90 has_new_history
ddbnode restore "${repository[@]}" --data rolled >/dev/null
expect 7 restored rolled 'SELECT COUNT(*) FROM shop.orders'
stop TERM 1

say "a share that is not mounted"
mv repository share && mkdir repository
start_alone
eventually 30 reports 'check that it is mounted'
[ -z "$(ls -A repository)" ] || fail "the node has written under the mount point"
ddbnode backup create "$node" --new-repository >/dev/null
eventually 30 has_base
stop TERM 1

say "another cluster"
rm -r node1
start_alone
eventually 30 sh -c "ddbnode status $node | grep \"another cluster's repository\""
