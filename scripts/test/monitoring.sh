#!/usr/bin/env bash
# Tries what operators see with the tools that they use: Prometheus, a browser, HAProxy. --help tells more.
set -euo pipefail
source "$(dirname "$0")/../lib/common.sh"

export PYTHONPATH=$root/Tests:$root/Tests/Support:$root/Tests/EndToEnd
case " $* " in *" --help "* | *" -h "*) exec python3 -B "$root/Tests/EndToEnd/Monitoring/run.py" --help ;; esac
packages+=(python3 iproute2 prometheus chromium fonts-dejavu-core haproxy sysbench)
# Later releases of Debian have it apart.
! apt-cache show promtool 2>/dev/null | grep '^Package:' >/dev/null || packages+=(promtool)
install_packages >&2
if [ -n "${DDBNODE:-}" ]; then binary=$DDBNODE; else build_release >&2; fi
DDBNODE=$binary PATH=$PATH:/usr/sbin exec python3 -B "$root/Tests/EndToEnd/Monitoring/run.py" "$@"
