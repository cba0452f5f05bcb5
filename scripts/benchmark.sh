#!/usr/bin/env bash
# Compares ddbnode with plain MariaDB set-ups of the same settings, side by side on this machine, and tries its limits.
set -euo pipefail
source "$(dirname "$0")/lib/common.sh"
source "$root/Tests/Support/ScriptHarness/harness.sh"
for part in measure servers selects mysql loops writes tls replication failover backlog peers replay gateway relays network pages archive snapshots node limits; do
    source "$root/Tests/Benchmarks/Scripts/$part.sh"
done

usage() {
    cat <<TEXT
usage: scripts/benchmark.sh [--only NAME]... [--quick] [--pairs N] [--seconds N] [--profile] [--slaves-in DIR] [--output DIR]

  --only NAME   this comparison, or those whose names begin with NAME-; may be given again
  --quick       short runs, one pair each: to see that it works, not for figures
  --pairs N     how often each side runs, in turn (default 3)
  --seconds N   how long each run measures (default 8); where others use the machine, many short pairs tell more than a few long ones
  --profile     record where the node spends its CPU time in selects and inserts (NAME.profile beside the results; slows it down a little)
  --slaves-in DIR
                put slaves' data here, on both sides: another disk, or /dev/shm in the place of one, so that slaves don't wait for the master's disk
  --output DIR  where results.md and results.json go (default .build/benchmark)
  --list        the names of all comparisons; those that begin with network need root

The table goes to standard output, what is being done to standard error. Data is in \${TMPDIR:-/tmp}, which should be on a real disk.
\$DDBNODE names a binary to measure instead of building one, \$LOADGEN one of the load generator.

exit codes: 0 all ran, whatever came out; 1 something failed to run; 2 wrong command line
TEXT
}

# name and function
comparisons=(
    peers-point-select-16 compare_peers_point_select_16 peers-point-select-64 compare_peers_point_select_64
    peers-insert-1 compare_peers_insert_1 peers-insert-16 compare_peers_insert_16
    peers-write-only-16 compare_peers_write_only_16 peers-write-only-64 compare_peers_write_only_64
    peers-read-write-1 compare_peers_read_write_1 peers-read-write-16 compare_peers_read_write_16
    point-select-16 compare_point_select_16 point-select-64 compare_point_select_64
    pipelined-16 compare_pipelined_16 pipelined-64 compare_pipelined_64
    slow-queries compare_slow_queries
    mysql-text-16 compare_mysql_text_16 mysql-text-64 compare_mysql_text_64
    mysql-prepared-16 compare_mysql_prepared_16 mysql-prepared-64 compare_mysql_prepared_64
    mysql-read-write compare_mysql_read_write mysql-result compare_mysql_result
    mysql-connect compare_mysql_connect mysql-idle compare_mysql_idle
    contended compare_contended own-loop compare_own_loop loops compare_loops
    insert compare_insert
    replication-cost-1 compare_replication_cost_1 replication-cost-8 compare_replication_cost_8 replication-cost-32 compare_replication_cost_32
    quorum-1 compare_quorum_1 quorum-8 compare_quorum_8 quorum-32 compare_quorum_32 stall compare_stall
    tls-8 compare_tls_8 tls-32 compare_tls_32
    tls-select compare_tls_select tls-driver compare_tls_driver tls-storm compare_tls_storm tls-hellos compare_tls_hellos
    tls-idle compare_tls_idle half-open compare_half_open
    switchover compare_switchover failover compare_failover
    failover-slow compare_failover_slow failover-keyless compare_failover_keyless failover-readers compare_failover_readers
    failover-silent compare_failover_silent elections compare_elections snapshot compare_snapshot cold compare_cold archive compare_archive
    replay-master compare_replay_master replay-slave compare_replay_slave replay-insert compare_replay_insert
    gateway-point-select-16 compare_gateway_point_select_16 gateway-insert-1 compare_gateway_insert_1 gateway-insert-16 compare_gateway_insert_16
    gateway-read-write-16 compare_gateway_read_write_16 gateway-memory compare_gateway_memory
    requests-short compare_requests_short requests-persistent compare_requests_persistent
    server-point-select-1 compare_server_point_select_1 server-insert-1 compare_server_insert_1 server-read-write-16 compare_server_read_write_16
    relays-point-select-16 compare_relays_point_select_16 relays-insert-1 compare_relays_insert_1 relays-insert-16 compare_relays_insert_16
    relays-write-only-16 compare_relays_write_only_16 relays-read-write-16 compare_relays_read_write_16 sustained compare_sustained
    network-page-prepared compare_page_prepared network-page-wordpress compare_page_wordpress
    network-near compare_network_near network-far compare_network_far
    visible compare_visible
    catch-up compare_catch_up
    start compare_start
    memory compare_memory
    limits-idle limit_idle limits-active limit_active limits-stalled-reader limit_stalled_reader limits-statement limit_statement
    limits-churn limit_churn limits-stopped-slave limit_stopped_slave limits-transaction limit_transaction
)

wrong() { printf '%s\n\n' "benchmark.sh: $*" >&2; usage >&2; exit 2; }

