#!/usr/bin/env bash
# Runs application-like clients on two gateways through faults, and judges their history by what one server allows.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

export PYTHONPATH=$root/Tests:$root/Tests/Support
case " $* " in *" --help "* | *" -h "*) exec python3 -B -m Applications --help ;; esac
if [ "$(id -u)" != 0 ] || [ ! -e /dev/loop-control ]; then
    echo "applications.sh: skipped, because it needs root, network namespaces and loop devices" >&2
    exit 77
fi
packages+=(python3 iproute2 e2fsprogs)
need_binary >&2
mkdir -p /run/netns
# All links and mounts end with these namespaces.
exec unshare --net --mount sh -c 'mount -t tmpfs none /run/netns && ip link set lo up && exec "$@"' sh python3 -B -m Applications "$@"
