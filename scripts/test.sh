#!/usr/bin/env bash
# Installs what is missing, lints, builds and runs the tests: the default tiers, or those named.
set -euo pipefail
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/results.sh"

default_parts='backup:manual backup:stores-access migration:manual migration:adopt migration:accounts migration:export activity:top alarms readers:short packaging guarantees:table'
# The unit and component suites that try thousands of generated inputs, or start many servers.
exhaustive='Simulation|BrokenRule|Fuzz|HostilePackets|Packet|StandingDecision|WholeGroups|Archive|JournalDamage'
exhaustive+='|Snapshot|PrivateServer|ServerProblem|LocalBinlogServer|BinlogReader'
rig_parts=({suites,clients,applications,operations}{,-11.8} lifetime sharing)

usage() {
    cat <<TEXT
usage: scripts/test.sh [--all] [--resume] [--no-skips] [--server 11.8] [tier ...]
       scripts/test.sh --only PATTERN

The default tiers run every feature end to end at least once:
  lint        swift format, shellcheck, ruff and mypy
  unit        Tests/Unit: state machines, parsers and golden files, without servers; unit:MODULE builds and runs only that module's tests,
              without its exhaustive ones
  component   Tests/Component: single modules on real sockets, disks and mariadbd processes; component:MODULE does the same
  smoke       one test of Tests/Cluster for each feature, on whole clusters of real processes
  $default_parts

--all adds these, of which .ci/run names a fixed selection:
  exhaustive  the simulator's seeds, the unit and component suites with thousands of inputs or many servers, and the tests of test tools
  cluster     the other tests of the suites that extend ClusterTier
  long        the suites that extend LongTier: rare faults and limits; long:SUITE runs one
  faults      Tests/Faults, short: a cluster under faults, and a check of all that clients were told
  applications
              Tests/Applications: application-like clients on two gateways through each of their faults; needs root
  generated   Tests/Generated, with fixed seeds: generated schemas and workloads, judged against stock servers; generated:ORACLE runs one oracle
  backup      backups to a directory and to MinIO, under faults, and restores; backup:PART runs one part
  migration   imports from MariaDB, Galera and MySQL, also under kills, and adoptions; migration:PART runs one part
  upgrade     the data directories of released commits, and a rolling upgrade under writes; upgrade:latest takes only the latest release
  readers     a stock replica and a library read the binlog at a gateway through 30 changes of master; readers:short makes five
  activity    ddbnode top through five incidents and with the statements of ORMs, and an ALTER behind open transactions; activity:PART runs one part
  series      upgrades from MariaDB 10.11 to 11.8; series:PART runs one part; needs root
  rig         the package under systemd, with DNS names and a gateway, on MariaDB 10.11 and 11.8; rig:short is its short form,
              rig:package two of its scenarios without the optimizer, and rig:PART one of these; needs root:
              $(echo "${rig_parts[*]}" | fold -sw 130 | sed '2,$s/^/              /')
  suite       some of MariaDB's own test files on a cluster and on a plain server, which must answer alike and leave the slaves equal
  drivers     some tests of Python's frameworks and of MariaDB's client library, through nodes and at a plain server
  capture     a check that nothing can be read in the traffic of a busy cluster; needs root
  benchmark   a benchmark that is too short for figures, in which no answer may be missing or wrong
  options     a check that each common mariadbd option works on a cluster or is refused
  11.8        the component tier and all cluster tests on MariaDB 11.8, in a Debian 13 root; 11.8:smoke takes only the smoke tests; needs root
  release     all cluster tests on the release binary
  deployment  the container's entry point, the Helm chart and the Spider example; needs root
  watching    Prometheus, a browser and HAProxy through a slave's lag and a failover
  guarantees  each guarantee's test must fail on a build without its mechanism; guarantees:table only checks the manual's table of them
  fuzz        a minute for each parser of what comes from outside

  --only PATTERN  builds and runs only the Swift tests whose module, suite or name matches, such as WitnessTests or 'retention keeps'
  --resume        leaves out the parts that have passed since the last change of Sources, Package.swift or the package's files
  --no-skips      fails if this machine cannot run a tier, instead of reporting it as skipped
  --server 11.8   runs the component tier and all cluster tests, or the one of component and cluster that is named, on MariaDB 11.8

--all takes many hours, and ends with a table of what has passed on which commit. After an interruption or a failure, --all --resume continues it.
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
    shellcheck --external-sources "${shell[@]}" Tests/Support/debian13/*
    $tools/bin/ruff check --quiet --no-cache --line-length 150 --select E,F,W,I,B,UP "${python[@]}"
    # The tests of monitoring have no annotations.
    mapfile -t python < <(printf '%s\n' "${python[@]}" | grep -v EndToEnd/Monitoring)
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

# usage: build PRODUCT   A warning fails the tests, but not a user's build, which may have a later compiler.
build() {
    build_debug "$1"
    ! grep -E -A 6 '^(/|macro expansion).*: warning: ' .build/build.log >&2 || fail "the compiler has warned"
}

# usage: test_targets DIRECTORY   Prints the names of the test targets below Tests/DIRECTORY, without those in its folder Tools.
test_targets() { find "Tests/$1" -path "Tests/$1/Tools" -prune -o -type d -name '*Tests' -printf '%f\n'; }

# Prints the test targets whose name or source matches the pattern. If there are none, the pattern may still match the ID of any test.
matching_targets() {
    local directory
    # A pattern such as Suite/test matches no line of source.
    [[ $pattern != */* ]] || return 0
    for directory in $(find Tests/Unit Tests/Component -type d -name '*Tests') Tests/Cluster; do
        local name=${directory##*/}
        name=${name%Tests}Tests
        if [[ $name =~ $pattern ]] || grep -rhE --include='*.swift' '(struct|enum|class) \w+(Tests|Tier)|func `' "$directory" | grep -E -- "$pattern" >/dev/null; then
            echo "$name"
        fi
    done
}

