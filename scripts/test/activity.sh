#!/usr/bin/env bash
# Tests ddbnode top, and DDL that waits for its lock.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/activity.sh [part ...]

  top     five incidents, while they last and after a failover and a restart
  orm     the lines that the statements of Django and SQLAlchemy get, and a terminal of 80 columns
  alter   the pauses that a blocked ALTER causes, and the queue at the end of a long one
TEXT
}

for word in "$@"; do
    case $word in
        -h | --help) usage; exit 0 ;;
        top | orm | alter) ;;
        *) usage >&2; exit 2 ;;
    esac
done
packages+=(python3 python3-venv)
need_binary >&2
export PYTHONPATH=$root/Tests:$root/Tests/Support:$root/Tests/EndToEnd
need_python activity 'Django==5.2.*' 'SQLAlchemy==2.*' 'PyMySQL==1.1.*'
exec "$root/.build/activity-python/bin/python" -B -m Activity "$@"
