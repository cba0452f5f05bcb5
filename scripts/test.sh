#!/usr/bin/env bash
# Installs what is missing, lints, builds and runs the tests: all tiers, or those named.
set -euo pipefail
source "$(dirname "$0")/lib/common.sh"

default_parts='generated:admin backup:manual backup:recovery-s3 backup:stores backup:tables migration:manual migration:compare migration:adopt'

usage() {
    cat <<TEXT
usage: scripts/test.sh [--all] [--server 11.8] [--minutes N] [tier ...]
       scripts/test.sh --only PATTERN

The default tiers run every feature end to end at least once:
  lint        swift format, shellcheck, ruff and mypy
  unit        Tests/Unit: state machines, parsers and golden files, without servers
  component   Tests/Component: single modules on real sockets, disks and mariadbd processes
  cluster     Tests/Cluster: whole clusters of real processes
  faults      Tests/Faults, short: a cluster under faults, and a check of all that clients were told
  $default_parts

--all adds:
  generated   Tests/Generated, with fixed seeds: generated schemas and workloads, judged against stock servers; generated:ORACLE runs one oracle
  long        the suites of Tests/Cluster that extend LongTier: rare faults and limits
  backup      backups to a directory and to MinIO, under faults, and restores; backup:PART runs one part
  migration   imports from MariaDB, Galera and MySQL, also under kills, and adoptions; migration:PART runs one part
  suite       some of MariaDB's own test files on a cluster and on a plain server, which must answer alike
  drivers     some tests of Python's frameworks and of MariaDB's client library, through nodes and at a plain server
  capture     a check that nothing can be read in the traffic of a busy cluster; needs root
  benchmark   a benchmark that is too short for figures, in which no answer may be missing or wrong
  upgrade     the data directories of released commits, and a rolling upgrade under writes
  options     a check that each common mariadbd option works on a cluster or is refused
  11.8        the component, cluster and long tiers on MariaDB 11.8, in a Debian 13 root; needs root
  release     the cluster and long tiers on the release binary
  deployment  the package under systemd, the container's entry point, the Helm chart and the Spider example; needs root
  gateway     WordPress and MediaWiki behind a gateway while machines are powered off, keepalived, a schema change, closed ports and a distant slave; needs root
  watching    Prometheus, a browser and HAProxy through a slave's lag and a failover
  fuzz        a minute for each parser of what comes from outside

  --only PATTERN  runs the Swift tests whose suite or name matches, such as WitnessTests or 'retention keeps'
  --server 11.8   runs the component tier and all cluster tests, or the tier that is named, on MariaDB 11.8
  --minutes N     starts no cluster suite and no part after N minutes, and lists those that it leaves out

The scripts in scripts/test/ run one tier with more options. Each has --help.
TEXT
}

# Shell and Python files that are newer than these checks. scripts/test/lint-exempt.txt lists the older ones.
lint_scripts() {
    local tools=.build/lint-tools shell python
    mapfile -t shell < <(find scripts Tests -name '*.sh' | grep -vxFf scripts/test/lint-exempt.txt)
    mapfile -t python < <(find scripts Tests -name '*.py' | grep -vxFf scripts/test/lint-exempt.txt)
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
    for script in scripts/*.sh scripts/*/*.sh Tests/Benchmarks/Scripts/*.sh Tests/Support/bin/* .ci/run; do bash -n "$script"; done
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

# Runs the test program. Its first arguments are a command that starts it, up to --.
test_program() {
    local runner=()
    while [ "$1" != -- ]; do runner+=("$1"); shift; done
    shift
    NO_COLOR=1 "${runner[@]}" "$root"/.build/debug/*PackageTests.xctest --testing-library swift-testing --no-parallel "$@"
}

# usage: run NAME FILTER [RUNNER...]   Runs the tests that match, one after another, and appends to the log of NAME.
run() {
    local log=.build/test-$1.log filter=$2
    shift 2
    test_program "$@" -- --filter "$filter" 2>&1 | tee -a "$log" | grep --line-buffered -E '^(✔ Suite \w+Tests|✔ Test run|✘|➜)|error:'
}

# usage: targets NAME DIRECTORY [RUNNER...]   Runs the test targets under Tests/DIRECTORY.
targets() {
    say "== $1"
    local names
    names=$(find "Tests/$2" -type d -name '*Tests' -printf '%f\n' | paste -sd'|')
    run "$1" "^($names)\\." "${@:3}" || fail "tier $1 failed; all it printed is in .build/test-$1.log"
}

# The status of a part that has left out some of its tests, and so has neither passed nor failed.
incomplete=78

# Whether there is time to start something. If not, its name is noted.
has_time_for() {
    [ -z "$minutes" ] || [ $SECONDS -lt $((minutes * 60)) ] || { say "$1" >>"$scratch/left-out"; return 1; }
}

# Lets nodes copy their first database files, which are made once for each server version.
share_databases() {
    export DDBNODE_DATABASES=$scratch/databases-$1 PATH=$root/Tests/Support/bin:$PATH
    mkdir -p "$DDBNODE_DATABASES"
}

# usage: suites NAME-NUMBER 'TYPE...' [RUNNER...]   Runs the cluster suites that extend one of the types. All workers of one NAME share them.
suites() {
    say "== $1"
    local name=$1 types=$2 all type suite status=0
    shift 2
    share_databases "${name%-*}"
    all=$(test_program -- --list-tests | cut -d/ -f1,2 | sort -u)
    for type in $types; do
        grep -qF "ClusterTests.$type/" <<<"$all" || fail "no suite extends $type"
        while read -r suite <&3; do
            mkdir "$scratch/taken-${name%-*}-${suite#*/}" 2>/dev/null && has_time_for "${suite#*/}" || continue
            run "$name" "^$suite/" "$@" | { grep -v '^✔ Test run' || true; } || status=1
        done 3< <(grep -F "ClusterTests.$type/" <<<"$all")
    done
    [ $status -eq 0 ] || fail "tier $name failed; all it printed is in .build/test-$name.log"
    [ ! -s "$scratch/left-out" ] || return $incomplete
}

