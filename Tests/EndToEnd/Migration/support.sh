# shellcheck shell=bash disable=SC2034
# Shared by the migration tests; sourced, not run. The source listens on $source_port, and node N on $port + N - 1.
# shellcheck source=Tests/EndToEnd/Deployment/support.sh
source "$(dirname "${BASH_SOURCE[0]}")/../Deployment/support.sh"

# The lock keeps a test that runs beside this one from choosing the same ports.
mkdir -p "$root/.build/ports"
until port=$((10000 + RANDOM % 20 * 300 + RANDOM % 9 * 10)) && exec 8>"$root/.build/ports/$port" && flock --nonblock 8; do :; done
source_port=$((port + 5))
declare -A pids=()
# shellcheck disable=SC2016
cleanups+=('for pid in "${pids[@]}"; do end_process KILL "$pid"; done')
cd "$work" || exit
mkdir bin
ln -s "${DDBNODE:?names the program to test}" bin/ddbnode
export PATH=$work/bin:$PATH HOME=$work TMPDIR=$work
(umask 077 && echo 'mover secret' >source.password)
from=(--from "mysql://mover@127.0.0.1:$source_port" --password-file source.password)
node=127.0.0.1:$port
# A command that runs the source's programs, and further options for it.
source_runner=() source_options=()

old() { mariadb --no-defaults --socket "$work/old.sock" --default-character-set=utf8mb4 -uroot -N "$@"; }
new() { mariadb --no-defaults -h 127.0.0.1 -P $((port + 100)) --default-character-set=utf8mb4 -N "$@"; }
# usage: stored NUMBER ARGUMENT...   Reads a node's database directly.
stored() { mariadb --no-defaults --socket "$work/node$1/mariadb.sock" --default-character-set=utf8mb4 -uroot -N "${@:2}"; }
peak() { awk '/^VmHWM/ { printf "%d MiB", $2 / 1024 }' "/proc/$1/status"; }
stop() { end_process "$1" "${pids[$2]}" 2>/dev/null || true; unset "pids[$2]"; }

start_source() {
    [ -d old ] || "${source_runner[@]}" mariadb-install-db --no-defaults --datadir="$work/old" --auth-root-authentication-method=normal --skip-test-db \
        --skip-name-resolve >install.log 2>&1
    "${source_runner[@]}" mariadbd --no-defaults --user="$(id -un)" --datadir="$work/old" --socket="$work/old.sock" --bind-address=127.0.0.1 \
        --port=$source_port --log-bin=old-bin --binlog-format=ROW --sync-binlog=1 --server-id=1 --gtid-strict-mode=1 --max-binlog-size=1M \
        "${source_options[@]}" >>old.log 2>&1 &
    pids[old]=$!
    eventually 90 old -e 'DO 1'
}

create_source() {
    start_source
    old <"$root/Tests/EndToEnd/Migration/source.sql"
    old -e "CREATE USER mover IDENTIFIED BY 'mover secret'; GRANT ALL ON *.* TO mover"
}

start_node() {
    local role=(--role slave --master "127.0.0.1:$port")
    if [ "$1" = 1 ]; then role=(--role master); fi
    ddbnode "${role[@]}" --id "$1" --listen "127.0.0.1:$((port + $1 - 1))" --data "$work/node$1" --no-console >>"node$1.log" 2>&1 &
    pids[$1]=$!
}

await_health() { eventually 120 ddbnode status "$work/node2"; }
tolerates_failure() { [[ $(ddbnode status "$work/node$1" --json) == *'"failures_tolerated":1'* ]]; }
start_cluster() { for number in 1 2 3; do start_node $number; done; await_health; }
master() { ddbnode status "$work/node$1" --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["master"])' || true; }

# usage: write PORT FIRST_ID   Writes as the application until the file "stop" exists, and appends each acknowledged ID to the file "acknowledged".
write() {
    local next=$2
    while [ ! -e stop ] && [ "$next" -lt $(($2 + 900000)) ]; do
        python3 -u - "$next" <<'PYTHON' 2>/dev/null | mariadb --no-defaults -h 127.0.0.1 -P "$1" -uapp -p'app secret' -N --unbuffered --skip-reconnect shop >>acknowledged 2>>writer.log || sleep 0.2
import os, sys, time
start = time.monotonic()
for n in range(1000):
    if os.path.exists("stop"):
        break
    i = int(sys.argv[1]) + n
    time.sleep(max(0, start + n / float(os.environ.get("WRITES", 200)) - time.monotonic()))
    print(f"INSERT INTO orders VALUES ({i}, {i % 100}, 'order {i}'); SELECT {i};")
    if n % 50 == 1:
        print(f"BEGIN; UPDATE visits SET weight = weight + 1 WHERE customer = {n % 199}; SAVEPOINT s; DELETE FROM visits; ROLLBACK TO s; COMMIT;")
        print("UPDATE prices SET price = price + 1 WHERE id = 2; DO NEXTVAL(invoice);")
PYTHON
        next=$((next + 1000))
    done
}

start_writer() { rm -f stop; write "$@" & writer=$!; }
stop_writer() { touch stop; wait "$writer"; }
cleanups+=('touch stop')
acknowledged_more_than() { [ "$(wc -l <acknowledged)" -gt "$1" ]; }
await_writes() { eventually 60 acknowledged_more_than $(($(wc -l <acknowledged) + ${1:-100})); }
touch acknowledged

# usage: require_acknowledged COMMAND...   Every acknowledged order must exist, and must have been counted once.
require_acknowledged() {
    local missing
    missing=$(comm -23 <(sort acknowledged) <("$@" -e 'SELECT id FROM shop.orders' | sort) | wc -l)
    [ "$missing" -eq 0 ] || fail "$missing acknowledged writes are missing"
    expect 'once' "$@" -e "SELECT IF(value = (SELECT COUNT(*) FROM shop.orders), 'once', 'miscounted') FROM shop.counter"
    say "all $(wc -l <acknowledged) acknowledged writes exist once"
}

# usage: refuse TEXT COMMAND...   The command must fail and print the text.
refuse() {
    local text=$1 output
    shift
    if output=$("$@" 2>&1); then fail "this should have failed: $*"$'\n'"$output"; fi
    [[ $output == *"$text"* ]] || fail "'$text' is missing from the output of: $*"$'\n'"$output"
}

# usage: same SQL   The statement must give the same result on the source and on node 2.
same() { diff <(old -e "$1" 2>&1) <(stored 2 -e "$1" 2>&1) || fail "the two sides differ in: $1"; }
# usage: await_position NUMBER   Waits until a node has applied what the cluster has committed.
await_position() { ddbnode console "$work/node$1" -e '.consistency linearizable' -e 'SELECT COUNT(*) FROM ddbnode.epochs' >/dev/null; }

# usage: reports PATTERN   The status of node 1 must be a failure that matches.
reports() { local output; ! output=$(ddbnode status "$node" 2>&1) && grep "$1" <<<"$output"; }

# usage: mount_small DIRECTORY SIZE
mount_small() {
    mkdir "$1"
    mount -t tmpfs -o "size=$2,mode=700" tmpfs "$1" 2>/dev/null || skip "this part needs root, to mount a small file system"
    cleanups=("umount --lazy $work/$1" "${cleanups[@]}")
}
fill_disk() { cat /dev/zero >"$1/filling" 2>/dev/null || true; }
