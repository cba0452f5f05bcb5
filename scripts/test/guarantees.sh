#!/usr/bin/env bash
# Checks that each guarantee of Docs/Concepts.md has a test in CI, and that the test fails without its mechanism.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/guarantees.sh table | [guarantee ...]

Removes each mechanism in the table of Docs/Internals/Testing.md from a copy of the sources, builds that copy, and requires that the test fails.
It needs the cluster tests' build, which scripts/test.sh guarantees makes first.

  table   builds nothing, and only compares that table with Docs/Concepts.md, the sources, the tests and CI's list
TEXT
}

case ${1:-} in
    -h | --help) usage; exit 0 ;;
    table) [ $# -eq 1 ] || { usage >&2; exit 2; } ;;
    *) packages+=(rsync); set -- remove "$@" ;;
esac
packages+=(python3)
install_packages >&2
PYTHONPATH=$root/Tests/Support exec python3 -B "$root/Tests/EndToEnd/Release/guarantees.py" "$@"
