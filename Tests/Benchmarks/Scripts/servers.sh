# The set-ups that are compared: nodes, and MariaDB servers with the same settings; sourced by benchmark.sh.
#
# A process called NAME has NAME.pid, NAME.port and NAME.log in $work, and its data in $work/NAME.

pid_of() { cat "$work/$1.pid"; }
port_of() { cat "$work/$1.port"; }
# One that ended and was not yet waited for doesn't run.
runs() { [ -f "$work/$1.pid" ] && grep -q '^State:.[^ZX]' "/proc/$(pid_of "$1")/status" 2>/dev/null; }

# A process runs on loopback, unless NAME.machine gives it one of the machines of network.sh.
host_of() { if [ -f "$work/$1.machine" ]; then echo "198.18.0.$(<"$work/$1.machine")"; else echo 127.0.0.1; fi; }

# beside <name> <function> <argument>...: the function starts its programs on the machine of that process.
beside() {
    local on=()
    [ ! -f "$work/$1.machine" ] || on=(ip netns exec "$(machine_name "$(<"$work/$1.machine")")")
    "${@:2}"
}

# await_command <name> <command>...: until the command succeeds, or fails with the end of that process's log.
await_command() {
    local until=$((SECONDS + 120))
    until "${@:2}" >/dev/null 2>&1; do
        [ $SECONDS -lt $until ] || fail "$1 is not ready: $(tail -n 3 "$work/$1.log")"
        sleep 0.1
    done
}

# A port for a name, the same at each start.
choose_port() { [ -f "$work/$1.port" ] || "$loadgen" free-port >"$work/$1.port"; }

# await <name> <address> <option>...: until it answers (or as the options say), or fails with the end of its log.
await() {
    local name=$1
    shift
    if ! "${on[@]}" "$loadgen" await --user bench --password "$password" --seconds 120 --json "$@"; then
        tail -n 5 "$work/$name.log" >&2
        fail "$name is not where it should be; its log ends above"
    fi
}

# TERM to all of them, then a wait; what doesn't end in time is killed.
stop() {
    local name
    harness stop "$@"
    # The remaining pid files belong to the load generators and profilers that measure.sh started.
    for name in "$@"; do
        ! runs "$name" || kill -KILL "$(pid_of "$name")" || true
        rm -f "$work/$name.pid"
    done
}

