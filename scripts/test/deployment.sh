#!/usr/bin/env bash
# Tests the ways to deploy ddbnode besides the package: the container's entry point, the Helm chart and the Spider example.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/deployment.sh [part ...]

  container            the image's root and entry point, as process 1 in network namespaces
  chart                the Helm chart against a kube-apiserver, and the Compose file; needs micromamba
  spider               account transfers across two clusters while one master is killed

Without a part, it runs all. The first needs root, and creates a Debian root in ~/.cache/ddbnode with debootstrap. A part that cannot run here is
reported as skipped, and the exit code is then 77.

  \$DDBNODE         a binary to test instead of building one; it must link the Swift runtime statically
  \$DEBIAN_MIRROR   the Debian mirror (default: debootstrap's)
TEXT
}

all=(container chart spider)
for part in "$@"; do
    case $part in -h | --help) usage; exit 0 ;; esac
    [[ " ${all[*]} " == *" $part "* ]] || { printf 'deployment.sh: there is no part %s\n\n' "$part" >&2; usage >&2; exit 2; }
done
[ $# -gt 0 ] || set -- "${all[@]}"

if [ "$*" != chart ]; then need_binary; fi
if [[ $* == *container* ]]; then
    PACKAGE=$("$root/scripts/package.sh" | tail -n 1)
    export PACKAGE
fi

run_parts Deployment "$@"
