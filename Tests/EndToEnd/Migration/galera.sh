#!/usr/bin/env bash
# Imports from a Galera node.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

packages+=(galera-4)
install_packages
source_options=(--wsrep-on=ON --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-cluster-address=gcomm:// --wsrep-node-address=127.0.0.1
    --wsrep-provider-options="gmcast.listen_addr=tcp://127.0.0.1:$((port + 6));gcache.size=16M" --innodb-autoinc-lock-mode=2 --log-slave-updates
    --wsrep-gtid-mode=ON --wsrep-gtid-domain-id=9 --gtid-strict-mode=0)
start_source
sed 's/ CACHE 5/ NOCACHE/; s/ENGINE=\(MyISAM\|Aria\)//' "$root/Tests/EndToEnd/Migration/source.sql" | old
old -e "CREATE USER mover IDENTIFIED BY 'mover secret'; GRANT ALL ON *.* TO mover"
start_cluster
start_writer $source_port 1
await_writes
expect 'only this Galera node' ddbnode import start "$node" "${from[@]}"
old -e 'ALTER TABLE shop.customer ADD email TEXT'
await_writes 300
ddbnode import cutover "$node" --yes | tail -n 1
stop_writer
await_position 2
require_acknowledged stored 2
