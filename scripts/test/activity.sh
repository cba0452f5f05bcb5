#!/usr/bin/env bash
# Tests ddbnode top, and DDL that waits for its lock.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/activity.sh [part ...]

  top     five incidents, while they last and after a failover and a restart
  alter   the pauses that a blocked ALTER causes, and the queue at the end of a long one
TEXT
}

for word in "$@"; do
    case $word in
        -h | --help) usage; exit 0 ;;
        top | alter) ;;
        *) usage >&2; exit 2 ;;
    esac
done
packages+=(python3)
need_binary >&2
export PYTHONPATH=$root/Tests:$root/Tests/Support:$root/Tests/EndToEnd
exec python3 -B -m Activity "$@"
