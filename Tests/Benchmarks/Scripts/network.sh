# shellcheck shell=bash disable=SC2154
# A gateway beside Galera behind HAProxy, on machines that are apart. benchmark.sh sources this file, and sets $work, $pairs and $loadgen.
#
# A machine is a network namespace. The first has the clients, the gateway and HAProxy, and each of the others a node and a Galera server.

machine_name() { echo "ddb$$-$1"; }

# place <machine> <name>...
place() {
    local name
    for name in "${@:2}"; do echo "$1" >"$work/$name.machine"; done
}

start_machines() {
    local number name names=()
    for number in 1 2 3 4; do names+=("$(machine_name $number)"); done
    harness spawn network "$loadgen" network --near-ms 1 --far-ms 40 "${names[@]}"
    await_command network ip link show "${names[3]}"
    for number in 1 2 3 4; do
        name=$(machine_name $number)
        ip netns add "$name"
        # The large packets stand for a network card's segmentation offload.
        ip link set "$name" mtu 65000 netns "$name"
        printf 'address add 198.18.0.%s/24 dev %s\nlink set %s up\nlink set lo up\n' $number "$name" "$name" | ip -n "$name" -batch -
    done
}

delete_machines() {
    local number
    for number in 1 2 3 4; do [ ! -e "/run/netns/$(machine_name $number)" ] || ip netns delete "$(machine_name $number)"; done
}

need_network() {
    local side
    [ "$(id -u)" -eq 0 ] || fail "this comparison needs root, because it creates network namespaces"
    ! is_ready network-clusters || return 0
    progress "starting three nodes with a gateway, and three Galera servers with HAProxy, on four machines"
    need_settings
    start_machines
    place 1 apart-gateway apart-proxy
    place 2 apart apart-galera
    place 3 apart2 apart-galera2
    place 4 apart3 apart-galera3
    start_secured_cluster apart
    start_galera apart-galera
    ask_socket "$(server_socket apart-galera)" "CREATE USER bench@'%' IDENTIFIED BY '$password'; GRANT ALL ON *.* TO bench@'%'; CREATE DATABASE sbtest"
    beside apart-proxy start_proxy apart-proxy apart-galera
    for side in apart-gateway apart-proxy; do
        beside $side ask_port $side 'CREATE TABLE sbtest.mark (stamp BIGINT PRIMARY KEY)'
        beside $side peer_sysbench $side read_write prepare >"$work/prepare.log" 2>&1 || fail "sysbench prepare failed: $(cat "$work/prepare.log")"
    done
    touch "$work/network-clusters.ready"
}

# Waits until the distant server of each side has all writes, so that one run's backlog does not slow the next.
settle_network() {
    settle "$(node_socket apart)" "$(node_socket apart2)" "$(node_socket apart3)"
    ask_socket "$(server_socket apart-galera3)" 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM sbtest.mark' >/dev/null
}

# network_figure <side> <workload> <threads>: transactions a second, or for one client the mean milliseconds of a transaction.
network_figure() {
    local out rate
    out=$(beside "$1" peer_sysbench "$1" "$2" --threads="$3" --time="${seconds:?}" --events=0 run) || fail "sysbench failed: $out"
    settle_network
    rate=$(sed -n 's/.*transactions: .*(\([0-9.]*\) per sec.*/\1/p' <<<"$out")
    if [ "$3" -eq 1 ]; then calculate "1000 / $rate"; else echo "$rate"; fi
}

# compare_network <near|far>
compare_network() {
    local layout load name pair side order
    need_network
    if [ "$1" = far ]; then layout='one server 40 ms away'; kill -USR1 "$(pid_of network)"; else layout='1 ms apart'; kill -USR2 "$(pid_of network)"; fi
    for load in insert:1 read_write:1 point_select:16 insert:16 write_only:16 read_write:16; do
        name=network-$1-${load//[_:]/-}
        if [ "${load#*:}" -eq 1 ]; then order=(ms lower); else order=(1/s higher); fi
        note row "$name" "oltp_${load%:*}, threads: ${load#*:}, $layout, through a gateway" 'Galera behind HAProxy' "${order[@]}" 1.0
        for ((pair = 1; pair <= pairs; pair++)); do
            progress "$name: pair $pair of $pairs"
            for side in ddbnode:apart-gateway against:apart-proxy; do
                note value "$name" "${side%:*}" "$pair" "$(network_figure "${side#*:}" "${load%:*}" "${load#*:}")"
            done
        done
    done
}

compare_network_near() { compare_network near; }
compare_network_far() { compare_network far; }
