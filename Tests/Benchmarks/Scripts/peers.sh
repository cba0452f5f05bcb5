# shellcheck shell=bash disable=SC2154
# ddbnode beside Galera, with and without HAProxy, and semi-synchronous replication, end to end. benchmark.sh sources this file, and sets $work, $pairs and $seconds.
#
# Each side has three servers with default settings, apart from the buffer pool and the durability that Docs/Performance.md states.

# shellcheck source=Tests/Support/galera.sh
source "$root/Tests/Support/galera.sh"

peer_pool=512M
peer_nodes=(peers peers-slave1 peers-slave2)

# The nodes have their default, which is no authentication.
peer_password() { [[ $1 == *-drivers ]] || echo "${password:?}"; }

# peer_sysbench <side> <workload> <argument>...
peer_sysbench() {
    "${on[@]}" sysbench "oltp_$2" --mysql-host=127.0.0.1 --mysql-port="$(port_of "$1")" --mysql-user=bench --mysql-password="$(peer_password "$1")" \
        --mysql-db=sbtest --tables=4 --table-size=$((${rows:?} / 2)) --rand-type=uniform "${@:3}"
}

ask_port() {
    "${on[@]}" mariadb --no-defaults --host=127.0.0.1 --port="$(port_of "$1")" --user=bench --password="$(peer_password "$1")" --batch --skip-column-names -e "$2"
}

# start_stock_server <name> <id> <option>...: a server with MariaDB's own defaults.
start_stock_server() {
    local name=$1 id=$2
    shift 2
    need_settings
    need_accounts
    choose_port "$name"
    grep -E '^[^-]|^--(no-defaults|datadir|socket|pid-file|tmpdir|init-file|user|character-set-server)' "${work:?}/settings/master" >"$work/settings/stock"
    beside "$name" harness server "$name" "$work/settings/stock" "$(port_of "$name")" "$id" --innodb-buffer-pool-size=$peer_pool --binlog-format=ROW \
        --bind-address="$(host_of "$name")" "$@"
    await "$name" "socket:$(server_socket "$name")" >/dev/null
}

start_peer_nodes() {
    local name
    printf '{"database": {"options": {"innodb_buffer_pool_size": "%s"}}}\n' $peer_pool >"$work/peers.json"
    start_node peers --role master --config "$work/peers.json"
    await peers "$(node_at peers)" >/dev/null
    for name in "${peer_nodes[@]:1}"; do start_node "$name" --role slave --master "127.0.0.1:$(port_of peers)" --config "$work/peers.json"; done
    for name in "${peer_nodes[@]}"; do
        await "$name" "$(node_at "$name")" >/dev/null
        driver_port "$name" >"$work/$name-drivers.port"
    done
    name=peers-gateway-drivers
    choose_port $name
    beside $name harness spawn $name "$ddbnode" --role gateway --master "127.0.0.1:$(port_of peers)" --data "$work/$name" \
        --mysql-listen "127.0.0.1:$(port_of $name)" --http-listen off
    await_command $name "$ddbnode" status "$work/$name"
}

start_peer_semisync() {
    local logged=(--log-bin=binlog --log-slave-updates=1 --gtid-strict-mode=1) id
    start_stock_server peers-semisync 1 "${logged[@]}" --sync-binlog=1 --rpl-semi-sync-master-enabled=1 \
        --rpl-semi-sync-master-wait-point=AFTER_SYNC --rpl-semi-sync-master-timeout=600000
    for id in 2 3; do
        start_stock_server peers-semisync$id $id "${logged[@]}" --rpl-semi-sync-slave-enabled=1 --innodb-flush-log-at-trx-commit=2
        ask_port peers-semisync$id "CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT=$(port_of peers-semisync), MASTER_USER='bench',
            MASTER_PASSWORD='$password', MASTER_USE_GTID=slave_pos; START SLAVE"
    done
}

# start_galera_server <first server> <name> <option>...
start_galera_server() {
    local name ring='' host
    for name in "$1" "${1}2" "${1}3"; do
        choose_port "$name-group"
        choose_port "$name-transfer"
        ring+=,$(host_of "$name"):$(port_of "$name-group")
    done
    host=$(host_of "$2")
    PATH=$work/$1-bin:$PATH start_stock_server "$2" 1 --wsrep-on=ON --wsrep-provider=/usr/lib/galera/libgalera_smm.so --innodb-autoinc-lock-mode=2 \
        --wsrep-slave-threads=2 --wsrep-sst-method=copied --wsrep-cluster-address="gcomm://${ring#,}" \
        --wsrep-node-address="$host:$(port_of "$2-group")" "${@:3}" \
        --wsrep-provider-options="gmcast.listen_addr=tcp://$host:$(port_of "$2-group");ist.recv_addr=$host:$(port_of "$2-transfer")"
}

