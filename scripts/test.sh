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
  fuzz      scripts/fuzz.sh, a minute each: the parsers of what comes from outside
  benchmark some of scripts/benchmark.sh, too short for figures: that it runs to its end and no answer is missing or wrong

Without a tier: all of them. --help: this text.
TEXT
}

pure='ArchitectureTests|ClusterModelTests|StatementGateTests|BinlogFormatTests|MySQLProtocolTests|LineProtocolTests|ReplicationTests|FailoverTests|VerificationTests|NodeConfigTests|ConsoleTests|LoadGeneratorTests|CampaignTests|SuiteTests|MySQLFrontEndTests|TLSTests'
database='DigestsTests|EventLoopTests|MariaDBServerTests|MariaDBConnectorTests|NodeLoggingTests|NodeStorageTests|PeeringTests|SnapshotsTests|FollowingTests|LeadingTests|SessionsTests|NodeRuntimeTests'

lint() {
    say "== lint"
    swift format lint --strict --recursive --parallel Sources Benchmarks Campaign Fuzz Simulator Suite Tests Package.swift
    local script
    for script in scripts/*.sh scripts/benchmark/*.sh scripts/test/* .ci/run; do bash -n "$script"; done
    # Of 100.
    systemd-analyze security --offline=true --threshold=20 scripts/systemd/ddbnode.service >/dev/null || fail "the service is not confined as it should be"
}

build() {
    say "== build"
    DDBNODE_STRICT=1 swift build --build-tests 2>&1 | grep -vE '^\[[0-9]+/[0-9]+\]' || true
    # Again for its exit code: the filter above has hidden it, and there is nothing left to build.
    DDBNODE_STRICT=1 swift build --build-tests >/dev/null
}

# Servers of several suites at once would starve each other on few cores, so suites run one after another.
run() {
    say "== $1"
    local log=.build/test-$1.log status=0
    # Without the lock, which whoever tests holds to the end: nothing is built meanwhile.
    DDBNODE_STRICT=1 swift test --skip-build --ignore-lock --no-parallel --filter "$2" 2>&1 | tee "$log" |
        grep --line-buffered -E '^(✔ Suite|✔ Test run|✘)|error:' || status=${PIPESTATUS[0]}
    [ $status -eq 0 ] || fail "tier $1 failed; all it printed is in $log"
}

# Whole clusters wait for timeouts most of the time, so two halves run side by side.
cluster() {
    # Each node has a database of its own: their files are made once.
    DDBNODE_DATABASES=$(mktemp -d)
    trap 'rm -rf "$DDBNODE_DATABASES"' EXIT
    export DDBNODE_DATABASES
    local PATH=$root/scripts/test:$PATH
    run cluster-1 '^ClusterTests\.WholeClusters/[A-Q]' &
    local first=$! status=0
    (run cluster-2 '^ClusterTests\.(WholeClusters/[^A-Q]|(?!WholeClusters))') || status=1
    wait "$first" || status=1
    return $status
}

# The program as the other tiers test it; what it measures does not matter here.
benchmark() {
    say "== benchmark"
    DDBNODE=$root/.build/debug/ddbnode scripts/benchmark.sh --quick --only point-select-16 --only insert --only start --output .build/benchmark-quick \
        >.build/test-benchmark.log || fail "the benchmark failed; its table is in .build/test-benchmark.log"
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
    local status=0
    DDBNODE=$root/.build/debug/ddbnode scripts/capture.sh || status=$?
    case $status in
        0) ;;
        77) say "== skipped: capture"; tiers=("${tiers[@]/capture/}") ;;
        *) fail "the capture failed" ;;
    esac
}

# Folders in memory, where there is room for them: hundreds of databases are made, written to and deleted.
in_memory() {
    local free
    free=$(awk '/^MemAvailable/ { print int($2 / 1048576) }' /proc/meminfo)
    [ -z "${TMPDIR:-}" ] && [ "${free:-0}" -ge 12 ] && [ "$(df -k --output=avail /dev/shm 2>/dev/null | tail -n 1)" -ge 8388608 ] || return 0
    export TMPDIR=/dev/shm
}

cd "$root"
tiers=("$@")
[ ${#tiers[@]} -gt 0 ] || tiers=(lint pure database cluster faults suite drivers capture fuzz benchmark)
case " ${tiers[*]} " in *" --help "* | *" -h "*) usage; exit 0 ;; esac
# Consoles are tested in a terminal, and systemd says what it thinks of the service.
packages+=(tmux systemd)
install_packages
need_swift
in_memory
built=
for tier in "${tiers[@]}"; do
    case $tier in
        lint) lint; continue ;;
        fuzz) say "== fuzz"; scripts/fuzz.sh || fail "a parser failed"; continue ;;
        pure | database | cluster | faults | suite | drivers | capture | benchmark) ;;
        *) usage >&2; exit 2 ;;
    esac
    [ -n "$built" ] || build
    built=yes
    case $tier in
        cluster | faults | suite | drivers | capture | benchmark) "$tier" ;;
        *) run "$tier" "^(${!tier})\\." ;;
    esac
done
say "== passed: ${tiers[*]}"
