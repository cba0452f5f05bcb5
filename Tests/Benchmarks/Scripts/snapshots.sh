# How fast a new slave is built from a copy of another node's database, and how it then serves; sourced by benchmark.sh.

# A master whose database is some size, in tables of 100 MB.
need_large() {
    local megabytes=$1 table
    ! is_ready large || return 0
    progress "starting a master with $megabytes MB of data"
    start_node large --role master
    await large "$(node_at large)" >/dev/null
    ask_node large 'CREATE DATABASE sbtest' >/dev/null
    for ((table = 1; table <= megabytes / 100; table++)); do
        ask_node large "CREATE TABLE sbtest.t$table (id INT PRIMARY KEY, body CHAR(250) CHARACTER SET latin1, KEY (body(20)))" >/dev/null
        ask_node large "INSERT INTO sbtest.t$table SELECT seq, CONCAT(MD5(RAND()), MD5(RAND()), REPEAT(MD5(RAND()), 5)) FROM sbtest.seq_1_to_300000" >/dev/null
    done
    touch "$work/large.ready"
}

# log_seconds <file> <words> <words>: between the first line with the one and the first with the other.
log_seconds() {
    local from to
    from=$(grep -m 1 -F "$2" "$1" | sed 's/^time=\([^ ]*\) .*/\1/')
    to=$(grep -m 1 -F "$3" "$1" | sed 's/^time=\([^ ]*\) .*/\1/')
    [ -n "$from" ] && [ -n "$to" ] || fail "$1 does not tell when the snapshot was taken"
    calculate "$(date -d "$to" +%s.%N) - $(date -d "$from" +%s.%N)"
}

# The node: from the decision to take a copy until the database runs on it. Against: mariadb-backup into mbstream and --prepare.
compare_snapshot() {
    local pair megabytes=1000 start bytes taken
    [ -z "$quick" ] || megabytes=100
    need_large $megabytes
    note row snapshot "a slave built from a copy of $megabytes MB" 'mariadb-backup into mbstream, --prepare' MB/s higher 0.8
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "snapshot: pair $pair of $pairs"
        printf '{"replication": {"snapshotAfterTransactions": 0}}\n' >"$work/large-slave.json"
        start_node large-slave --role slave --master "127.0.0.1:$(port_of large)" --config "$work/large-slave.json"
        load await "$(node_at large-slave)" --sql 'SELECT COUNT(*) FROM sbtest.t1' --answer 300000 --seconds 600
        bytes=$(grep -m 1 -F 'snapshot received' "$work/large-slave.log" | sed 's/.*bytes=\([0-9]*\).*/\1/')
        taken=$(log_seconds "$work/large-slave.log" 'msg="taking a snapshot"' 'msg="the snapshot is in use"')
        note value snapshot ddbnode $pair "$(calculate "$bytes / 1000000 / $taken")"
        # The next one is another node, and nobody is to wait for this one then.
        ask_node large ".remove $((pair + 1))" >/dev/null
        stop_and_forget large-slave
        mkdir "$work/restored" "$work/restored.tmp"
        start=${EPOCHREALTIME/./}
        mariadb-backup --no-defaults --backup --stream=mbstream --parallel=2 --socket="$(node_socket large)" --user=root --tmpdir="$work/restored.tmp" \
            --target-dir="$work/restored.tmp" 2>"$work/restored.log" | mbstream -x -C "$work/restored" || fail "mariadb-backup failed: $work/restored.log"
        mariadb-backup --no-defaults --prepare --target-dir="$work/restored" --tmpdir="$work/restored.tmp" >>"$work/restored.log" 2>&1 ||
            fail "mariadb-backup --prepare failed"
        note value snapshot against $pair "$(calculate "$bytes / (${EPOCHREALTIME/./} - $start)")"
        rm -rf "$work/restored" "$work/restored.tmp"
    done
    stop_and_forget large
}

# A slave that has been built from a copy, and has served no read, takes over. All pages fit into each buffer pool.
compare_cold() {
    local rows=$((20 * rows)) name warm window
    printf '{"replication": {"snapshotAfterTransactions": 0}, "database": {"options": {"innodb_buffer_pool_size": "3G",
        "innodb_buffer_pool_load_at_startup": "0"}}}\n' >"$work/cold.json"
    start_node warm --role master --config "$work/cold.json"
    await warm "$(node_at warm)" >/dev/null
    ask_node warm 'CREATE DATABASE sbtest' >/dev/null
    ask_node warm "CREATE TABLE sbtest.sbtest1 (id INT PRIMARY KEY, c CHAR(120), pad VARBINARY(800))
        SELECT seq AS id, MD5(seq) AS c, REPEAT('p', 800) AS pad FROM sbtest.seq_1_to_$rows" >/dev/null
    start_node cold --role slave --master "127.0.0.1:$(port_of warm)" --config "$work/cold.json"
    load await "$(node_at cold)" --sql "SELECT MAX(id) FROM sbtest.sbtest1" --answer "$rows" --seconds 600
    sync "$work/cold/mariadb/sbtest/sbtest1.ibd"
    dd if="$work/cold/mariadb/sbtest/sbtest1.ibd" iflag=nocache count=0 status=none
    load run "$(node_at warm)" --connections 16 --rows "$rows" --seconds 5
    warm=$(figure per_s)
    "$ddbnode" switchover "127.0.0.1:$(port_of warm)" --yes >/dev/null
    for window in 1 2 3 4 5 6; do
        name=cold-$window
        note row $name "point selects in $((rows / 1000)) MB, in period $window of 5 s after a switchover" 'the former master' 1/s higher -
        load run "$(node_at cold)" --connections 16 --rows "$rows" --seconds 5 --warmup-seconds 0
        note value $name ddbnode 1 "$(figure per_s)"
        note value $name against 1 "$warm"
    done
    stop_and_forget cold warm
}
