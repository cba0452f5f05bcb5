#!/usr/bin/env bash
# Runs MariaDB's own test files on the master of a cluster and on a plain server, and compares the answers, and then the slaves with the master.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/suite.sh [--only PATTERN]... [--files N] [--after FILE] [--short] [--keep DIR]

  --only PATTERN  runs the files whose path or bare name matches this regular expression, such as main/alter_table; it may be repeated
  --files N       runs at most so many files, spread over the selection; there are about 2,900, and main alone takes three quarters of an hour
  --after FILE    resumes an interrupted run behind this file, such as main/alter_table.test
  --short         runs a fixed selection, in a minute or two
  --keep DIR      leaves data and logs in this empty directory; otherwise they are in \${TMPDIR:-/tmp}, and stay only if something is found

Tests/Compatibility/README.md describes what is compared, and Tests/Compatibility/Drivers/known-differences.txt lists the intended differences.
\$DDBNODE names a binary to test instead of building one.

exit codes: 0 no difference without a reason; 1 there is one, or a slave stopped or differs; 2 wrong command line
TEXT
}

wrong() { printf '%s\n\n' "suite.sh: $*" >&2; usage >&2; exit 2; }

arguments=() keep=
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) usage; exit 0 ;;
        --short) arguments+=("$1"); shift ;;
        --only | --after) [ -n "${2:-}" ] || wrong "$1 needs a value"; arguments+=("$1=$2"); shift 2 ;;
        --files) [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || wrong "--files needs a positive number"; arguments+=("$1=$2"); shift 2 ;;
        --keep) [ -n "${2:-}" ] || wrong "--keep needs a directory"; keep=$2; arguments+=("$1"); shift 2 ;;
        *) wrong "what is $1?" ;;
    esac
done
packages+=(python3 mariadb-test mariadb-test-data)
need_binary >&2
if [ -n "$keep" ]; then
    mkdir -p "$keep"
    [ -z "$(ls -A "$keep")" ] || wrong "$keep is not empty"
    home=$(realpath "$keep")
else
    home=$(mktemp -d "${TMPDIR:-/tmp}/suite-XXXXXX")
fi
export PYTHONPATH=$root/Tests:$root/Tests/Support
python3 -B "$root/Tests/Compatibility/Drivers/mysqltest.py" --ddbnode "$DDBNODE" --home "$home" "${arguments[@]}" || fail "data and logs are in $home"
[ -n "$keep" ] || rm -rf "$home"
