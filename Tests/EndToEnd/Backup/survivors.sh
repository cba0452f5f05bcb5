#!/usr/bin/env bash
# XA transactions in the archive, a wrong key, an interrupted drill, old nodes that meet a restored cluster, and a forced promotion.
# shellcheck disable=SC2119
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

use_key
start_cluster
new -e 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)'
eventually 60 has_base
new -e "XA START 'before'; INSERT INTO d.t VALUES (1); XA END 'before'; XA PREPARE 'before'; XA COMMIT 'before';
    XA START 'undone'; INSERT INTO d.t VALUES (2); XA END 'undone'; XA PREPARE 'undone'; XA ROLLBACK 'undone'; INSERT INTO d.t VALUES (3)"
gtid=$(status_of 1 applied)
new -e 'INSERT INTO d.t VALUES (4)'
eventually 30 is_archived

say "a failed base backup is repeated, but not from the master, and is forgotten after a change of master"
bases=$(echo "$DDBNODE_BACKUP_REPOSITORY"/*/*/base)
fail_base() { mv "$bases" bases && touch "$bases" && refuse 'Not a directory' ddbnode backup create "$node"; }
repair() { rm "$bases" && mv bases "$bases"; }
fail_base
if sed '1,/a base backup is complete/d' node1.log | grep 'receiving a snapshot.*the master'; then fail "the master provided a snapshot"; fi
repair
eventually 60 ddbnode status "$node"
fail_base
eventually 60 ddbnode console "$work/node1" -e '.switchover 2'
repair
eventually 60 ddbnode console "$work/node2" -e '.switchover 1'
await_health
eventually 30 is_archived

say "a wrong key"
(umask 077 && openssl rand -hex 32 >other.key)
refuse 'has another key' ddbnode restore --repository "$DDBNODE_BACKUP_REPOSITORY" --key-file other.key --data partial
refuse 'give its key file' env -u DDBNODE_BACKUP_KEY_FILE ddbnode backup list --repository "$DDBNODE_BACKUP_REPOSITORY"

say "an interrupted drill"
ddbnode backup verify "${repository[@]}" --scratch scratch >verify.log 2>&1 &
pids[verify]=$!
until compgen -G 'scratch/*/mariadb/ibdata1' >/dev/null; do kill -0 "${pids[verify]}" || fail "the drill ended too early"; done
stop KILL verify
eventually 30 rmdir scratch

say "old nodes beside a restored one"
for number in 1 2 3; do stop KILL $number; done
eventually 30 rm -rf node1
ddbnode restore "${repository[@]}" --data node1 --to-gtid "$gtid" >/dev/null
start_node 1
eventually 60 new -e 'INSERT INTO d.t VALUES (5)'
for number in 2 3; do start_node $number; done
eventually 60 mariadb --no-defaults -h 127.0.0.1 -P $((port + 101)) -e 'INSERT INTO d.t VALUES (6)'
eventually 60 grep 'two clusters have this name' node1.log
ids='SELECT CONCAT("[", GROUP_CONCAT(id ORDER BY id), "]") FROM d.t'
expect '[1,3,5]' new -e "$ids"
for number in 2 3; do await_position $number; expect '[1,3,4,6]' stored $number -e "$ids"; done
[ "$(status_of 1 members | wc -w)" -eq 1 ] || fail "the restored cluster has accepted an old node"

expect "$(status_of "$(master 2)" backup.history)" ddbnode log search "$node" --table d.t

say "each cluster has its own history"
has_history() { [ "$(status_of "$1" backup.first_restorable)" != - ] && is_archived "$1"; }
for side in '1 [1,3,5]' "$(master 2) [1,3,4,6]"; do
    number=${side% *}
    eventually 60 has_history "$number"
    ddbnode restore "${repository[@]}" --data "side$number" --history "$(status_of "$number" backup.history)" >/dev/null
    expect "${side#* }" restored "side$number" "$ids"
done

say "a forced promotion starts a new history, even if the node restarts before it reaches the repository"
former=$(master 2)
survivor=$((5 - former))
history=$(status_of "$former" backup.history)
for number in 1 "$former"; do stop KILL "$number"; done
mv "$DDBNODE_BACKUP_REPOSITORY" away
touch "$DDBNODE_BACKUP_REPOSITORY"
eventually 60 ddbnode console "127.0.0.1:$((port + survivor - 1))" -e '.promote force'
stop KILL "$survivor"
rm "$DDBNODE_BACKUP_REPOSITORY"
mv away "$DDBNODE_BACKUP_REPOSITORY"
start_node "$survivor"
is_master() { [ "$(status_of "$1" role)" = master ]; }
eventually 60 is_master "$survivor"
eventually 60 has_history "$survivor"
[ "$(status_of "$survivor" backup.history)" != "$history" ] || fail "the promoted node continues the history of the nodes that it has excluded"
