#!/usr/bin/env bash
# A cluster of three nodes and a gateway on this machine. Which one is master changes; the names master, slave1 and slave2 go by what they are now.
set -euo pipefail
source "$(dirname "$0")/lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/cluster.sh <command>

  up                start the nodes and the gateway, unless they run, and wait until they are ready
  down              stop them; their data stays
  status            what each node says of itself
  address <node>    where it listens, as host:port; for drivers and the mariadb client that is 100 ports above, for browsers 200
  logs [node]       all logs, or that of one node or the gateway; -f after it follows
  console [node]    a console on the master, or on that node
  kill <node> [db]  kill -9 that node's ddbnode, or its mariadbd
  destroy           stop them and delete their data

nodes: node1 (port \$DDB_PORT of the first start, default 7001), node2, node3 (the next two ports);
       or by what they are now: master, slave1, slave2
gateway: serves drivers 99 ports above node1, by default on 7100, whichever node is master
data:  \$DDB_CLUSTER, default ./ddbnode-data/cluster
binary: \$DDBNODE, default the newer of the quick start's build and the optimized one
TEXT
}

home=${DDB_CLUSTER:-$root/ddbnode-data/cluster}
# The cluster stays where it was started first.
port=$(cat "$home/port" 2>/dev/null || echo "${DDB_PORT:-7001}")
nodes=(node1 node2 node3)

misuse() { printf '%s: %s\n\n' "${0##*/}" "$*" >&2; usage >&2; exit 2; }
known() { case $1 in node[123] | master | slave[12]) ;; *) misuse "no node is called '$1'; they are: ${nodes[*]}, or master, slave1, slave2" ;; esac }
alone() { [ $# -eq 1 ] || misuse "$1 is for the whole cluster and takes no '$2'"; }

address() { echo "127.0.0.1:$((port + ${1#node} - 1))"; }
drivers() { echo "127.0.0.1:$((port + ${1#node} + 99))"; }
gateway_address() { echo "127.0.0.1:$((port + 99))"; }
pid_file() { echo "$home/$1.pid"; }

find_binary() {
    binary=$root/.build/debug/ddbnode
    [ ! "$root/.build/release/ddbnode" -nt "$binary" ] || binary=$root/.build/release/ddbnode
    binary=${DDBNODE:-$binary}
    [ -x "$binary" ] || build_release
}

# The pid of a node that runs, or nothing. A pid file alone proves nothing: the process must be ours.
running() {
    local pid
    pid=$(cat "$(pid_file "$1")" 2>/dev/null) || return 0
    if tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline" | grep -qF -- "--data $home/$1 "; then echo "$pid"; fi
}

# The pid of a node's mariadbd, or nothing; the file may be left from one that is long gone.
database() {
    local pid
    pid=$(cat "$home/$1"/mariadb/*.pid 2>/dev/null) || return 0
    if [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = mariadbd ]; then echo "$pid"; fi
}

# By its data folder a node answers its own user whatever state it is in, and asks for no account.
ask() { timeout 10 "$binary" console "$home/$1" --format tsv -e "$2" 2>/dev/null; }

# The node that is master, or nothing. One that was away may still think that it is: the latest epoch counts.
master() {
    local name
    for name in "${nodes[@]}"; do
        [ -z "$(running "$name")" ] || ask "$name" .role | sed -n "s/.*role=master .*epoch=\([0-9]*\).*/\1 $name/p"
    done | sort -n | tail -n 1 | cut -d ' ' -f 2
}

# The node that is meant by its name or by what it is now.
resolve() {
    local master name slaves=()
    known "$1"
    case $1 in node*) echo "$1"; return ;; esac
    find_binary >&2
    master=$(master)
    [ -n "$master" ] || fail "no node is master now; say node1, node2 or node3 (scripts/cluster.sh status tells more)"
    for name in "${nodes[@]}"; do [ "$name" = "$master" ] || slaves+=("$name"); done
    case $1 in master) echo "$master" ;; slave1) echo "${slaves[0]}" ;; slave2) echo "${slaves[1]}" ;; esac
}

start() {
    local name=$1 role=(--role master)
    if [ "$name" = gateway ]; then
        role=(--role gateway --master "$(address node1)" --mysql-listen "$(gateway_address)")
    else
        # What a node is at its first start, and its id; from then on both are the cluster's.
        [ "$name" = node1 ] || role=(--role slave --master "$(address node1)")
        [ -e "$home/$name" ] || role+=(--id "${name#node}")
        role+=(--listen "$(address "$name")")
    fi
    mkdir -p "$home"
    echo "$port" >"$home/port"
    # The option that names the data comes last but one, so that running() finds it.
    setsid nohup "$binary" "${role[@]}" --data "$home/$name" --no-console \
        >>"$home/$name.log" 2>&1 </dev/null &
    echo $! >"$(pid_file "$name")"
}

