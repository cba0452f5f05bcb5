#!/usr/bin/env bash
# Installs what is missing, lints, builds and runs the tests: all tiers, or those named.
set -euo pipefail
source "$(dirname "$0")/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test.sh [--all] [--server 11.8] [tier ...]

The default tiers:
  lint      swift format, shellcheck, ruff and mypy
  pure      the machines, parsers, tables and golden files: no process, no clock
  database  event loop, connector, journal, relay endpoint and private server, on real sockets and mariadbd processes
  cluster   whole clusters of real processes: replication, kills, the protocol
  faults    scripts/faults.sh, short: a cluster under faults, and a check of all that clients were told
  generated scripts/generated.sh with its fixed seeds: generated schemas and workloads, judged against stock servers

--all adds:
  long      the slower suites of cluster tests, such as snapshots, rebuilds, witnesses, failovers with a backlog, TLS, HTTP and the manual's examples;
            and that the simulator notices each rule that is broken on purpose
  suite     scripts/suite.sh, short: some of MariaDB's own test files on a cluster and on a plain server, which must answer alike
  drivers   scripts/compatibility.sh, short: some tests of Python's frameworks and of MariaDB's client library, through nodes and straight at a server
  capture   scripts/capture.sh: nothing can be read in the traffic of a busy cluster; needs root
  benchmark some of scripts/benchmark.sh, too short for figures: that it runs to its end and no answer is missing or wrong
  upgrade   scripts/upgrade.sh: the data directories of released commits, and a rolling upgrade under writes
  options   scripts/options.sh: each common mariadbd option works on a cluster or is refused
  11.8      the database, cluster and long tiers on MariaDB 11.8, in a Debian 13 root; needs root
  release   the cluster and long tiers on the release binary
  backup    scripts/backup.sh: backups to a directory and to MinIO, under faults, and restores of tables and clusters
  migration scripts/migration.sh: imports from MariaDB, Galera and MySQL, also under kills, and adoptions
  deployment scripts/deployment.sh: the package under systemd, the container's entry point, the Helm chart and the Spider example; needs root
  watching  scripts/monitoring.sh, short: Prometheus, a browser and HAProxy through a slave's lag and a failover
  fuzz      scripts/fuzz.sh, a minute each: the parsers of what comes from outside

--server 11.8 runs the database tier and all cluster tests, or the one that is named, on MariaDB 11.8. --help prints this text.
TEXT
}

pure='BackupMachineTests|ImportMachineTests|AdministrationTests|BackupTests|ImportTests|CompatibilityTests|ArchitectureTests|ClusterModelTests|StatementGateTests|SessionMachineTests|BinlogFormatTests|MySQLProtocolTests|TextProtocolTests|ReplicationTests|ConsensusTests|TableChecksumsTests|NodeConfigTests|ConsoleTests|LoadGeneratorTests|CampaignTests|SuiteTests|MySQLFrontEndTests|TLSTests|HTTPProtocolTests|TelemetryTests'
database='SystemIOTests|DigestsTests|EventLoopTests|MariaDBServerTests|MariaDBConnectorTests|NodeLoggingTests|StorageTests|PeerTransportTests|SnapshotsTests|SlaveTests|MasterTests|SessionRuntimeTests|LocalDatabaseTests'
long='Absences|AdminCommands|Aftermaths|Bootstrapping|BoundedFailover|ConsolesByFolder|Damages|Detours|Differential|Encryption|ExistingData|ExternalDatabasesFilled|Founding|Gaps|Guessing|HostileDrivers|LastStatements|Leaks|Limits|Losses|Manual|MemoryTables|Moves|Operators|OutcomesOfFaults|Plugins|Rebuilds|Repetition|Rights|Scripts|ServerSettings|SessionStates|SlowLinks|Snapshots|SnapshotsOfSlaves|StatementReplication|Strangers|Successions|Troubles|UnfitMasters|Verifying|Watches|Web|Witness'

