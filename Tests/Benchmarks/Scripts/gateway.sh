# shellcheck shell=bash disable=SC2154
# A gateway beside a slave's master port, in one cluster with a secret. benchmark.sh sources this file, and sets $work, $pairs and $ddbnode.

need_gateway_cluster() {
    ! is_ready gateway-cluster || return 0
    progress "starting a cluster of three nodes with a secret"
    start_cluster gated '"majority"' "$password"
    stop gated-slave1
    choose_port gated-master-port
    start_node gated-slave1 --role slave --master "127.0.0.1:$(port_of gated)" --config "$work/gated-slaves.json" \
        --mysql-master-listen "127.0.0.1:$(port_of gated-master-port)"
    await gated-slave1 "$(node_at gated-slave1)" >/dev/null
    "$ddbnode" token create "$work/gated" --gateway | grep -o 'ddb2:[^ ]*' | "$ddbnode" gateway key - >"$work/gateway-key"
    touch "$work/gateway-cluster.ready"
}

start_gateway() {
    local until=$((SECONDS + 30))
    need_gateway_cluster
    choose_port gateway
    stop gateway
    DDBNODE_GATEWAY_KEY=$(<"$work/gateway-key") harness spawn gateway "$ddbnode" --role gateway --master "127.0.0.1:$(port_of gated)" \
        --data "$work/gateway" --mysql-listen "127.0.0.1:$(port_of gateway)"
    until "$ddbnode" status "$work/gateway" >/dev/null 2>&1; do
        [ $SECONDS -lt $until ] || fail "the gateway does not serve: $(tail -n 3 "$work/gateway.log")"
        sleep 0.1
    done
}

# compare_gateway <sysbench workload> <threads>
compare_gateway() {
    local name=gateway-${1/_/-}-$2 pair port order
    start_gateway
    note row "$name" "oltp_$1, threads: $2, through a gateway" "a slave's master port" 1/s higher 1.0
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        # The order alternates, because the table grows.
        order=(gateway gated-master-port)
        if ((pair % 2 == 0)); then order=(gated-master-port gateway); fi
        for port in "${order[@]}"; do
            note value "$name" "$([ "$port" = gateway ] && echo ddbnode || echo against)" "$pair" "$(rate_at "$port" "oltp_$1" "$2" --mysql-password=)"
            settle "$(node_socket gated)" "$(node_socket gated-slave1)" "$(node_socket gated-slave2)"
        done
    done
}

compare_gateway_point_select_16() { compare_gateway point_select 16; }
compare_gateway_insert_1() { compare_gateway insert 1; }
compare_gateway_insert_16() { compare_gateway insert 16; }
compare_gateway_read_write_16() { compare_gateway read_write 16; }

compare_gateway_memory() {
    local pair clients=2000
    note row gateway-memory-idle 'memory of an idle gateway' limit MiB lower 1.0
    note row gateway-memory "a gateway's memory for each of $clients connections" limit KiB lower 1.0
    for ((pair = 1; pair <= pairs; pair++)); do
        start_gateway
        note value gateway-memory-idle ddbnode "$pair" "$(calculate "$(resident "$(pid_of gateway)") / 1024")"
        note value gateway-memory-idle against "$pair" 28.6
        note value gateway-memory ddbnode "$pair" "$(password='' memory_per_client "$(server_at gateway)" "$(pid_of gateway)" $clients)"
        note value gateway-memory against "$pair" 19.5
    done
}
