# What encryption costs, between nodes and for clients; sourced by benchmark.sh.

# Inserts that wait for a majority, between nodes with a secret, by which they encrypt what they say to each other, against the same without.
compare_tls() {
    local connections=$1 name=tls-$1 pair side
    need_quorum
    if ! is_ready sealed-cluster; then
        progress "starting a cluster of three nodes that have a secret"
        start_cluster sealed '"majority"' "$password-of-the-nodes"
        touch "$work/sealed-cluster.ready"
    fi
    note row "$name" "inserts that wait for a majority, between nodes with a secret, $connections connections" 'nodes without one' 1/s higher 0.9
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        for side in sealed quorum; do
            load run "socket:$(node_socket $side)" --workload insert --connections "$connections" --rows "$rows" --seconds "$seconds"
            note value "$name" "$([ $side = sealed ] && echo ddbnode || echo against)" $pair "$(figure per_s)"
            settle "$(node_socket $side)" "$(node_socket $side-slave1)" "$(node_socket $side-slave2)"
        done
    done
}

compare_tls_8() { compare_tls 8; }
compare_tls_32() { compare_tls 32; }

encrypted_at() { echo "tls:$(port_of "$1")"; }

# Point selects by TLS, against the same clients without, at the same node.
compare_tls_select() {
    local pair
    need_gate
    note row tls-select 'point selects by TLS, 16 connections' 'the same without TLS' 1/s higher 0.85
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "tls-select: pair $pair of $pairs"
        load run "$(encrypted_at gate)" --connections 16 --rows "$rows" --seconds "$seconds"
        note value tls-select ddbnode $pair "$(figure per_s)"
        load run "$(node_at gate)" --connections 16 --rows "$rows" --seconds "$seconds"
        note value tls-select against $pair "$(figure per_s)"
    done
}

# The same for a driver, which logs in.
compare_tls_driver() {
    local pair keys=$work/driver-keys
    need_front
    # sysbench wants these files, in the folder that it runs in.
    mkdir -p "$keys"
    cp "$work/front/certificate.pem" "$keys/cacert.pem"
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -keyout "$keys/client-key.pem" -out "$keys/client-cert.pem" 2>/dev/null
    note row tls-driver "a driver's point selects by TLS, 16 connections" 'the same without TLS' 1/s higher 0.85
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "tls-driver: pair $pair of $pairs"
        note value tls-driver ddbnode $pair "$(cd "$keys" && rate_at front-drivers oltp_point_select 16 --mysql-ssl=on)"
        note value tls-driver against $pair "$(rate_at front-drivers oltp_point_select 16)"
    done
}

# compare_storm <name> <what> <address> <option of loadgen churn>...: others' point selects while 500 clients a second come and go.
compare_storm() {
    local name=$1 pair storm rate
    note row "$name" "p99 of point selects at 1000/s, beside 500 $2 a second" 'without them' ms lower 2
    note row "$name-rate" 'those that were made' - 1/s higher 490
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        # Each makes one after another. They stand for other machines, so they get the time that is left.
        for storm in storm-{1..4}; do
            begin_load $storm churn "${@:3}" --rate 125 --seconds 600
            chrt --idle --all-tasks --pid 0 "$(pid_of $storm)"
        done
        load run "$(node_at gate)" --rate 1000 --connections 16 --rows "$rows" --seconds "$seconds"
        note value "$name" ddbnode $pair "$(calculate "$(figure p99_us) / 1000")"
        rate=0
        for storm in storm-{1..4}; do
            end_load $storm
            rate=$(calculate "$rate + $(figure per_s "$(cat "$work/$storm.out")")")
        done
        note value "$name-rate" ddbnode $pair "$rate"
        load run "$(node_at gate)" --rate 1000 --connections 16 --rows "$rows" --seconds "$seconds"
        note value "$name" against $pair "$(calculate "$(figure p99_us) / 1000")"
    done
}

# Most of them ask something, too.
compare_tls_storm() {
    need_gate
    compare_storm tls-storm handshakes "$(encrypted_at gate)"
}

# The node makes its key exchange and signature for each, and the generator, which shares its cores, none.
compare_tls_hellos() {
    need_gate
    compare_storm tls-hellos ClientHellos "$(node_at gate)" --hello
}

compare_tls_idle() {
    local pair clients=10000 address
    [ -z "$quick" ] || clients=1000
    note row tls-idle "resident memory for an idle client by TLS, $clients of them" 'one without TLS' KiB lower -
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "tls-idle: pair $pair of $pairs"
        for address in encrypted_at node_at; do
            printf '{"limits": {"connectionsMax": %d}}\n' $((clients + 100)) >"$work/crowded.json"
            start_node crowded --role master --config "$work/crowded.json"
            await crowded "$(node_at crowded)" >/dev/null
            note value tls-idle "$([ $address = node_at ] && echo against || echo ddbnode)" $pair \
                "$(memory_per_client "$($address crowded)" "$(pid_of crowded)" $clients)"
            stop_and_forget crowded
        done
    done
}

# Drivers that log in and work, while strangers of the same address begin a handshake and never end it.
compare_half_open() {
    local pair side
    need_front
    note row half-open 'point selects, 16 connections, beside 1000 half-open connections a second' 'without them' 1/s higher -
    note row half-open-p99 'p99 of the same at 1000/s' 'without them' ms lower 2
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "half-open: pair $pair of $pairs"
        for side in ddbnode against; do
            [ $side = against ] || begin_load storm churn "$(node_at front)" --half-open 5000 --rate 1000 --seconds 600
            load run "$(server_at front-drivers)" --connections 16 --rows "$rows" --seconds "$seconds"
            note value half-open $side $pair "$(figure per_s)"
            load run "$(server_at front-drivers)" --rate 1000 --connections 16 --rows "$rows" --seconds "$seconds"
            note value half-open-p99 $side $pair "$(calculate "$(figure p99_us) / 1000")"
            [ $side = against ] || end_load storm
        done
    done
}
