# shellcheck shell=bash disable=SC2154
# A gateway beside a slave's master port, and beside HAProxy with one stock server. benchmark.sh sources this file, and sets $work, $pairs and $ddbnode.

need_gateway_cluster() {
    ! is_ready gateway-cluster || return 0
    progress "starting a cluster of three nodes with a secret"
    start_cluster gated '"majority"' "$password"
    stop gated-slave1
    choose_port gated-master-port
    start_node gated-slave1 --role slave --master "127.0.0.1:$(port_of gated)" --config "$work/gated-slaves.json" \
        --mysql-master-listen "127.0.0.1:$(port_of gated-master-port)"
    await gated-slave1 "$(node_at gated-slave1)" >/dev/null
    touch "$work/gateway-cluster.ready"
}

# run_gateway <name> <master>
run_gateway() {
    local key
    key=$("$ddbnode" token create "$work/$2" --gateway | grep -o 'ddb2:[^ ]*' | beside "$1" run_beside "$ddbnode" gateway key -)
    choose_port "$1"
    DDBNODE_GATEWAY_KEY=$key beside "$1" harness spawn "$1" "$ddbnode" --role gateway --master "$(host_of "$2"):$(port_of "$2")" --data "$work/$1" \
        --mysql-listen "127.0.0.1:$(port_of "$1")" --http-listen off
    await_command "$1" "$ddbnode" status "$work/$1"
}

start_gateway() {
    need_gateway_cluster
    stop_and_forget gateway
    run_gateway gateway gated
}

# start_secured_cluster <name>: starts the nodes NAME, NAME2 and NAME3 with TLS and accounts, as `init` and `join` would, and NAME-gateway.
start_secured_cluster() {
    local name role=(--role master)
    (umask 077 && printf '{"authentication": "accounts", "cluster": {"secret": "%s"}, "database": {"options": {"innodb_buffer_pool_size": "%s"}}}\n' \
        "$password" "$peer_pool" >"$work/$1.json")
    for name in "$1" "${1}2" "${1}3"; do
        choose_port "$name"
        beside "$name" harness spawn "$name" "$ddbnode" "${role[@]}" --config "$work/$1.json" --data "$work/$name" --no-console \
            --listen "$(host_of "$name"):$(port_of "$name")" --mysql-listen 127.0.0.1:0 --http-listen off
        await_command "$name" "$ddbnode" console "$work/$name" -e 'SELECT 1'
        role=(--role slave --master "$(host_of "$1"):$(port_of "$1")")
    done
    await_command "$1" beside "$1" run_beside "$ddbnode" status "$work/$1"
    "$ddbnode" console "$work/$1" -e 'CREATE DATABASE sbtest' -e "CREATE USER bench@'%' IDENTIFIED BY '$password'" -e "GRANT ALL ON *.* TO bench@'%'" >/dev/null
    run_gateway "$1-gateway" "$1"
}

run_beside() { "${on[@]}" "$@"; }

settle_requests() { settle "$(node_socket requests)" "$(node_socket requests2)" "$(node_socket requests3)"; }

need_requests() {
    ! is_ready request-servers || return 0
    progress "starting three nodes with a gateway, and one stock server with HAProxy"
    start_secured_cluster requests
    start_stock_server requests-server 1
    start_proxy requests-proxy requests-server
    prepare "$(node_socket requests)"
    prepare "$(server_socket requests-server)"
    settle_requests
    touch "$work/request-servers.ready"
}

# compare_requests <name> <description> <whether each request connects: on|off>
compare_requests() {
    local pair side out
    need_requests
    note row "$1" "ten queries a request, $2, threads: 8, through a gateway" 'one stock server behind HAProxy' 1/s higher 1.0
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$1: pair $pair of $pairs"
        for side in ddbnode:requests-gateway against:requests-proxy; do
            out=$(sysbench "$root/Tests/Benchmarks/Scripts/request.lua" --mysql-host=127.0.0.1 --mysql-port="$(port_of "${side#*:}")" --mysql-user=bench \
                --mysql-password="$password" --rows="$rows" --reconnect="$3" --threads=8 --time="$seconds" run) || fail "sysbench failed: $out"
            note value "$1" "${side%:*}" "$pair" "$(calculate "$(sed -n 's/.*queries: .*(\([0-9.]*\) per sec.*/\1/p' <<<"$out") / 10")"
        done
    done
}

compare_requests_short() { compare_requests requests-short 'a connection for each' on; }
compare_requests_persistent() { compare_requests requests-persistent 'persistent connections' off; }

# compare_server <sysbench workload> <threads>: what an application gives up when it moves from one server to a gateway.
compare_server() {
    local name=server-${1/_/-}-$2 pair
    need_requests
    note row "$name" "oltp_$1, threads: $2, through a gateway" 'one stock server' 1/s higher -
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        note value "$name" ddbnode "$pair" "$(rate_at requests-gateway "oltp_$1" "$2")"
        settle_requests
        note value "$name" against "$pair" "$(rate_at requests-server "oltp_$1" "$2")"
    done
}

compare_server_point_select_1() { compare_server point_select 1; }
compare_server_insert_1() { compare_server insert 1; }
compare_server_read_write_16() { compare_server read_write 16; }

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