stop_all() {
    local names=() file
    for file in "$work"/*.pid; do [ ! -f "$file" ] || names+=("$(basename "$file" .pid)"); done
    [ ${#names[@]} -eq 0 ] || stop "${names[@]}"
}

# stop_and_forget <name>...: its data, too.
stop_and_forget() {
    local name
    stop "$@"
    for name in "$@"; do rm -rf "${work:?}/$name" "$work/$name".*; done
}

# What a comparison that failed may have left behind.
abandon() { stop_and_forget probe idle storm slow others perf starting crowded crowded-server limited settings-slave settings-master; }

# Makes a slave's folder where slaves' data is to be.
place_slave() {
    [ -n "$slaves_in" ] && [ ! -e "$work/$1" ] || return 0
    mkdir "$slaves/$1"
    ln -s "$slaves/$1" "$work/$1"
}

# --- nodes ---

# start_node <name> <flag>...; does not wait.
start_node() {
    choose_port "$1"
    harness node "$1" "$ddbnode" "$(port_of "$1")" "${@:2}"
}

node_at() { echo "node:$(port_of "$1")"; }
node_socket() { echo "$work/$1/mariadb.sock"; }
node_database_pid() { cat "$work/$1"/mariadb/*.pid; }

# SQL over the text protocol.
ask_node() { "$ddbnode" console "127.0.0.1:$(port_of "$1")" --format tsv -e "$2"; }

status_field() { ask_node "$1" .status | awk -F '\t' -v name="$2" '$1 == name { print $2 }'; }

# note_driver_port <node> <name>: makes the node's MySQL port known under that name.
note_driver_port() { status_field "$1" mysql | sed 's/ .*//; s/.*://' >"$work/$2.port"; }

# SQL to a server's socket.
ask_socket() { mariadb --no-defaults --socket="$1" --user=bench --password="$password" --batch --skip-column-names -e "$2"; }

# --- MariaDB servers ---

# The very arguments that nodes give their databases, a file for each role, taken from a master and a slave that start for the purpose.
need_settings() {
    [ ! -d "$work/settings" ] || return 0
    progress "looking up the settings of a node's own databases"
    start_node settings-master --role master
    await settings-master "$(node_at settings-master)" >/dev/null
    start_node settings-slave --role slave --master "127.0.0.1:$(port_of settings-master)"
    await settings-slave "$(node_at settings-slave)" >/dev/null
    mkdir "$work/settings"
    tr '\0' '\n' <"/proc/$(node_database_pid settings-master)/cmdline" >"$work/settings/master"
    tr '\0' '\n' <"/proc/$(node_database_pid settings-slave)/cmdline" >"$work/settings/slave"
    stop_and_forget settings-slave settings-master
}

# The init file of every server.
need_accounts() {
    [ ! -f "$work/accounts.sql" ] || return 0
    cat >"$work/accounts.sql" <<SQL
SET SESSION sql_log_bin = 0;
CREATE OR REPLACE USER bench@localhost IDENTIFIED BY '$password';
CREATE OR REPLACE USER bench@127.0.0.1 IDENTIFIED BY '$password';
GRANT ALL PRIVILEGES ON *.* TO bench@localhost WITH GRANT OPTION;
GRANT ALL PRIVILEGES ON *.* TO bench@127.0.0.1 WITH GRANT OPTION;
SQL
}

# start_server <name> <master|slave> <id> <option>...; waits until it answers.
start_server() {
    local name=$1 role=$2 id=$3
    shift 3
    need_settings
    need_accounts
    choose_port "$name"
    harness server "$name" "$work/settings/$role" "$(port_of "$name")" "$id" "$@"
    await "$name" "$(server_at "$name")" >/dev/null
}

server_at() { echo "server:$(port_of "$1")"; }
server_socket() { echo "$work/$1/mariadb.sock"; }

# --- whole set-ups ---

# Whether a set-up is there; one that came to be in part is of no use.
is_ready() {
    [ ! -f "$work/$1.begun" ] || { [ -f "$work/$1.ready" ] && return; fail "there is no $1: see above"; }
    touch "$work/$1.begun"
    return 1
}

# prepare <socket>: sysbench's table, and those of the other comparisons.
prepare() {
    ask_socket "$1" 'CREATE DATABASE IF NOT EXISTS sbtest; CREATE TABLE sbtest.visible (seq BIGINT PRIMARY KEY);
        CREATE TABLE sbtest.large (id INT AUTO_INCREMENT PRIMARY KEY, body LONGTEXT)'
    sysbench oltp_insert --mysql-socket="$1" --mysql-user=bench --mysql-password="$password" --mysql-db=sbtest --tables=1 \
        --table-size="$rows" prepare >"$work/prepare.log" 2>&1 || fail "sysbench prepare failed: $(cat "$work/prepare.log")"
}

# One server, which clients reach directly and by a node.
need_gate() {
    ! is_ready gate || return 0
    progress "starting a server, and a node before it"
    # Direct clients and the node's pool together.
    start_server direct master 1 --max-connections=512 --log-slave-updates=1
    (umask 077 && printf '%s\n' "$password" >"$work/gate.password")
    printf '{"database": {"mode": "external", "socket": "%s", "user": "bench", "passwordFile": "%s"}}\n' \
        "$(server_socket direct)" "$work/gate.password" >"$work/gate.json"
    start_node gate --role master --config "$work/gate.json"
    await gate "$(node_at gate)" >/dev/null
    prepare "$(server_socket direct)"
    touch "$work/gate.ready"
}

# start_cluster <prefix> <acks> [<secret>]: a master node and two slave nodes.
start_cluster() {
    local prefix=$1 master=${1:-master} name known=''
    [ -z "$prefix" ] || prefix=$1-
    [ -z "${3:-}" ] || known="\"cluster\": {\"secret\": \"$3\"}"
    (umask 077 && printf '{%s}\n' "$known" >"$work/$master-slaves.json" &&
        printf '{%s"replication": {"acks": %s}}\n' "${known:+$known, }" "$2" >"$work/$master.json")
    start_node "$master" --role master --config "$work/$master.json"
    await "$master" "$(node_at "$master")" >/dev/null
    for name in "${prefix}slave1" "${prefix}slave2"; do
        place_slave "$name"
        start_node "$name" --role slave --master "127.0.0.1:$(port_of "$master")" --config "$work/$master-slaves.json"
    done
    for name in "${prefix}slave1" "${prefix}slave2"; do await "$name" "$(node_at "$name")" >/dev/null; done
    ask_node "$master" "CREATE USER bench@localhost IDENTIFIED BY '$password'" >/dev/null
    ask_node "$master" 'CREATE DATABASE sbtest' >/dev/null
    ask_node "$master" 'GRANT ALL PRIVILEGES ON sbtest.* TO bench@localhost' >/dev/null
    prepare "$(node_socket "$master")"
    settle "$(node_socket "$master")" "$(node_socket "${prefix}slave1")" "$(node_socket "${prefix}slave2")"
}

# As the other side's replicas, these slaves are not waited for.
need_cluster() {
    ! is_ready cluster || return 0
    progress "starting a cluster of three nodes"
    start_cluster '' 0
    touch "$work/cluster.ready"
}

# Here commits wait for one of two slaves.
need_quorum() {
    ! is_ready quorum-cluster || return 0
    progress "starting a cluster of three nodes whose commits wait for a majority"
    start_cluster quorum '"majority"'
    touch "$work/quorum-cluster.ready"
}

# A MariaDB master with two replicas of its own kind.
need_native() {
    ! is_ready native || return 0
    progress "starting a MariaDB master with two replicas"
    start_server native master 1
    start_replica native replica1 2
    start_replica native replica2 3
    prepare "$(server_socket native)"
    settle_native
    touch "$work/native.ready"
}

# start_replica <master> <name> <id> <option>...
start_replica() {
    local master=$1 name=$2 id=$3
    shift 3
    place_slave "$name"
    start_server "$name" slave "$id" --log-slave-updates=1 "$@"
    ask_socket "$(server_socket "$name")" "CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT=$(port_of "$master"), MASTER_USER='bench',
        MASTER_PASSWORD='$password', MASTER_USE_GTID=slave_pos; START SLAVE"
}

# need_semisync <name> <sync_relay_log>: the same, semi-synchronous; commits wait for one replica.
need_semisync() {
    ! is_ready "$1" || return 0
    progress "starting a semi-synchronous MariaDB master with two replicas, sync_relay_log=$2"
    start_server "$1" master 1 --rpl-semi-sync-master-enabled=1 --rpl-semi-sync-master-wait-point=AFTER_SYNC \
        --rpl-semi-sync-master-timeout=600000 --rpl-semi-sync-master-wait-no-slave=1
    start_replica "$1" "$1-replica1" 2 --rpl-semi-sync-slave-enabled=1 --sync-relay-log="$2"
    start_replica "$1" "$1-replica2" 3 --rpl-semi-sync-slave-enabled=1 --sync-relay-log="$2"
    prepare "$(server_socket "$1")"
    settle "$(server_socket "$1")" "$(server_socket "$1-replica1")" "$(server_socket "$1-replica2")"
    touch "$work/$1.ready"
}

# Until every slave has what the master has: one run's backlog must not slow the next.
settle() {
    local master=$1 position socket
    shift
    position=$(ask_socket "$master" 'SELECT @@gtid_binlog_pos')
    for socket in "$@"; do
        await "$(basename "$(dirname "$socket")")" "socket:$socket" --sql 'SELECT @@gtid_slave_pos' --answer "$position" --seconds 900 >/dev/null
    done
}
settle_cluster() { settle "$(node_socket master)" "$(node_socket slave1)" "$(node_socket slave2)"; }
settle_native() { settle "$(server_socket native)" "$(server_socket replica1)" "$(server_socket replica2)"; }

# start_proxy <name> <server>: HAProxy in front of a server's port.
start_proxy() {
    choose_port "$1"
    cat >"$work/$1.cfg" <<CONFIG
defaults
    mode tcp
    timeout connect 5s
    timeout client 1h
    timeout server 1h
listen server
    bind 127.0.0.1:$(port_of "$1")
    server one $(host_of "$2"):$(port_of "$2")
CONFIG
    harness spawn "$1" haproxy -db -f "$work/$1.cfg"
    await "$1" "$(server_at "$1")" >/dev/null
}