# The compiler gives way to the servers of the tests that already run.
build_tests() {
    say "== build-tests"
    renice -n 19 -p $BASHPID >/dev/null
    DDBNODE_TESTS=$(xargs <<<"$selection") build ddbnodePackageTests
    test_program -- --list-tests >"$scratch/tests"
}

# Runs the test program. Its first arguments are a command that starts it, up to --.
test_program() {
    local runner=()
    while [ "$1" != -- ]; do runner+=("$1"); shift; done
    shift
    NO_COLOR=1 "${runner[@]}" "$root"/.build/debug/*PackageTests.xctest --testing-library swift-testing --no-parallel "$@"
}

# usage: run NAME FILTER SKIPPED [RUNNER...]   Runs the tests that match FILTER and not SKIPPED, one after another, and appends to the log of NAME.
run() {
    local log=.build/test-$1.log filter=$2 skipped=${3:-^$}
    shift 3
    test_program "$@" -- --filter "$filter" --skip "$skipped" 2>&1 | tee -a "$log" | grep --line-buffered -E '^(✔ Suite \w+Tests|✔ Test run|✘|➜)|error:'
}

# usage: targets NAME FILTER SKIPPED [RUNNER...]
targets() {
    say "== $1"
    share_databases "$1"
    run "$@" || fail "tier $1 failed; all it printed is in .build/test-$1.log"
}

# Lets nodes copy their first database files, which are made once for each server version.
share_databases() {
    export DDBNODE_DATABASES=$scratch/databases-$1 PATH=$root/Tests/Support/bin:$PATH
    mkdir -p "$DDBNODE_DATABASES"
}

smoke_filters() { sed -nE 's/^(\w+) \| (.*) \| .*/^ClusterTests.ClusterTier\/\1\/.\2/p' scripts/test/smoke.txt; }

# usage: suite_filters PATTERN SKIPPED   Prints a filter for each cluster suite that matches, and has a test that is not skipped.
suite_filters() { grep -E "^ClusterTests.$1" "$scratch/tests" | grep -vE "${2:-^$}" | cut -d/ -f1,2 | sort -u | sed 's/.*/^&\//'; }

# usage: share_of NAME-NUMBER   Keeps the filters of that worker. Number 0 runs alone, and takes the suite that needs all cores.
share_of() { if [[ $1 == *-0 ]]; then grep -F /ManyReplaysTests/; else grep -vF /ManyReplaysTests/; fi; }

# usage: worker NAME-NUMBER FILTERS SKIPPED [RUNNER...]   Runs a test program for each line of FILTERS that no other worker of NAME has taken.
worker() {
    say "== $1"
    local name=$1 filters=$2 filter status=0 suite result start
    shift 2
    share_databases "${name%-*}"
    while read -r filter <&3; do
        mkdir "$scratch/taken-${name%-*}-$(md5sum <<<"$filter")" 2>/dev/null || continue
        grep -qE -- "${filter:-^$}" "$scratch/tests" || fail "no test of tier ${name%-*} matches $filter"
        suite=${filter#*/} result=0 start=$SECONDS
        suite=${name%-*}:${suite%/}
        if [ -n "$resumes" ] && has_passed "$suite"; then continue; fi
        run "$name" "$filter" "$@" | { grep -v '^✔ Test run' || true; } || { result=1; status=1; }
        record_result "$suite" $result $((SECONDS - start))
    done 3<<<"$filters"
    [ $status -eq 0 ] || fail "tier $name failed; all it printed is in .build/test-$name.log"
}

only() {
    share_databases only
    grep -qE -- "$pattern" "$scratch/tests" || fail "no test matches $pattern"
    run only "$pattern" '' || fail "a test failed; all it printed is in .build/test-only.log"
}

# usage: report TIER[:PART] LINES   Runs a script that prints a report, and shows its last lines.
report() {
    say "== $1"
    local words status=0
    IFS=: read -r -a words <<<"$1"
    DDBNODE=$root/.build/debug/ddbnode "scripts/test/${1%:*}.sh" "${words[@]:1}" >".build/test-$1.log" 2>&1 || status=$?
    [ $status -eq 0 ] || [ $status -eq 77 ] || fail "tier $1 failed; its report is in .build/test-$1.log"
    tail -n "$2" ".build/test-$1.log"
    return $status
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

applications() {
    say "== applications"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/applications.sh --seed 1
}

suite() {
    say "== suite"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/suite.sh --short >.build/test-suite.log 2>&1 ||
        fail "the master differs from a plain server, or a slave from the master; what was found is in .build/test-suite.log"
    tail -n 12 .build/test-suite.log
}

# Those that need no other language's tools.
drivers() {
    say "== drivers"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/compatibility.sh --short sqlalchemy django client oracle >.build/test-drivers.log ||
        fail "drivers find nodes and a plain server different; what was found is in .build/test-drivers.log"
    tail -n 6 .build/test-drivers.log
}

capture() {
    say "== capture"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/capture.sh
}

watching() {
    say "== watching"
    DDBNODE=$root/.build/debug/ddbnode scripts/test/monitoring.sh metrics faults haproxy slowness --minutes 0 --fault lag --fault failover --kills 1
}

# usage: long_rig PART   Each part has its own machines. A restore at its end gets the archive that the other scenarios have left.
long_rig() {
    say "== rig:$1"
    local arguments disks=/var/tmp
    case $1 in
        suites*)
            arguments=(--long sandbox logins names mysqltest restore)
            # A test file's time limit depends on its time at the plain server, so both sides need the same kind of disk.
            disks=${TMPDIR:-$disks}
            ;;
        clients*) arguments=(--long drivers replay faults restore) ;;
        applications*) arguments=(--long applications frameworks percona incidents restore) ;;
        operations*) arguments=(--long hangs firewall operations alarms playbook upgrade keepalived distance) ;;
        *) arguments=("$1") ;;
    esac
    if [[ $1 == *-11.8 ]]; then arguments+=(--server 11.8); fi
    RIG_DISKS=$disks scripts/test/rig.sh "${arguments[@]}" 2>&1 | tee ".build/test-rig:$1.log"
}

