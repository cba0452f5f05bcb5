# Drivers: a server reached straight, through a node's port for them, and through HAProxy, which reads nothing; sourced by benchmark.sh.

# One server, with a node and a proxy before it: clients log in alike at all three.
need_front() {
    ! is_ready front || return 0
    progress "starting a server, and a node and HAProxy before it"
    start_server behind master 1 --max-connections=512 --log-slave-updates=1
    choose_port front-drivers
    (umask 077 && printf '%s\n' "$password" >"$work/front.password")
    printf '{"authentication": "accounts", "mysql": {"listen": "127.0.0.1:%s"}, "database": {"mode": "external", "socket": "%s", "user": "bench", "passwordFile": "%s"}}\n' \
        "$(port_of front-drivers)" "$(server_socket behind)" "$work/front.password" >"$work/front.json"
    start_node front --role master --config "$work/front.json"
    await front "$(server_at front-drivers)" >/dev/null
    start_proxy proxy behind
    prepare "$(server_socket behind)"
    touch "$work/front.ready"
}

# rate_at <name of a port> <script> <threads> <option>...
rate_at() { sysbench_rate "$2" "$3" "$seconds" --mysql-host=127.0.0.1 --mysql-port="$(port_of "$1")" "${@:4}"; }

# compare_drivers <name> <what> <script> <threads> <against the server> <against the proxy> <option>...
compare_drivers() {
    local name=$1 what=$2 script=$3 threads=$4 pair rate
    need_front
    note row "$name" "$what, $threads connections" 'straight, by sysbench, too' 1/s higher "$5"
    note row "$name-proxy" "$what, $threads connections" 'through HAProxy' 1/s higher "$6"
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        begin_profile "$name" "$(pid_of front)"
        rate=$(rate_at front-drivers "$script" "$threads" "${@:7}")
        end_profile "$name"
        note value "$name" ddbnode $pair "$rate"
        note value "$name-proxy" ddbnode $pair "$rate"
        note value "$name" against $pair "$(rate_at behind "$script" "$threads" "${@:7}")"
        note value "$name-proxy" against $pair "$(rate_at proxy "$script" "$threads" "${@:7}")"
    done
}

compare_mysql_text_16() { compare_drivers mysql-text-16 "a driver's point selects" oltp_point_select 16 0.7 0.9; }
compare_mysql_text_64() { compare_drivers mysql-text-64 "a driver's point selects" oltp_point_select 64 0.9 1; }
compare_mysql_prepared_16() { compare_drivers mysql-prepared-16 'the same, prepared' oltp_point_select 16 0.7 0.9 --db-ps-mode=auto; }
compare_mysql_prepared_64() { compare_drivers mysql-prepared-64 'the same, prepared' oltp_point_select 64 0.9 1 --db-ps-mode=auto; }
compare_mysql_read_write() { compare_drivers mysql-read-write 'transactions of oltp_read_write' oltp_read_write 16 0.8 - --db-ps-mode=auto; }

# One client reads a gigabyte.
compare_mysql_result() {
    local pair rows=10000 before node
    [ -z "$quick" ] || rows=1000
    need_front
    node=$(pid_of front)
    note row mysql-result "a result of $((rows / 10)) MB, one client" 'straight' MB/s higher 0.7
    note row mysql-result-memory 'what the node takes for it at its peak' - MiB lower 16
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "mysql-result: pair $pair of $pairs"
        forget_peak "$node"
        before=$(memory_kib "$node" VmRSS)
        note value mysql-result ddbnode $pair "$(read_result front-drivers "$rows")"
        note value mysql-result-memory ddbnode $pair "$(calculate "($(memory_kib "$node" VmHWM) - $before) / 1024")"
        note value mysql-result against $pair "$(read_result behind "$rows")"
    done
}

# read_result <name of a port> <rows>: megabytes a second.
read_result() {
    local start=${EPOCHREALTIME/./}
    mariadb --no-defaults --host=127.0.0.1 --port="$(port_of "$1")" --user=bench --password="$password" --quick --batch --skip-column-names \
        -e "SELECT REPEAT('x', 100000) FROM sbtest.sbtest1 LIMIT $2" >/dev/null
    calculate "$2 / 10 / ((${EPOCHREALTIME/./} - $start) / 1000000)"
}

# Each connection is for one statement.
compare_mysql_connect() {
    local pair
    need_front
    note row mysql-connect 'connect, one select, disconnect; 8 clients' 'straight' 1/s higher 0.5
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "mysql-connect: pair $pair of $pairs"
        begin_profile mysql-connect "$(pid_of front)"
        note value mysql-connect ddbnode $pair "$(connect_rate front-drivers)"
        end_profile mysql-connect
        note value mysql-connect against $pair "$(connect_rate behind)"
    done
}

connect_rate() {
    local count=16000 line
    [ -z "$quick" ] || count=800
    line=$(mariadb-slap --no-defaults --skip-ssl --host=127.0.0.1 --port="$(port_of "$1")" --user=bench --password="$password" --concurrency=8 \
        --number-of-queries=$count --detach=1 --query='SELECT 1' --create-schema=sbtest --no-drop --csv)
    calculate "$count / $(cut -d, -f3 <<<"$line")"
}

# With what the node's own database takes for its part.
compare_mysql_idle() {
    local pair clients=5000 settings
    [ -z "$quick" ] || clients=500
    note row mysql-idle "memory for an idle driver, $clients of them: node and database" 'mariadbd' KiB lower 0.25
    choose_port crowded-drivers
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "mysql-idle: pair $pair of $pairs"
        settings='{"authentication": "accounts", "mysql": {"listen": "127.0.0.1:%s"}, "limits": {"connectionsMax": %d}}\n'
        # shellcheck disable=SC2059
        printf "$settings" "$(port_of crowded-drivers)" $((clients + 100)) >"$work/crowded.json"
        start_node crowded --role master --config "$work/crowded.json"
        until "$ddbnode" console "$work/crowded" -e "CREATE USER IF NOT EXISTS bench@localhost IDENTIFIED BY '$password'" >/dev/null 2>&1; do
            runs crowded || fail "the node ended: $(tail -n 3 "$work/crowded.log")"
            sleep 0.1
        done
        await crowded "$(server_at crowded-drivers)" >/dev/null
        note value mysql-idle ddbnode $pair "$(memory_per_client "$(server_at crowded-drivers)" "$(pid_of crowded) $(node_database_pid crowded)" $clients)"
        stop_and_forget crowded
        start_server crowded-server master 1 --max-connections=$((clients + 100))
        note value mysql-idle against $pair "$(memory_per_client "$(server_at crowded-server)" "$(pid_of crowded-server)" $clients)"
        stop_and_forget crowded-server
    done
}
