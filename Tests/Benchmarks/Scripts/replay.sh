# shellcheck shell=bash
# The cost of recording transactions for a replay. benchmark.sh sources this file, and sets $work and $pairs.

set_replay() {
    local name
    for name in replay replay-slaves; do printf '{"failover": {"replay": "%s"}}\n' "$1" >"${work:?}/$name.json"; done
    for name in replay replay-slave1 replay-slave2; do ask_node $name .reload >/dev/null; done
}

# compare_replay <name> <sysbench script> <node> <least ratio>: one cluster, with `failover.replay` on and off in turn.
compare_replay() {
    local pair scope order
    if ! is_ready replay-cluster; then
        progress "starting a cluster of three nodes"
        start_cluster replay '"majority"'
        touch "$work/replay-cluster.ready"
    fi
    note_driver_port "$3" replay-drivers
    note row "$1" "$2, 16 connections" 'without replay' 1/s higher "$4"
    for ((pair = 1; pair <= ${pairs:?}; pair++)); do
        progress "$1: pair $pair of $pairs"
        # The order alternates, because the table grows.
        order=(all off)
        if ((pair % 2 == 0)); then order=(off all); fi
        for scope in "${order[@]}"; do
            set_replay "$scope"
            note value "$1" "$([ "$scope" = all ] && echo ddbnode || echo against)" "$pair" "$(rate_at replay-drivers "$2" 16 --mysql-password=)"
            settle "$(node_socket replay)" "$(node_socket replay-slave1)" "$(node_socket replay-slave2)"
        done
    done
}

compare_replay_master() { compare_replay replay-master oltp_read_write replay 0.97; }
compare_replay_slave() { compare_replay replay-slave oltp_read_write replay-slave1 0.97; }
compare_replay_insert() { compare_replay replay-insert oltp_insert replay-slave1 0.97; }
