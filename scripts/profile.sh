#!/usr/bin/env bash
# Records the profile by which release builds are optimized.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/profile.sh

Builds ddbnode with counters in .build-profile, loads clusters and a gateway with some of the benchmarks, and writes scripts/release.profdata.
Run it before a release, and after a change to the path of statements or of replication. It needs Swift 6.3 or later, and about a quarter of an hour.
TEXT
}

case ${1:-} in
    -h | --help) usage; exit 0 ;;
    ?*) printf 'profile.sh: unknown argument %s\n\n' "$1" >&2; usage >&2; exit 2 ;;
esac

install_packages
need_swift
# Another version of LLVM cannot read the counters.
tools=$(dirname "$(realpath "$(command -v swift)")")
[ -x "$tools/llvm-profdata" ] || fail "$tools/llvm-profdata is missing; put the directory of a complete Swift toolchain first in PATH"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$root"

say "building ddbnode with counters"
DDBNODE_RECORD_PROFILE=1 swift build -c release --static-swift-stdlib --product ddbnode --scratch-path .build-profile \
    -Xswiftc -Xclang-linker -Xswiftc -fprofile-generate >"$work/build.log" 2>&1 || { tail -n 20 "$work/build.log" >&2; fail "the build failed"; }
build_debug loadgen

say "recording"
workloads=()
for name in requests relays-insert-16 relays-write-only-16 gateway-insert-16 gateway-read-write-16 point-select-16 pipelined-16 mysql-read-write mysql-result; do
    workloads+=(--only "$name")
done
# Each process has a file of its own. Merging into one file multiplies the counts of the functions that several modules share.
LLVM_PROFILE_FILE=$work/%p.profraw DDBNODE=$root/.build-profile/release/ddbnode LOADGEN=$root/.build/debug/loadgen \
    scripts/benchmark.sh --pairs 1 --seconds 1 "${workloads[@]}" --output "$work/results" >/dev/null
compgen -G "$work/*.profraw" >/dev/null || fail "no process has written counters; this needs Swift 6.3 or later"
# A sparse profile omits the functions that have not run. The optimizer would otherwise take them for cold, and favour their size.
# The name of a local function begins with its object file's path and a semicolon, and would match in no other build.
"$tools/llvm-profdata" merge --sparse --no-function=';' --output scripts/release.profdata "$work"/*.profraw
# The compiler does not notice a new profile.
[ ! -d .build/release ] || rm -r "$(realpath .build/release)"
say "wrote scripts/release.profdata"
