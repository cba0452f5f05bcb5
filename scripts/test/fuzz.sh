#!/usr/bin/env bash
# Gives the parsers of everything that comes from outside inputs that reach further and further into them; fails when one crashes or hangs.
set -euo pipefail
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/fuzz.sh [target ...] [--seconds N] [--runs N] [--jobs N] [--keep] [--build]

  target       requests, sql, packets, http, console (clients), replies, binlog (the database), frames, peers, forwarded, tls (nodes),
               config, state (files); without one: all of them
  --seconds N  how long for each (60)
  --runs N     how many inputs for each, instead
  --jobs N     how many at a time (one for each core)
  --build      only builds them
  --keep       keeps in Tests/Fuzz/Corpus what reaches furthest, for those who come next

An input that crashes one is left in .build/fuzz/crashes; to see it again: .build/fuzz/fuzz <target> <that file>

exit codes: 0 all went well; 1 a parser crashed or hung; 2 wrong command line
TEXT
}

limit=(-max_total_time=60) jobs=$(nproc) keep='' builds_only='' chosen=()
while [ $# -gt 0 ]; do
    case $1 in
        --help | -h) usage; exit 0 ;;
        --seconds | --runs)
            [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || { usage >&2; exit 2; }
            [ "$1" = --runs ] && limit=("-runs=$2") || limit=("-max_total_time=$2")
            shift ;;
        --jobs) [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || { usage >&2; exit 2; }; jobs=$2; shift ;;
        --build) builds_only=yes ;;
        --keep) keep=yes ;;
        -*) usage >&2; exit 2 ;;
        *) chosen+=("$1") ;;
    esac
    shift
done

packages+=(perl)
install_packages
need_swift
cd "$root"
say "building the parsers for it"
export DDBNODE_FUZZ=1
build=(swift build -c release -debug-info-format none --scratch-path .build/fuzz --product fuzz -Xswiftc -sanitize=fuzzer -Xswiftc -use-ld=lld)
"${build[@]}" 2>&1 | tail -n 20 || fail "the build failed"
fuzz=$("${build[@]}" --show-bin-path)/fuzz
ln -sf "$fuzz" .build/fuzz/fuzz
[ -z "$builds_only" ] || exit 0
readarray -t all < <("$fuzz")
[ ${#chosen[@]} -gt 0 ] || chosen=("${all[@]}")
for target in "${chosen[@]}"; do
    [[ " ${all[*]} " == *" $target "* ]] || { echo "there is no parser called $target; there are: ${all[*]}" >&2; exit 2; }
done
mkdir -p .build/fuzz/crashes
# Swift's own handler would end the process before libFuzzer has kept the input.
export SWIFT_BACKTRACE=enable=no

test_parser() {
    local target=$1 kept=Tests/Fuzz/Corpus/$1.base64 found=.build/fuzz/corpus/$1 log=.build/fuzz/$1.log
    mkdir -p "$found"
    [ -f "$kept" ] || { echo "$target: there is no corpus $kept" >&2; return 1; }
    # An input a line.
    perl -MMIME::Base64 -ne 'BEGIN { $to = shift } open my $file, ">", "$to/kept-$." or die; print $file decode_base64($_)' "$found" "$kept"
    if ! "$fuzz" "$target" "$found" "${limit[@]}" -timeout=10 -entropic_scale_per_exec_time=1 -rss_limit_mb=2048 -max_len=65536 -print_final_stats=1 \
        -artifact_prefix=".build/fuzz/crashes/$target-" >"$log" 2>&1; then
        tail -n 40 "$log" >&2
        echo "$target: FAILED; all of it is in $log" >&2
        return 1
    fi
    say "$target: $(sed -n 's/^stat::number_of_executed_units: *//p' "$log") inputs"
    [ -z "$keep" ] || keep_corpus "$target"
}

# As few and as short inputs as reach all that the others do.
keep_corpus() {
    local target=$1 least=.build/fuzz/least/$1
    rm -rf "$least"
    mkdir -p "$least"
    # To merge, libFuzzer starts itself again, by what it takes for its name: the target's.
    mkdir -p .build/fuzz/again
    printf '#!/bin/sh\nexec "%s" %s "$@"\n' "$fuzz" "$target" >".build/fuzz/again/$target"
    chmod +x ".build/fuzz/again/$target"
    PATH=$PWD/.build/fuzz/again:$PATH "$fuzz" "$target" -merge=1 "$least" ".build/fuzz/corpus/$target" >>".build/fuzz/$target.log" 2>&1
    # The shortest first, up to 128 KiB of them.
    perl -MMIME::Base64 -0777 -ne 'print length, " ", encode_base64($_, ""), "\n"' "$least"/* | sort -n |
        awk '(bytes += $1) <= 131072 { print $2 }' >"Tests/Fuzz/Corpus/$target.base64"
}

status=0 running=0
for target in "${chosen[@]}"; do
    if [ $running -ge "$jobs" ]; then
        wait -n || status=1
        running=$((running - 1))
    fi
    test_parser "$target" &
    running=$((running + 1))
done
while [ $running -gt 0 ]; do
    wait -n || status=1
    running=$((running - 1))
done
exit $status