names() {
    local index
    for ((index = 0; index < ${#comparisons[@]}; index += 2)); do echo "${comparisons[index]}"; done
}

# Whether a name is to be run.
chosen() {
    local pattern
    [ ${#only[@]} -gt 0 ] || return 0
    for pattern in "${only[@]}"; do
        case $1 in "$pattern" | "$pattern"-*) return 0 ;; esac
    done
    return 1
}

read_arguments() {
    local pattern
    while [ $# -gt 0 ]; do
        case $1 in
            --only) [ $# -gt 1 ] || wrong '--only needs a name'; only+=("$2"); shift 2 ;;
            --quick) quick=yes pairs=1 seconds=2 rows=10000; shift ;;
            --pairs) [[ ${2:-} =~ ^[1-9][0-9]?$ ]] || wrong '--pairs must be 1 to 99'; pairs=$2; shift 2 ;;
            --seconds) [[ ${2:-} =~ ^[1-9][0-9]?$ ]] || wrong '--seconds must be 1 to 99'; seconds=$2; shift 2 ;;
            --profile) profile=yes; shift ;;
            --slaves-in) [ -d "${2:-}" ] || wrong '--slaves-in needs a directory that exists'; slaves_in=$2; shift 2 ;;
            --output) [ -n "${2:-}" ] || wrong '--output needs a directory'; output=$2; shift 2 ;;
            --list) names; exit 0 ;;
            -h | --help) usage; exit 0 ;;
            *) wrong "what is $1?" ;;
        esac
    done
    for pattern in "${only[@]}"; do
        grep -qE -- "^$pattern(-|$)" <<<"$(names)" || wrong "no comparison is called $pattern; --list shows them"
    done
}

build_loadgen() {
    (cd "$root" && swift build -c release --static-swift-stdlib --product loadgen 2>&1 | tail -n 20 >&2) || fail "the build of loadgen failed"
    loadgen=$(cd "$root" && swift build -c release --static-swift-stdlib --product loadgen --show-bin-path)/loadgen
}

file_system() { df -PT "$1" | awk 'NR == 2 { print $2 }'; }

note_facts() {
    note fact date "$(date -u +%F)"
    note fact machine "$(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -n 1), $(nproc) cores, $(awk '/MemTotal/ { printf "%.0f", $2 / 1048576 }' /proc/meminfo) GiB, which clients, nodes and databases share"
    note fact disk "$(file_system "$work")${slaves:+, for slaves $(file_system "$slaves")}"
    note fact software "Linux $(uname -r), $(mariadbd --version | sed 's/.*Ver \([^ ]*\).*/MariaDB \1/'), sysbench $(sysbench --version | cut -d' ' -f2), ddbnode ${DDBNODE:-$(git -C "$root" rev-parse --short HEAD 2>/dev/null || echo of no known commit)}"
    note fact runs "$pairs of $seconds s on each side, in turn; $rows rows to select from${quick:+; quick, so no figures to rely on}"
}

end() {
    local status=$?
    trap - EXIT INT TERM
    progress 'stopping'
    stop_all
    delete_machines
    rm -rf "$work" "$slaves"
    exit $status
}

summarize() {
    mkdir -p "$output"
    "$loadgen" summarize <"$measurements" >"$output/results.md"
    "$loadgen" summarize --json <"$measurements" >"$output/results.json"
    # Every run's figures, and the profiles; there are none where nothing ran.
    cp "$raw" "$work"/*.profile "$output" 2>/dev/null || true
    cat "$output/results.md"
}

only=() quick='' profile='' slaves_in='' slaves='' pairs=3 seconds=8 rows=100000 output=$root/.build/benchmark
for ((index = 1; index < ${#comparisons[@]}; index += 2)); do
    declare -F "${comparisons[index]}" >/dev/null || fail "there is no function ${comparisons[index]}"
done
read_arguments "$@"
packages+=(sysbench python3)
[ -z "$profile" ] || packages+=(linux-perf)
for name in $(names); do
    case $name in mysql-* | half-open | requests-* | server-* | relays-* | sustained) ! chosen "$name" || { packages+=(haproxy openssl); break; } ;; esac
done
for name in $(names); do
    case $name in peers-* | network-*) ! chosen "$name" || { packages+=(galera-4 haproxy iproute2); break; } ;; esac
done
if chosen network-page-prepared || chosen network-page-wordpress; then packages+=(curl php-cli php-mysql); fi
install_packages >&2
need_swift
if [ -n "${DDBNODE:-}" ]; then ddbnode=$DDBNODE; else build_release >&2; ddbnode=$binary; fi
if [ -n "${LOADGEN:-}" ]; then loadgen=$LOADGEN; else build_loadgen; fi
# Ten thousand clients are as many descriptors here.
ulimit -Sn "$(ulimit -Hn)"
work=$(mktemp -d "${TMPDIR:-/tmp}/ddbnode-benchmark.XXXXXX")
trap end EXIT
[ -z "$slaves_in" ] || slaves=$(mktemp -d "$slaves_in/ddbnode-benchmark.XXXXXX")
trap 'exit 1' INT TERM
measurements=$work/measurements.tsv raw=$work/runs.jsonl
password=$(od -An -N12 -tx1 /dev/urandom | tr -d ' \n')
note_facts
failed=()
for ((index = 0; index < ${#comparisons[@]}; index += 2)); do
    chosen "${comparisons[index]}" || continue
    # In a shell of its own, outside of any condition, so that its first failure ends it and nothing else.
    set +e
    (set -e; "${comparisons[index + 1]}")
    status=$?
    set -e
    if [ $status -ne 0 ]; then
        failed+=("${comparisons[index]}")
        abandon
    fi
done
summarize
[ ${#failed[@]} -eq 0 ] || fail "these did not run to their end: ${failed[*]}"