is_ready() {
    if [ "$1" = gateway ]; then "$binary" status "$home/gateway" 2>&1; else ask "$1" 'SELECT 1'; fi >/dev/null
}

wait_ready() {
    local name=$1 until=$((SECONDS + 60))
    while ! is_ready "$name"; do
        if [ -z "$(running "$name")" ]; then
            tail -n 5 "$home/$name.log" >&2
            fail "$name did not start; its log is $home/$name.log"
        fi
        [ $SECONDS -lt $until ] || fail "$name is not ready after 60 s; its log is $home/$name.log"
        sleep 0.1
    done
}

# Earlier releases called the folders by what the nodes were at first.
rename_folders() {
    local first=(master slave1 slave2) i
    for i in 0 1 2; do
        [ -d "$home/${first[i]}" ] && [ ! -e "$home/${nodes[i]}" ] || continue
        [ -z "$(running "${first[i]}")" ] || fail "an earlier release's cluster runs; end it first: kill $(running "${first[i]}")"
        mv "$home/${first[i]}" "$home/${nodes[i]}"
    done
}

up() {
    find_binary
    rename_folders
    local name
    for name in "${nodes[@]}"; do [ -n "$(running "$name")" ] || start "$name"; done
    for name in "${nodes[@]}"; do
        wait_ready "$name"
        printf '%-7s ready at %s, for drivers at %s (pid %s)\n' "$name" "$(address "$name")" "$(drivers "$name")" "$(running "$name")"
    done
    [ -n "$(running gateway)" ] || start gateway
    wait_ready gateway
    printf 'gateway ready for drivers at %s (pid %s)\n' "$(gateway_address)" "$(running gateway)"
}

down() {
    local name pid until
    for name in gateway "${nodes[@]}"; do
        pid=$(running "$name")
        [ -z "$pid" ] || kill -TERM "$pid" 2>/dev/null || true
    done
    until=$((SECONDS + 60))
    for name in gateway "${nodes[@]}"; do
        while [ -n "$(running "$name")" ]; do
            [ $SECONDS -lt $until ] || fail "$name (pid $(running "$name")) does not stop; its log is $home/$name.log"
            sleep 0.1
        done
        rm -f "$(pid_file "$name")"
    done
    say "the cluster is stopped"
}

status() {
    find_binary
    local name pid
    for name in "${nodes[@]}"; do
        pid=$(running "$name")
        if [ -z "$pid" ]; then
            printf '%-7s %s  not running\n' "$name" "$(address "$name")"
        else
            printf '%-7s %s  pid %s  %s\n' "$name" "$(address "$name")" "$pid" "$(ask "$name" .status | sed -n 's/^health\t//p')"
        fi
    done
    pid=$(running gateway)
    if [ -z "$pid" ]; then
        printf 'gateway %s  not running\n' "$(gateway_address)"
    else
        printf 'gateway %s  pid %s  %s\n' "$(gateway_address)" "$pid" "$("$binary" status "$home/gateway" 2>&1 | head -n 1)"
    fi
    for name in "${nodes[@]}"; do
        if [ -n "$(running "$name")" ] && "$binary" console "$home/$name" --format table -e .nodes 2>/dev/null; then return; fi
    done
}

logs() {
    local files=() name follow=()
    for name in "$@"; do
        case $name in
            -f) follow=(-f) ;;
            gateway) files+=("$home/gateway.log") ;;
            *) name=$(resolve "$name"); files+=("$home/$name.log") ;;
        esac
    done
    [ ${#files[@]} -gt 0 ] || for name in "${nodes[@]}" gateway; do files+=("$home/$name.log"); done
    tail -n 50 "${follow[@]}" "${files[@]}"
}

kill_node() {
    local name=${1:-} what=${2:-ddbnode} pid
    [ -n "$name" ] || misuse "kill which node? they are: ${nodes[*]}, or master, slave1, slave2"
    case $what in ddbnode | db) ;; *) misuse "kill $what of $name? say: kill $name, or: kill $name db" ;; esac
    name=$(resolve "$name")
    if [ "$what" = db ]; then pid=$(database "$name"); else pid=$(running "$name"); fi
    [ -n "$pid" ] || fail "$name's $what does not run"
    kill -9 "$pid"
    say "killed $name's $what (pid $pid)"
}

open_console() {
    local name
    name=$(resolve "${1:-master}")
    find_binary
    exec "$binary" console "$home/$name"
}

case ${1:-} in
    up) alone "$@"; up ;;
    down) alone "$@"; down ;;
    status) alone "$@"; status ;;
    address) name=$(resolve "${2:-}"); address "$name" ;;
    logs) shift; logs "$@" ;;
    console) shift; open_console "$@" ;;
    kill) shift; kill_node "$@" ;;
    destroy) alone "$@"; down; rm -rf "$home"; say "its data is deleted" ;;
    -h | --help | help) usage ;;
    '') usage >&2; exit 2 ;;
    *) misuse "no command is called '$1'" ;;
esac
