#!/usr/bin/env bash
# Tests a stock replica and python-mysql-replication, which read the binlog through a gateway while the master changes.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() { echo "usage: scripts/test/readers.sh [short]   It makes 20 kills and 10 switchovers, or else 3 and 2."; }

case ${1:-} in
    -h | --help) usage; exit 0 ;;
    short) changes=(3 2) ;;
    '') changes=(20 10) ;;
    *) usage >&2; exit 2 ;;
esac
packages+=(python3 python3-venv)
need_binary >&2
need_python readers 'mysql-replication==1.0.*'
export PYTHONPATH=$root/Tests/Support
exec "$root/.build/readers-python/bin/python" -B "$root/Tests/EndToEnd/Readers/readers.py" "${changes[@]}"
