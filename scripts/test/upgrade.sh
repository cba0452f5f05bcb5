#!/usr/bin/env bash
# Tests this build against the released commits: their data directories, and a rolling upgrade under writes.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

export PYTHONPATH=$root/Tests:$root/Tests/Support
case " $* " in *" --help "* | *" -h "*) exec python3 -B "$root/Tests/EndToEnd/Upgrade/upgrade.py" --help ;; esac
packages+=(python3 git)
install_packages >&2
if [ -n "${DDBNODE:-}" ]; then binary=$DDBNODE; else build_release >&2; fi
DDBNODE=$binary exec python3 -B "$root/Tests/EndToEnd/Upgrade/upgrade.py" "$@"
