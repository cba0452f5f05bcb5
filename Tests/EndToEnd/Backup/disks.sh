#!/usr/bin/env bash
# A full disk under the repository, and under a restore. It mounts small file systems, and so needs root.
# shellcheck disable=SC2119
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

mount_small repository 30M
mount_small small 100M
start_node 1
eventually 60 has_base
new -e 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY); INSERT INTO d.t VALUES (1)'
eventually 30 is_archived 1

fill_disk repository
new -e 'INSERT INTO d.t VALUES (2)'
eventually 30 reports 'Backups do not work.*No space left'
refuse 'No space left' ddbnode backup create "$node"
new -e 'INSERT INTO d.t VALUES (3)'
rm repository/filling
eventually 60 is_archived 1
ddbnode restore "${repository[@]}" --data whole >/dev/null
expect '1,2,3' restored whole 'SELECT GROUP_CONCAT(id) FROM d.t'
[ "$(ddbnode backup list "${repository[@]}" | grep -c '^History')" -eq 1 ] || fail "the chain was broken"

refuse 'MiB of free space' ddbnode restore "${repository[@]}" --data small/data
[ -z "$(ls -A small/data)" ] || fail "a failed restore left files"
