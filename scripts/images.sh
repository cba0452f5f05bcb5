#!/usr/bin/env bash
# Generates the pictures of the manual.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/images.sh [diagrams] [dashboard]

Writes the pictures in Docs/Images. Without an argument, it writes all of them.

  diagrams    the deployment, a commit, a failover, and the chart of the throughput table in Docs/Performance.md
  dashboard   a screenshot of a loaded cluster after a failover; it takes about 17 minutes, and builds the release binary unless \$DDBNODE names one
TEXT
}

for word in "$@"; do
    case $word in
        -h | --help) usage; exit 0 ;;
        diagrams | dashboard) ;;
        *) printf 'images.sh: unknown argument %s\n\n' "$word" >&2; usage >&2; exit 2 ;;
    esac
done
[ $# -gt 0 ] || set -- diagrams dashboard
packages+=(python3)
install_packages
for word in "$@"; do
    case $word in
        diagrams) python3 -B "$root/scripts/lib/diagrams.py" "$root/Docs/Performance.md" "$root/Docs/Images" ;;
        dashboard) "$root/scripts/test/monitoring.sh" screenshot --pictures "$root/Docs/Images" ;;
    esac
done