only() {
    share_databases only
    [ "$(test_program -- --list-tests | grep -cE -- "$pattern")" -gt 0 ] || fail "no test matches $pattern"
    run only "$pattern" || fail "a test failed; all it printed is in .build/test-only.log"
}

# usage: report TIER[:PART] LINES   Runs a script that prints a report, and shows its last lines.
report() {
    say "== $1"
    local words
    IFS=: read -r -a words <<<"$1"
    DDBNODE=$root/.build/debug/ddbnode "scripts/test/${1%:*}.sh" "${words[@]:1}" >".build/test-$1.log" || fail "tier $1 failed; its report is in .build/test-$1.log"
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
    DDBNODE=$root/.build/debug/ddbnode CAMPAIGN=$root/.build/debug/campaign scripts/test/faults.sh --short >.build/test-faults.log || {
        grep -E '^(seed|round|BROKEN)' .build/test-faults.log | cut -c 1-600 | head -n 16 >&2 || true
        fail "the fault campaign failed; what it printed is in .build/test-faults.log"
    }
    tail -n 12 .build/test-faults.log
}

suite() {
    say "== suite"
    DDBNODE=$root/.build/debug/ddbnode SUITE=$root/.build/debug/suite scripts/test/suite.sh --short >.build/test-suite.log ||
        fail "nodes and a plain server differ; what was found is in .build/test-suite.log"
    tail -n 12 .build/test-suite.log
}

# Those that need no other language's tools.
drivers() {
    say "== drivers"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/compatibility.sh --short sqlalchemy django client >.build/test-drivers.log ||
        fail "drivers find nodes and a plain server different; what was found is in .build/test-drivers.log"
    tail -n 6 .build/test-drivers.log
}

capture() {
    say "== capture"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/capture.sh
}

watching() {
    say "== watching"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/monitoring.sh metrics faults haproxy --minutes 0 --fault lag --fault failover --kills 1
}

part() {
    case $1 in
        cluster-?) suites "$1" ClusterTier env -u DDBNODE ;;
        long-?) suites "$1" LongTier env -u DDBNODE ;;
        release-?) suites "$1" 'ClusterTier LongTier' env DDBNODE="$binary" ;;
        11.8-cluster-?) suites "$1" 'ClusterTier LongTier' scripts/test/debian13.sh env -u DDBNODE ;;
        11.8-component) targets "$1" Component scripts/test/debian13.sh ;;
        unit) targets unit Unit ;;
        component) targets component Component ;;
        upgrade) report upgrade 4 ;;
        backup | migration | gateway) say "== $1"; DDBNODE=$root/.build/debug/ddbnode "scripts/test/$1.sh" ;;
        backup:* | migration:*) DDBNODE=$root/.build/debug/ddbnode "scripts/test/${1%:*}.sh" "${1#*:}" ;;
        deployment) say "== deployment"; scripts/test/deployment.sh ;;
        generated | generated:*) report "$1" 6 ;;
        options) report options 1 ;;
        fuzz) say "== fuzz"; scripts/test/fuzz.sh --jobs $((3 * $(nproc))) ;;
        *) "$1" ;;
    esac
}

