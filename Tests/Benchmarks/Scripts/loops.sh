# What clients leave of the machine, and of the node's own loop; sourced by benchmark.sh.

# Point selects while other processes want every core, too.
compare_contended() {
    local name=contended pair pids=() core
    need_gate
    note row $name "point selects, 16 connections, beside $(nproc) endless loops" 'direct, same generator' 1/s higher 0.9
    for ((core = 0; core < $(nproc); core++)); do
        while :; do :; done &
        pids+=($!)
    done
    # A comparison has a shell of its own: they end with it.
    # shellcheck disable=SC2064
    trap "kill ${pids[*]}" EXIT
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        load run "$(node_at gate)" --connections 16 --rows "$rows" --seconds "$seconds"
        note value $name ddbnode $pair "$(figure per_s)"
        load run "$(server_at direct)" --connections 16 --rows "$rows" --seconds "$seconds"
        note value $name against $pair "$(figure per_s)"
    done
}

# How long the loop that replication, elections and operators share keeps one waiting: asked by the node's data folder, a hundred times a second.
compare_own_loop() {
    local name=own-loop pair
    need_gate
    note row $name-p99 "p99 of the node's own loop's answers, beside 1000 busy clients" 'without them' ms lower -
    note row $name-p50 'p50 of the same' 'without them' ms lower -
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        begin_load busy run "$(node_at gate)" --connections 1000 --rows "$rows" --seconds 600
        ping_steadily $name ddbnode $pair
        end_load busy
        ping_steadily $name against $pair
    done
}

ping_steadily() {
    load run "folder:$work/gate" --workload sql --sql .ping --rate 100 --connections 1 --seconds "$seconds"
    note value "$1-p99" "$2" "$3" "$(calculate "$(figure p99_us) / 1000")"
    note value "$1-p50" "$2" "$3" "$(calculate "$(figure p50_us) / 1000")"
}

# What another loop for clients gives where the database is not asked.
compare_loops() {
    local name=loops pair count
    note row $name '.ping, 64 connections, 16 pipelined, two loops for clients' 'one loop' 1/s higher -
    for count in 1 2; do
        printf '{"loops": %d}\n' $count >"$work/loops$count.json"
        start_node loops$count --role master --config "$work/loops$count.json"
        await loops$count "$(node_at loops$count)" >/dev/null
    done
    for ((pair = 1; pair <= pairs; pair++)); do
        progress "$name: pair $pair of $pairs"
        for count in 2 1; do
            load run "$(node_at loops$count)" --workload sql --sql .ping --connections 64 --depth 16 --seconds "$seconds"
            note value $name "$([ $count -eq 2 ] && echo ddbnode || echo against)" $pair "$(figure per_s)"
        done
    done
    stop_and_forget loops1 loops2
}
