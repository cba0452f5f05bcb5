#!/usr/bin/env bash
# Tests the alarms of a cluster on loopback, with local receivers for the manual's recipes.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() { echo "usage: scripts/test/alarms.sh   The scenario alarms of rig.sh has further faults."; }

case ${1:-} in
    -h | --help) usage; exit 0 ;;
    ?*) usage >&2; exit 2 ;;
esac
packages+=(python3 curl)
need_binary >&2
export PYTHONPATH=$root/Tests/Support no_proxy=127.0.0.1
exec python3 -B "$root/Tests/EndToEnd/Alarms/alarms.py"