part() {
    local smoke slow="\\.($exhaustive)Tests/"
    smoke=$(smoke_filters | paste -sd'|')
    case $1 in
        smoke-?) worker "$1" "$(smoke_filters)" '' env -u DDBNODE ;;
        cluster-?) worker "$1" "$(suite_filters ClusterTier/ "$smoke" | share_of "$1")" "$smoke" env -u DDBNODE ;;
        long-?) worker "$1" "$(suite_filters "LongTier/($long_suites)/" '')" '' env -u DDBNODE ;;
        release-?) worker "$1" "$(suite_filters '' '' | share_of "$1")" '' env DDBNODE="$binary" ;;
        11.8-cluster-?) worker "$1" "$(suite_filters '' '' | share_of "$1")" '' scripts/test/debian13.sh env -u DDBNODE ;;
        11.8-smoke-?) worker "$1" "$(smoke_filters)" '' scripts/test/debian13.sh env -u DDBNODE ;;
        11.8-component) targets "$1" "^($(test_targets Component | paste -sd'|'))\\." '' scripts/test/debian13.sh ;;
        unit | component) targets "$1" "^($(test_targets "${1^}" | paste -sd'|'))\\." "$slow" ;;
        unit:* | component:*) targets "$1" "^${1#*:}Tests\\." "$slow" ;;
        exhaustive) targets "$1" "$slow|^($(test_targets Unit/Tools | paste -sd'|'))\\." '' ;;
        upgrade | upgrade:* | series | series:* | activity | activity:*) report "$1" 4 ;;
        backup:* | migration:*) report "$1" 1 ;;
        deployment) say "== deployment"; scripts/test/deployment.sh ;;
        rig:short) say "== $1"; scripts/test/rig.sh ;;
        rig:package) say "== $1"; scripts/test/rig.sh --unoptimized sandbox replay ;;
        rig:*) long_rig "${1#*:}" ;;
        generated:*) report "$1" 6 ;;
        guarantees) share_databases "$1"; report "$1" 20 ;;
        options | alarms | packaging | guarantees:table | readers | readers:short) report "$1" 1 ;;
        fuzz) say "== fuzz"; scripts/test/fuzz.sh --jobs $((3 * $(nproc))) ;;
        build-tests) build_tests ;;
        *) "$1" ;;
    esac
}