begin() {
    rm -f ".build/test-$1.log"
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
                "$incomplete") ;;
                77) skipped+=("${running[$pid]}") ;;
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
        # A worker is stopped first, or it would start its next suite when the current one ends.
        kill -STOP "$pid" 2>/dev/null || continue
        end_children "$pid"
        { kill "$pid" && kill -CONT "$pid"; } 2>/dev/null || true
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
default='lint unit component cluster faults'
all="$default generated long suite drivers capture benchmark upgrade options 11.8 release backup migration deployment gateway watching fuzz"
misused() { printf 'test.sh: %s\n\n' "$1" >&2; usage >&2; exit 2; }
tiers= server= minutes= pattern=
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --all) tiers+=" $all" ;;
        --server) [ "${2:-}" = 11.8 ] || misused "--server takes 11.8; without it, the tests use the installed server"; server=11.8-; shift ;;
        --minutes) [[ ${2:-} =~ ^(0|[1-9][0-9]*)$ ]] || misused "--minutes takes a number"; minutes=$2; shift ;;
        --only) [ -n "${2:-}" ] || misused "--only takes a pattern"; tiers+=" only" pattern=$2; shift ;;
        backup:?* | migration:?* | generated:?*) tiers+=" $1" ;;
        *) [[ " $all " == *" $1 "* ]] || misused "there is no tier $1"; tiers+=" $1" ;;
    esac
    shift
done
if [ -n "$server" ]; then
    for tier in ${tiers:=component cluster}; do [[ $tier == component || $tier == cluster ]] || misused "--server applies to component and cluster"; done
fi
tiers=${tiers:-$default $default_parts}
wants() { [[ " $tiers " == *" $1 "* ]]; }
# The workers of the cluster suites come last, because they fill whatever time the others leave.
parts=()
for name in $tiers; do [[ $name != generated:* ]] || parts+=("$name"); done
for name in generated faults upgrade options drivers suite benchmark capture unit only; do ! wants $name || parts+=("$name"); done
if wants component; then parts+=("$server"component); fi
if wants cluster; then parts+=("$server"cluster-{1,2,3}); fi
if wants long; then parts+=(long-{1,2,3}); fi
if wants 11.8; then parts+=(11.8-component 11.8-cluster-{1,2,3}); fi
if wants release; then parts+=(release-{1,2,3}); fi
# Consoles are tested in a terminal, and systemd says what it thinks of the service.
packages+=(python3 tmux systemd procps curl tzdata)
if wants lint; then packages+=(shellcheck python3-venv); fi
# Before any server runs: these bring MariaDB's service, which is not to be set up beside them.
if wants cluster || wants long || wants only || wants release || wants options; then packages+=(mariadb-server); fi
if wants suite || wants drivers; then packages+=(mariadb-test mariadb-test-data); fi
install_packages
need_swift
in_memory
declare -A running=()
passed=() failed=() skipped=() scratch=$(mktemp -d)
trap 'end_children $$; rm -rf "$scratch"' EXIT
if wants lint; then lint; passed+=(lint); fi
if [ ${#parts[@]} -gt 0 ] || [[ $tiers =~ watching|migration|backup ]]; then build; fi
if wants release; then build_release; fi
if wants 11.8 || [ -n "$server" ]; then scripts/test/debian13.sh mariadbd --version; fi
# In the time that the others leave; what goes wrong is told when it is its turn.
if wants fuzz; then chrt --idle 0 scripts/test/fuzz.sh --build >/dev/null 2>&1 & fi
# They wait for timeouts much of the time.
for name in "${parts[@]}"; do
    leave_running 2
    if [[ $name != generated:* ]] || has_time_for "$name"; then begin "$name"; fi
done
leave_running 0
wait
# These run alone, because they measure times or use all cores.
for name in $tiers; do
    [[ $name =~ ^(backup|migration|deployment|gateway|watching|fuzz) ]] && has_time_for "$name" || continue
    begin "$name"
    leave_running 0
done
# The failures are repeated, because the output of other tiers has buried them.
for name in "${failed[@]}"; do
    log=.build/test-$name.log
    { grep -s -m 8 -A 3 -E '^(✘|BROKEN|FAILED)' "$log" || tail -n 25 "$log" 2>/dev/null; } | cut -c 1-600 >&2 || true
done
for name in "${failed[@]}"; do
    grep -s -h -m 1 -A 1 -E '^(✘|BROKEN|FAILED)' ".build/test-$name.log" | cut -c 1-300 | sed "s/^/$name: /" >&2 || true
done
[ ${#failed[@]} -eq 0 ] || fail "failed: ${failed[*]}"
say "== passed: ${passed[*]:-nothing}"
[ ${#skipped[@]} -eq 0 ] || say "== skipped, because this machine cannot run them: ${skipped[*]}"
[ ! -s "$scratch/left-out" ] || say "== left out after $minutes minutes: $(paste -sd' ' "$scratch/left-out")"
