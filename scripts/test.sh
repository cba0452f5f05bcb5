#!/usr/bin/env bash
# Installs what is missing, lints, builds and runs the tests: all tiers, or those named.
set -euo pipefail
source "$(dirname "$0")/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test.sh [tier ...]

  lint      format and style of the sources
  pure      the machines, parsers and tables: no process, no clock
  database  event loop, connector, journal, relay endpoint and private server, on real sockets and mariadbd processes
  cluster   whole clusters of real processes: replication, kills, the protocol
  faults    scripts/faults.sh, short: a cluster under faults, and a check of all that clients were told
  suite     scripts/suite.sh, short: some of MariaDB's own test files on a cluster and on a plain server, which must answer alike
  drivers   scripts/compatibility.sh, short: some tests of Python's frameworks and of MariaDB's client library, through nodes and straight at a server
  capture   scripts/capture.sh: nothing can be read in the traffic of a busy cluster; needs root
  watching  scripts/monitoring.sh, short: Prometheus, a browser and HAProxy through a slave's lag and a failover
  fuzz      scripts/fuzz.sh, a minute each: the parsers of what comes from outside
  benchmark some of scripts/benchmark.sh, too short for figures: that it runs to its end and no answer is missing or wrong

Without a tier: all of them, two at a time. --help: this text.
TEXT
}

pure='ArchitectureTests|ClusterModelTests|StatementGateTests|BinlogFormatTests|MySQLProtocolTests|LineProtocolTests|ReplicationTests|FailoverTests|VerificationTests|NodeConfigTests|ConsoleTests|LoadGeneratorTests|CampaignTests|SuiteTests|MySQLFrontEndTests|TLSTests|HTTPProtocolTests|TelemetryTests'
database='DigestsTests|EventLoopTests|MariaDBServerTests|MariaDBConnectorTests|NodeLoggingTests|NodeStorageTests|PeeringTests|SnapshotsTests|FollowingTests|LeadingTests|SessionsTests|NodeRuntimeTests'