# A worker records each of its suites instead.
is_recorded() { [[ ! $1 =~ ^(build-tests|only|(11\.8-)?(smoke|cluster|long|release)-[0-9])$ ]]; }

begin() {
    if [ -n "$resumes" ] && is_recorded "$1" && has_passed "$1"; then
        say "== $1 has passed before"
        return
    fi
    rm -f ".build/test-$1.log"
    began[$1]=$SECONDS
    part "$1" &
    running[$!]=$1
}

# Waits until no more than so many parts run.
leave_running() {
    local pid status
    while [ ${#running[@]} -gt "$1" ]; do
        sleep 0.2
        for pid in "${!running[@]}"; do
            ! kill -0 "$pid" 2>/dev/null || continue
            status=0
            wait "$pid" || status=$?
            if is_recorded "${running[$pid]}"; then record_result "${running[$pid]}" $status $((SECONDS - began[${running[$pid]}])); fi
            case $status in
                0) passed+=("${running[$pid]}"); say "== ${running[$pid]} has passed, $SECONDS s from the start" ;;
                77) if [ -n "$may_skip" ]; then skipped+=("${running[$pid]}"); else failed+=("${running[$pid]}"); fi ;;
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
default="lint unit component smoke $default_parts"
all='lint unit component smoke exhaustive cluster long faults applications generated backup migration upgrade series activity alarms readers rig suite drivers capture benchmark options 11.8 release'
all+=' deployment watching fuzz packaging guarantees'
misused() { printf 'test.sh: %s\n\n' "$1" >&2; usage >&2; exit 2; }
tiers= server= pattern= long_suites= may_skip=yes resumes= shows_results=
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --all) tiers+=" $all" shows_results=yes ;;
        --resume) resumes=yes ;;
        --server) [ "${2:-}" = 11.8 ] || misused "--server takes 11.8; without it, the tests use the installed server"; server=11.8-; shift ;;
        --no-skips) may_skip= ;;
        --only) [ -n "${2:-}" ] && [ -z "$pattern" ] || misused "--only takes one pattern; join several with |"; tiers+=" only" pattern=$2; shift ;;
        unit:?* | component:?*)
            tier=${1%:*} module=${1#*:}
            test_targets "${tier^}" | grep -xF "${module%Tests}Tests" >/dev/null || misused "Tests/${tier^} has no tests of a module $module"
            tiers+=" $tier:${module%Tests}" ;;
        long:?*)
            find Tests/Cluster -name '*.swift' -exec sed -sn '/^extension LongTier {/,/^}/p' {} + | grep -F "struct ${1#*:} " >/dev/null ||
                misused "no suite ${1#*:} extends LongTier"
            tiers+=" long:" long_suites+=${long_suites:+|}${1#*:} ;;
        backup:?* | migration:?* | generated:?* | series:?* | activity:?* | upgrade:latest | readers:short | 11.8:smoke | guarantees:table) tiers+=" $1" ;;
        rig:?*) [[ " short package ${rig_parts[*]} " == *" ${1#*:} "* ]] || misused "the rig has no part ${1#*:}"; tiers+=" $1" ;;
        *) [[ " $all " == *" $1 "* ]] || misused "there is no tier $1"; tiers+=" $1" ;;
    esac
    shift
done
if [ -n "$server" ]; then
    for tier in ${tiers:=component cluster}; do [[ $tier == component || $tier == cluster ]] || misused "--server applies to component and cluster"; done
