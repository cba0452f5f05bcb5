#!/usr/bin/env bash
# A disk that is too small for an import, and one that fills during the copy. It mounts a small file system, and so needs root.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

mount_small node1 3G
create_source
old shop -e 'CREATE TABLE bulk (id INT PRIMARY KEY, body TEXT); INSERT INTO bulk SELECT seq, REPEAT(MD5(seq), 30) FROM seq_1_to_200000; ANALYZE TABLE bulk' >/dev/null
start_node 1
eventually 60 new -e 'DO 1'
fallocate --length $(($(df --output=avail -B 1 node1 | tail -n 1) - 200000000)) node1/filling
refuse 'disk' ddbnode import start "$node" "${from[@]}"
rm node1/filling

start_writer $source_port 1
timeout 200 ddbnode import start "$node" "${from[@]}" >start.log 2>&1 &
pids[start]=$!
eventually 60 sh -c "ddbnode import status $node | grep bulk"
fill_disk node1
eventually 60 reports 'disk\|space'
await_writes 100
rm node1/filling
# MariaDB waits for space in some writes, and fails in others.
if ! wait "${pids[start]}"; then
    expect 'No space left' cat start.log
    timeout 200 ddbnode import start "$node" "${from[@]}" >start.log 2>&1
fi
unset 'pids[start]'
ddbnode import cutover "$node" --yes | tail -n 1
stop_writer
require_acknowledged stored 1
