# shellcheck shell=bash
# The time of a failover when the slaves have something slow to apply, or the master falls silent. benchmark.sh sources this file after
# failover.sh, and sets $work, $pairs and $rows.

driver_port() { ask_node "$1" .status | awk '$1 == "mysql" { sub(/.*:/, "", $2); print $2 }'; }

moved_slaves() {
    local name
    for name in ${changing:?}; do [ "$name" = "$1" ] || echo "$name"; done
}

# Sets $old to the master and $others to its slaves, once they have applied everything.
await_settled() {
    await_all
    old=$(moved_master)
    mapfile -t others < <(moved_slaves "$old")
    ask_node "$old" 'INSERT INTO sbtest.visible SELECT COALESCE(MAX(seq), 0) + 1 FROM sbtest.visible' >/dev/null
    settle "$(node_socket "$old")" "$(node_socket "${others[0]}")" "$(node_socket "${others[1]}")"
}

# time_failover <name> <pair> <signal>: signals the master and its database, and notes the time until a slave's client has written.
time_failover() {
    local pids=("$(pid_of "$old")" "$(node_database_pid "$old")") start=${EPOCHREALTIME/./} until=$((SECONDS + 300))
    kill "-$3" "${pids[@]}"
    until ask_node "${others[0]}" "REPLACE INTO sbtest.visible VALUES (0)" >/dev/null 2>&1; do
        [ $SECONDS -lt $until ] || fail "no write succeeded in 300 s"
    done
    note value "$1" ddbnode "$2" "$(calculate "(${EPOCHREALTIME/./} - $start) / 1000000")"
    kill -KILL "${pids[@]}" 2>/dev/null || true
    stop "$old"
    start_moved "$old"
}

# Each slave's database lacks the primary key of the table that is updated, so it scans for every row.
compare_failover_slow() {
    local pair name
    need_moved
    note row failover-slow 'kill -9 under 64 writers, with slaves that apply at less than half of their rate' - s lower 2
    cat >"${work:?}/slow.lua" <<'LUA'
function thread_init() con = sysbench.sql.driver():connect() end
function event() con:query("UPDATE sbtest.slow SET n = n + 1 WHERE id = " .. sysbench.rand.uniform(1, 10000)) end
LUA
    for ((pair = 1; pair <= ${pairs:?}; pair++)); do
        progress "failover-slow: $pair of $pairs"
        await_settled
        ask_node "$old" 'CREATE OR REPLACE TABLE sbtest.slow (id INT PRIMARY KEY, n INT)' >/dev/null
        ask_node "$old" 'INSERT INTO sbtest.slow SELECT seq, 0 FROM sbtest.seq_1_to_10000' >/dev/null
        await_settled
        for name in "${others[@]}"; do
            mariadb --no-defaults --socket="$(node_socket "$name")" -e 'SET sql_log_bin = 0; ALTER TABLE sbtest.slow DROP PRIMARY KEY'
        done
        harness spawn slow sysbench "$work/slow.lua" --mysql-host=127.0.0.1 --mysql-port="$(driver_port "$old")" --mysql-user=bench --threads=64 \
            --time=60 run
        sleep 10
        progress "$(ask_node "$old" .status | grep -E '^(throttle|failover.estimate_ms)' | tr '\t\n' '  ')"
        time_failover failover-slow "$pair" KILL
        stop slow
    done
}

compare_failover_keyless() {
    local pair changes=('DELETE FROM sbtest.keyless' 'UPDATE sbtest.keyless SET note = MD5(note)')
    need_moved
    note row failover-keyless 'kill -9 right after an UPDATE or DELETE of 100,000 rows without a key' - s lower 5
    for ((pair = 1; pair <= 2 * pairs; pair++)); do
        progress "failover-keyless: $pair of $((2 * pairs))"
        await_settled
        ask_node "$old" 'CREATE OR REPLACE TABLE sbtest.keyless (at INT, note CHAR(32))' >/dev/null
        ask_node "$old" 'INSERT INTO sbtest.keyless SELECT seq, MD5(seq) FROM sbtest.seq_1_to_100000' >/dev/null
        await_settled
        ask_node "$old" "${changes[pair % 2]}" >/dev/null
        time_failover failover-keyless "$pair" KILL
    done
}

compare_failover_readers() {
    local pair name
    need_moved
    note row failover-readers 'kill -9 while idle readers block an ALTER TABLE on both slaves' - s lower 2
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "failover-readers: $pair of $pairs"
        await_settled
        for name in "${others[@]}"; do
            harness spawn "$name-reader" mariadb --no-defaults --host=127.0.0.1 --port="$(driver_port "$name")" --user=bench \
                -e 'START TRANSACTION READ ONLY; SELECT COUNT(*) FROM sbtest.large; \! sleep 5'
        done
        sleep 1
        ask_node "$old" "ALTER TABLE sbtest.large COMMENT '$pair'" >/dev/null
        for name in "${others[@]}"; do
            until mariadb --no-defaults --socket="$(node_socket "$name")" -e 'SHOW PROCESSLIST' | grep -q 'Waiting for table metadata'; do
                runs "$name-reader" || fail "the reader on $name does not block the ALTER TABLE: $(cat "$work/$name-reader.log")"
            done
        done
        time_failover failover-readers "$pair" KILL
        stop "${others[0]}-reader" "${others[1]}-reader"
    done
}

compare_failover_silent() {
    local pair
    need_moved
    note row failover-silent 'SIGSTOP of the master and its database, to the first write' - s lower 1.5
    for ((pair = 1; pair <= 5 * pairs; pair++)); do
        progress "failover-silent: $pair of $((5 * pairs))"
        await_settled
        time_failover failover-silent "$pair" STOP
    done
}

# A minute of full load for each pair. Any election is a false one, because no node fails.
compare_elections() {
    local minute before
    start_cluster steady '"majority"'
    note_driver_port steady steady-drivers
    note row elections 'elections in a minute under 64 writers' - elections lower 0
    for ((minute = 1; minute <= ${pairs:?}; minute++)); do
        before=$(status_field steady-slave1 epoch)
        progress "elections: minute $minute of $pairs: $(seconds=60 rate_at steady-drivers oltp_write_only 64 --mysql-password=) transactions/s"
        note value elections ddbnode "$minute" $(($(status_field steady-slave1 epoch) - before))
    done
    stop_and_forget steady-slave1 steady-slave2 steady
}