fi
tiers=${tiers:-$default}
wants() { [[ " $tiers " == *" $1 "* ]]; }
if wants long; then long_suites='\w+'; fi
# The scripts need only the program, so the first of them run while the tests are compiled. The workers fill whatever time the others leave.
scripted=() compiled=() alone=() selection=
for name in $tiers; do
    case $name in
        lint | smoke | cluster | long | long: | 11.8 | 11.8:smoke | release) ;;
        # The long tiers run in parts, so that an interruption costs little.
        rig) alone+=("${rig_parts[@]/#/rig:}") ;;
        backup | migration | generated)
            parts=$("scripts/test/$name.sh" --list) || fail "the parts of tier $name cannot be listed"
            for word in $parts; do
                if [ "$name" = generated ] && [ "$word" != housekeeping ]; then scripted+=("$name:$word"); else alone+=("$name:$word"); fi
            done ;;
        unit | component | exhaustive | unit:* | component:* | only) compiled+=("$server$name") ;;
        # Its hundreds of replays must end within the grace period.
        generated:housekeeping) alone+=("$name") ;;
        # These measure times or use all cores.
        backup:faults* | backup:speed | backup:stores-outage | backup:stores-idle | backup:stores-day | migration:faults | activity | activity:alter | deployment | rig* | applications | watching | fuzz | guarantees) alone+=("$name") ;;
        *) scripted+=("$name") ;;
    esac
    case $name in
        unit | component) selection+=" $(test_targets "${name^}")" ;;
        unit:* | component:*) selection+=" ${name#*:}Tests" ;;
        smoke | cluster | long | long: | 11.8:smoke | release | guarantees) selection+=" ClusterTests" ;;
        only) selection+=" $(matching_targets | grep . || echo all)" ;;
        exhaustive | 11.8) selection+=" all" ;;
    esac
done
if wants smoke; then compiled=(smoke-1 "${compiled[@]}" smoke-{2,3}); fi
if wants cluster; then compiled+=("$server"cluster-{1,2,3}); fi
if [ -n "$long_suites" ]; then compiled+=(long-{1,2,3}); fi
if wants 11.8; then compiled+=(11.8-component 11.8-cluster-{1,2,3}); fi
if wants 11.8:smoke; then compiled+=(11.8-smoke-{1,2,3}); fi
if wants release; then compiled+=(release-{1,2,3}); fi
for name in "${compiled[@]}"; do
    if [[ $name =~ (cluster|release)-1$ ]]; then alone=("${name%1}0" "${alone[@]}"); fi
done
# Consoles are tested in a terminal, and systemd says what it thinks of the service.
packages+=(python3 tmux systemd procps curl tzdata)
if wants lint; then packages+=(shellcheck python3-venv); fi
# Before any server runs: these bring MariaDB's service, which is not to be set up beside them.
if [[ $selection =~ ClusterTests|\ all ]] || wants options; then packages+=(mariadb-server); fi
if wants suite || wants drivers; then packages+=(mariadb-test mariadb-test-data); fi
install_packages
need_swift
in_memory
open_results
declare -A running=() began=()
passed=() failed=() skipped=() scratch=$(mktemp -d)
trap 'end_children $$; rm -rf "$scratch"' EXIT
# The linter runs while the build fetches and plans.
if wants lint; then mkdir -p .build; begin lint; fi
if [ ${#scripted[@]} -gt 0 ] || [[ ${alone[*]} =~ applications|generated|watching|activity|migration|backup || $selection =~ ClusterTests|\ all ]]; then say "== build"; build ddbnode; fi
if wants faults; then build campaign; fi
if wants benchmark; then build loadgen; fi
if wants release; then build_release; fi
if wants 11.8 || wants 11.8:smoke || [ -n "$server" ]; then scripts/test/debian13.sh mariadbd --version; fi
# In the time that the others leave; what goes wrong is told when it is its turn.
if wants fuzz; then chrt --idle 0 scripts/test/fuzz.sh --build >/dev/null 2>&1 & fi
if [ -n "$selection" ]; then
    [[ " $selection " != *" all "* ]] || selection=
    begin build-tests
fi
# Three parts run at a time, because they wait for timeouts much of the time.
for name in "${scripted[@]}"; do
    leave_running 2
    begin "$name"
done
while [[ " ${running[*]} " == *" build-tests "* ]]; do leave_running $((${#running[@]} - 1)); done
[[ " ${failed[*]} " != *" build-tests "* ]] || fail "the tests were not built"
for name in "${compiled[@]}"; do
    leave_running 2
    begin "$name"
done
leave_running 0
wait
for name in "${alone[@]}"; do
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
if [ -n "$shows_results" ]; then show_results; fi
[ ${#failed[@]} -eq 0 ] || fail "failed: ${failed[*]}"
[ -n "$shows_results" ] || say "== passed: ${passed[*]:-nothing}"
[ ${#skipped[@]} -eq 0 ] || say "== skipped, because this machine cannot run them: ${skipped[*]}"
