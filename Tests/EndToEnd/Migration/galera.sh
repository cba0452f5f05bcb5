#!/usr/bin/env bash
# Follows "From Galera" in Docs/Migration.md with two Galera nodes, and returns to them.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"
# shellcheck source=Tests/Support/galera.sh
source "$root/Tests/Support/galera.sh"

packages+=(galera-4)
install_packages
other_port=$((port + 7))
galera=(--wsrep-on=ON --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-node-address=127.0.0.1 --innodb-autoinc-lock-mode=2
    --binlog-format=ROW --gtid-strict-mode=0 --wsrep-sst-method=copied)
provider() { echo "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:$1;ist.recv_addr=127.0.0.1:$2;gcache.size=64M"; }
other() { mariadb --no-defaults --socket "$work/other.sock" --default-character-set=utf8mb4 -uroot -N "$@"; }
is_synced() { "$1" -e "SHOW STATUS LIKE 'wsrep_local_state_comment'" | grep -qw Synced; }
start_other() {
    write_copied_transfer other bin
    mariadbd --no-defaults --user="$(id -un)" --datadir="$work/other" --socket="$work/other.sock" --bind-address=127.0.0.1 --port=$other_port \
        "${galera[@]}" "$(provider $((port + 8)) $((port + 9)))" --wsrep-cluster-address="gcomm://127.0.0.1:$((port + 6))" >>other.log 2>&1 &
    pids[other]=$!
    eventually 90 is_synced other
}

source_options=("${galera[@]}" "$(provider $((port + 6)) $((port + 4)))" --wsrep-cluster-address=gcomm://)
start_source
sed 's/ CACHE 5/ NOCACHE/; s/ENGINE=\(MyISAM\|Aria\)//' "$root/Tests/EndToEnd/Migration/source.sql" | old
old -e "CREATE USER mover IDENTIFIED BY 'mover secret'; GRANT ALL ON *.* TO mover"
start_cluster
refuse "does not log other servers' writes" ddbnode import check "$node" "${from[@]}"
stop TERM old
cp -a old other
source_options+=(--log-slave-updates --wsrep-gtid-mode=ON --wsrep-gtid-domain-id=9)
start_source
start_other

say "the import follows the writes of another Galera node"
start_writer $other_port 1
await_writes
expect 'only this Galera node' ddbnode import start "$node" "${from[@]}"
other -e 'ALTER TABLE shop.customer ADD email TEXT'
await_writes 300
stop_writer

say "the cutover follows when the source is alone"
start_writer $source_port 1000000
stop TERM other
await_writes
refuse 'turn its wsrep_gtid_mode off' ddbnode import cutover "$node" --reverse --yes
await_writes
old -e 'SET GLOBAL wsrep_gtid_mode = OFF'
ddbnode import cutover "$node" --reverse --yes | tail -n 1
stop_writer
await_position 2
require_acknowledged stored 2

say "the differences that the manual lists"
expect $'1\t1' new -e 'SELECT @@auto_increment_increment, @@auto_increment_offset'
refuse NODE-OWNED new -e 'SET wsrep_sync_wait = 1'
expect OFF new -e "SHOW STATUS LIKE 'wsrep_ready'"

say "a revert returns the cluster's writes to both Galera nodes"
new -e "INSERT INTO shop.orders SELECT seq, 1, 'after the cutover' FROM shop.seq_2000001_to_2000100"
seq 2000001 2000100 >>acknowledged
ddbnode import revert "$node" --yes
start_other
require_acknowledged old
require_acknowledged other

say "a cutover without --reverse works with wsrep_gtid_mode"
stop TERM other
ddbnode import abort "$node" --yes
old -e 'SET GLOBAL wsrep_gtid_mode = ON'
start_writer $source_port 3000000
ddbnode import start "$node" "${from[@]}"
await_writes 300
ddbnode import cutover "$node" --yes | tail -n 1
stop_writer
await_position 2
require_acknowledged stored 2