# start_galera <name>: starts NAME, NAME2 and NAME3. The others begin as copies of the first.
start_galera() {
    local name
    start_galera_server "$1" "$1" --wsrep-new-cluster
    stop "$1"
    mkdir "$work/$1-bin"
    write_copied_transfer "$work/$1/data" "$work/$1-bin"
    for name in "${1}2" "${1}3"; do cp -a "$work/$1" "$work/$name"; done
    start_galera_server "$1" "$1" --wsrep-new-cluster
    for name in "${1}2" "${1}3"; do start_galera_server "$1" "$name"; done
}

# Waits until every server of a side has all writes, so that one run's backlog does not slow the next.
settle_peer() {
    local stamp=${EPOCHREALTIME/./} name others=("${1}2" "${1}3") until=$((SECONDS + 120))
    [ "$1" != peers-drivers ] || others=(peers-slave1-drivers peers-slave2-drivers)
    ask_port "$1" "INSERT INTO sbtest.mark VALUES ($stamp)"
    for name in "${others[@]}"; do
        until [ "$(ask_port "$name" "SELECT COUNT(*) FROM sbtest.mark WHERE stamp = $stamp" 2>/dev/null)" = 1 ]; do
            [ $SECONDS -lt $until ] || fail "$name has not caught up in 120 s"
            sleep 0.05
        done
    done
}

need_peers() {
    local side
    ! is_ready peer-clusters || return 0
    progress "starting three nodes, three Galera servers with HAProxy, and three semi-synchronous servers"
    start_peer_nodes
    start_galera peers-galera
    start_proxy peers-proxy peers-galera
    start_peer_semisync
    for side in peers-drivers peers-galera peers-semisync; do
        ask_port $side 'CREATE DATABASE IF NOT EXISTS sbtest; CREATE TABLE sbtest.mark (stamp BIGINT PRIMARY KEY)'
        peer_sysbench $side read_write prepare >"$work/prepare.log" 2>&1 || fail "sysbench prepare failed: $(cat "$work/prepare.log")"
        settle_peer $side
    done
    touch "$work/peer-clusters.ready"
}

# peer_rate <port> <side> <workload> <threads>
peer_rate() {
    local out
    out=$(peer_sysbench "$1" "$3" --threads="$4" --time="${seconds:?}" --events=0 run) || fail "sysbench failed: $out"
    settle_peer "$2"
    sed -n 's/.*transactions: .*(\([0-9.]*\) per sec.*/\1/p' <<<"$out"
}

# compare_peers <workload> <threads>
compare_peers() {
    local name=peers-${1/_/-}-$2 what="oltp_$1, threads: $2" pair row
    local -A rates
    need_peers
    note row "$name" "$what, the master's port" Galera 1/s higher -
    note row "$name-proxy" "$what, the master's port" 'Galera behind HAProxy' 1/s higher 1.0
    note row "$name-semisync" "$what, the master's port" semi-sync 1/s higher -
    note row "$name-slave" "$what, a slave's port" Galera 1/s higher -
    note row "$name-slave-proxy" "$what, a slave's port" 'Galera behind HAProxy' 1/s higher -
    note row "$name-gateway-proxy" "$what, a gateway" 'Galera behind HAProxy' 1/s higher -
    for ((pair = 1; pair <= ${pairs:?}; pair++)); do
        progress "$name: round $pair of $pairs"
        rates[galera]=$(peer_rate peers-galera peers-galera "$1" "$2")
        rates[master]=$(peer_rate peers-drivers peers-drivers "$1" "$2")
        rates[proxy]=$(peer_rate peers-proxy peers-galera "$1" "$2")
        rates[slave]=$(peer_rate peers-slave1-drivers peers-drivers "$1" "$2")
        rates[gateway]=$(peer_rate peers-gateway-drivers peers-drivers "$1" "$2")
        rates[semisync]=$(peer_rate peers-semisync peers-semisync "$1" "$2")
        for row in :master:galera -proxy:master:proxy -semisync:master:semisync -slave:slave:galera -slave-proxy:slave:proxy -gateway-proxy:gateway:proxy; do
            note value "$name${row%%:*}" ddbnode "$pair" "${rates[$(cut -d: -f2 <<<"$row")]}"
            note value "$name${row%%:*}" against "$pair" "${rates[${row##*:}]}"
        done
    done
}

compare_peers_point_select_16() { compare_peers point_select 16; }
compare_peers_point_select_64() { compare_peers point_select 64; }
compare_peers_insert_1() { compare_peers insert 1; }
compare_peers_insert_16() { compare_peers insert 16; }
compare_peers_write_only_16() { compare_peers write_only 16; }
compare_peers_write_only_64() { compare_peers write_only 64; }
compare_peers_read_write_1() { compare_peers read_write 1; }
compare_peers_read_write_16() { compare_peers read_write 16; }