# Shell and Python files that are newer than these checks. scripts/lint-exempt.txt lists the older ones.
lint_scripts() {
    local tools=.build/lint-tools shell python
    mapfile -t shell < <(find scripts Tests -name '*.sh' | grep -vxFf scripts/lint-exempt.txt)
    mapfile -t python < <(find scripts Tests -name '*.py' | grep -vxFf scripts/lint-exempt.txt)
    if [ ! -x $tools/bin/mypy ]; then
        python3 -m venv $tools && $tools/bin/pip install --quiet --disable-pip-version-check 'ruff>=0.8,<1' 'mypy>=1.13,<3' ||
            fail "ruff and mypy could not be installed with pip"
    fi
    shellcheck --external-sources "${shell[@]}"
    $tools/bin/ruff check --quiet --no-cache --line-length 150 --select E,F,W,I,B,UP "${python[@]}"
    $tools/bin/mypy --strict --no-error-summary --cache-dir $tools/cache "${python[@]}"
}

lint() {
    say "== lint"
    swift format lint --strict --recursive --parallel Sources Tests Package.swift
    local script
    for script in scripts/*.sh Tests/Benchmarks/Scripts/*.sh scripts/test/* .ci/run; do bash -n "$script"; done
    lint_scripts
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

# Runs the tests that match a filter, one after another. Further arguments are a command that runs the test program.
run() {
    say "== $1"
    local name=$1 filter=$2 log=.build/test-$1.log status=0
    shift 2
    NO_COLOR=1 "$@" "$root"/.build/debug/*PackageTests.xctest --testing-library swift-testing --no-parallel --filter "$filter" 2>&1 | tee "$log" |
        grep --line-buffered -E '^(✔ Suite|✔ Test run|✘)|error:' || status=${PIPESTATUS[0]}
    [ $status -eq 0 ] || fail "tier $name failed; all it printed is in $log"
}

# A third of the cluster tests whose suite matches a lookahead. Each node has a database of its own, and their files are made once for each server version.
cluster() {
    local name=$1 files=$databases/${1%-*} chosen="^ClusterTests\\.$2"
    local thirds=("${chosen}WholeClusters/[A-F]" "${chosen}WholeClusters/[G-R]" "$chosen(WholeClusters/[^A-R]|(?!WholeClusters))")
    shift 2
    mkdir -p "$files"
    DDBNODE_DATABASES=$files PATH=$root/scripts/test:$PATH run "$name" "${thirds[${name##*-}-1]}" "$@"
}

# A script that prints a report, which is shown in part.
report() {
    say "== $1"
    DDBNODE=$root/.build/debug/ddbnode "scripts/$1.sh" >".build/test-$1.log" || fail "tier $1 failed; its report is in .build/test-$1.log"
    tail -n "$2" ".build/test-$1.log"
}

# The program as the other tiers test it; what it measures does not matter here.
benchmark() {
    say "== benchmark"
    DDBNODE=$root/.build/debug/ddbnode LOADGEN=$root/.build/debug/loadgen scripts/benchmark.sh --quick --only point-select-16 --only insert --only start \
        --output .build/benchmark-quick >.build/test-benchmark.log || fail "the benchmark failed; its table is in .build/test-benchmark.log"
}

faults() {
    say "== faults"
    DDBNODE=$root/.build/debug/ddbnode CAMPAIGN=$root/.build/debug/campaign scripts/faults.sh --short >.build/test-faults.log || {
        grep -E '^(seed|round|BROKEN)' .build/test-faults.log | cut -c 1-600 | head -n 16 >&2 || true
        fail "the fault campaign failed; what it printed is in .build/test-faults.log"
    }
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
        cluster-?) cluster "$1" "(?!WholeClusters/($long)\b)" env -u DDBNODE ;;
        long-?) cluster "$1" "(?=WholeClusters/($long)\b)" env -u DDBNODE ;;
        release-?) cluster "$1" "" env DDBNODE="$binary" ;;
        11.8-cluster-?) cluster "$1" "" scripts/debian13.sh env -u DDBNODE ;;
        11.8-database) run "$1" "^($database)\\." scripts/debian13.sh ;;
        pure) run pure "^($pure)\\.(?!BrokenRuleTests)" ;;
        long-rules) run long-rules '\.BrokenRuleTests' ;;
        database) run database "^($database)\\." ;;
        upgrade) report upgrade 4 ;;
        backup | migration) say "== $1"; DDBNODE=$root/.build/debug/ddbnode "scripts/$1.sh" ;;
        deployment) say "== deployment"; scripts/deployment.sh ;;
        generated) report generated 6 ;;
        options) report options 1 ;;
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
default='lint pure database cluster faults generated'
all="$default long suite drivers capture benchmark upgrade options 11.8 release backup migration deployment watching fuzz"
misused() { printf 'test.sh: %s\n\n' "$1" >&2; usage >&2; exit 2; }
tiers= server=
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --all) tiers+=" $all" ;;
        --server) [ "${2:-}" = 11.8 ] || misused "--server takes 11.8; without it, the tests use the installed server"; server=11.8-; shift ;;
        *) [[ " $all " == *" $1 "* ]] || misused "there is no tier $1"; tiers+=" $1" ;;
    esac
    shift
done
if [ -n "$server" ]; then
    for tier in ${tiers:=database cluster}; do [[ $tier == database || $tier == cluster ]] || misused "--server applies to database and cluster"; done
fi
tiers=${tiers:-$default}
wants() { [[ " $tiers " == *" $1 "* ]]; }
# The longest first.
parts=()
if wants long; then parts+=(long-{1,2,3} long-rules); fi
if wants cluster; then parts+=("$server"cluster-{2,1}); fi
if wants pure; then parts+=(pure); fi
if wants database; then parts+=("$server"database); fi
if wants cluster; then parts+=("$server"cluster-3); fi
for name in generated faults upgrade options drivers suite benchmark capture; do ! wants $name || parts+=("$name"); done
if wants 11.8; then parts+=(11.8-cluster-{1,2,3} 11.8-database); fi
if wants release; then parts+=(release-{1,2,3}); fi
# Consoles are tested in a terminal, and systemd says what it thinks of the service.
packages+=(tmux systemd procps curl tzdata)
if wants lint; then packages+=(shellcheck python3-venv); fi
# Before any server runs: these bring MariaDB's service, which is not to be set up beside them.
if wants long || wants release || wants options; then packages+=(mariadb-server); fi
if wants suite || wants drivers; then packages+=(mariadb-test mariadb-test-data); fi
install_packages
need_swift
in_memory
declare -A running=()
passed=() failed=() databases=$(mktemp -d)
trap 'end_children $$; rm -rf "$databases"' EXIT
if wants lint; then lint; passed+=(lint); fi
if [ ${#parts[@]} -gt 0 ] || wants watching || wants migration || wants backup; then build; fi
if wants release; then build_release; fi
if wants 11.8 || [ -n "$server" ]; then scripts/debian13.sh mariadbd --version; fi
# In the time that the others leave; what goes wrong is told when it is its turn.
if wants fuzz; then chrt --idle 0 scripts/fuzz.sh --build >/dev/null 2>&1 & fi
# They wait for timeouts much of the time.
for name in "${parts[@]}"; do
    leave_running 2
    begin "$name"
done
leave_running 0
wait
# These run alone, because they measure times or use all cores.
for name in backup migration deployment watching fuzz; do if wants $name; then begin $name; leave_running 0; fi; done
# The failures are repeated, because the output of other tiers has buried them.
for name in "${failed[@]}"; do grep -s -m 8 -A 3 '^✘' ".build/test-$name.log" | cut -c 1-600 >&2 || true; done
[ ${#failed[@]} -eq 0 ] || fail "failed: ${failed[*]}"
say "== passed: ${passed[*]}"