lint() {
    say "== lint"
    swift format lint --strict --recursive --parallel Sources Benchmarks Campaign Fuzz Simulator Suite Tests Package.swift
    local script
    for script in scripts/*.sh scripts/benchmark/*.sh scripts/test/* .ci/run; do bash -n "$script"; done
    # Of 100.
    systemd-analyze security --offline=true --threshold=20 scripts/systemd/ddbnode.service >/dev/null || fail "the service is not confined as it should be"
}

# No debugger looks at what is built here, and it is done sooner without what one needs.
lean=(-debug-info-format none)

build() {
    say "== build"
    DDBNODE_STRICT=1 swift build "${lean[@]}" --build-tests 2>&1 | grep -vE '^\[[0-9]+/[0-9]+\]' || true
    # Again for its exit code: the filter above has hidden it, and there is nothing left to build.
    DDBNODE_STRICT=1 swift build "${lean[@]}" --build-tests >/dev/null
}

# Servers of several suites at once would starve each other on few cores, so those of a tier run one after another.
run() {
    say "== $1"
    local log=.build/test-$1.log status=0
    # Without the lock, which whoever tests holds to the end: nothing is built meanwhile.
    DDBNODE_STRICT=1 swift test "${lean[@]}" --skip-build --ignore-lock --no-parallel --filter "$2" 2>&1 | tee "$log" |
        grep --line-buffered -E '^(✔ Suite|✔ Test run|✘)|error:' || status=${PIPESTATUS[0]}
    [ $status -eq 0 ] || fail "tier $1 failed; all it printed is in $log"
}

# Each node has a database of its own: their files are made once.
cluster() { DDBNODE_DATABASES=$databases PATH=$root/scripts/test:$PATH run "$@"; }

# The program as the other tiers test it; what it measures does not matter here.
benchmark() {
    say "== benchmark"
    DDBNODE=$root/.build/debug/ddbnode LOADGEN=$root/.build/debug/loadgen scripts/benchmark.sh --quick --only point-select-16 --only insert --only start \
        --output .build/benchmark-quick >.build/test-benchmark.log || fail "the benchmark failed; its table is in .build/test-benchmark.log"
}

faults() {
    say "== faults"
    DDBNODE=$root/.build/debug/ddbnode CAMPAIGN=$root/.build/debug/campaign scripts/faults.sh --short >.build/test-faults.log ||
        fail "the fault campaign failed; what it printed is in .build/test-faults.log"
    tail -n 12 .build/test-faults.log
}

suite() {
    say "== suite"
    DDBNODE=$root/.build/debug/ddbnode SUITE=$root/.build/debug/suite scripts/suite.sh --short >.build/test-suite.log ||
        fail "nodes and a plain server differ; what was found is in .build/test-suite.log"
    tail -n 12 .build/test-suite.log
}

# Those that need no other language's tools.
drivers() {
    say "== drivers"
    DDBNODE=$root/.build/debug/ddbnode scripts/compatibility.sh --short sqlalchemy django client >.build/test-drivers.log ||
        fail "drivers find nodes and a plain server different; what was found is in .build/test-drivers.log"
    tail -n 6 .build/test-drivers.log
}

capture() {
    say "== capture"
    DDBNODE=$root/.build/debug/ddbnode scripts/capture.sh
}

watching() {
    say "== watching"
    DDBNODE=$root/.build/debug/ddbnode scripts/monitoring.sh metrics faults haproxy --minutes 0 --fault lag --fault failover --kills 1
}

part() {
    case $1 in
        cluster-1) cluster "$1" '^ClusterTests\.WholeClusters/[A-Q]' ;;
        cluster-2) cluster "$1" '^ClusterTests\.(WholeClusters/[^A-Q]|(?!WholeClusters))' ;;
        pure | database) run "$1" "^(${!1})\\." ;;
        fuzz) say "== fuzz"; scripts/fuzz.sh --jobs $((3 * $(nproc))) ;;
        *) "$1" ;;
    esac
}

begin() {
    part "$1" &
    running[$!]=$1
}

# Waits until no more than so many parts run.
leave_running() {
    local pid status
    while [ ${#running[@]} -gt "$1" ]; do
        sleep 0.5
        for pid in "${!running[@]}"; do
            ! kill -0 "$pid" 2>/dev/null || continue
            status=0
            wait "$pid" || status=$?
            case $status in
                0) passed+=("${running[$pid]}"); say "== ${running[$pid]} has passed, $SECONDS s from the start" ;;
                77) say "== skipped: ${running[$pid]}" ;;
                *) failed+=("${running[$pid]}") ;;
            esac
            unset "running[$pid]"
        done
    done
}

# Ends what a process has started: in the background nothing hears of Ctrl-C.
end_children() {
    local pid
    for pid in $(pgrep -P "$1"); do
        end_children "$pid"
        kill "$pid" 2>/dev/null || true
    done
}

# Folders in memory, where there is room for them: hundreds of databases are made, written to and deleted.
in_memory() {
    local free
    free=$(awk '/^MemAvailable/ { print int($2 / 1048576) }' /proc/meminfo)
    [ -z "${TMPDIR:-}" ] && [ "${free:-0}" -ge 12 ] && [ "$(df -k --output=avail /dev/shm 2>/dev/null | tail -n 1)" -ge 8388608 ] || return 0
    export TMPDIR=/dev/shm
}

cd "$root"
all='lint pure database cluster faults suite drivers capture watching fuzz benchmark'
tiers=${*:-$all}
wants() { [[ " $tiers " == *" $1 "* ]]; }
if wants --help || wants -h; then usage; exit 0; fi
for tier in $tiers; do [[ " $all " == *" $tier "* ]] || { usage >&2; exit 2; }; done
# The longest first.
parts=()
for name in cluster-1 cluster-2 database drivers faults pure suite benchmark capture; do ! wants "${name%-*}" || parts+=("$name"); done
# Consoles are tested in a terminal, and systemd says what it thinks of the service.
packages+=(tmux systemd procps curl)
# Before any server runs: these bring MariaDB's service, which is not to be set up beside them.
if wants suite || wants drivers; then packages+=(mariadb-test mariadb-test-data); fi
install_packages
need_swift
in_memory
declare -A running=()
passed=() failed=() databases=$(mktemp -d)
trap 'end_children $$; rm -rf "$databases"' EXIT
if wants lint; then lint; passed+=(lint); fi
if [ ${#parts[@]} -gt 0 ] || wants watching; then build; fi
# In the time that the others leave; what goes wrong is told when it is its turn.
if wants fuzz; then chrt --idle 0 scripts/fuzz.sh --build >/dev/null 2>&1 & fi
# They wait for timeouts much of the time.
for name in "${parts[@]}"; do
    leave_running 1
    begin "$name"
done
leave_running 0
wait
# Each by itself: the one measures times, the other takes all there is.
for name in watching fuzz; do if wants $name; then begin $name; leave_running 0; fi; done
[ ${#failed[@]} -eq 0 ] || fail "failed: ${failed[*]}"
say "== passed: ${passed[*]}"
