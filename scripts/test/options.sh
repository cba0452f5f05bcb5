#!/usr/bin/env bash
# Checks that each common mariadbd option either works on a cluster or is refused by check-config.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

export PYTHONPATH=$root/Tests:$root/Tests/Support
case " $* " in *" --help "* | *" -h "*) exec python3 -B "$root/Tests/EndToEnd/ServerOptions/options.py" --help ;; esac
packages+=(python3)
install_packages >&2
if [ -n "${DDBNODE:-}" ]; then binary=$DDBNODE; else build_release >&2; fi
DDBNODE=$binary exec python3 -B "$root/Tests/EndToEnd/ServerOptions/options.py" "$@"
