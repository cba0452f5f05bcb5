# shellcheck shell=bash
# Shared by the deployment tests; sourced, not run.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib/common.sh"

cache=${XDG_CACHE_HOME:-$HOME/.cache}/ddbnode
mkdir -p "$cache"
work=$(mktemp -d /var/tmp/ddbnode-deployment.XXXXXX)
network=ddbdeploy$$
cleanups=()

clean_up() {
    local status=$? index pid
    trap - EXIT
    set +e
    if [ $status -ne 0 ] && [ $status -ne 77 ]; then tail -n 15 "$work"/*.log >&2; fi
    for ((index = ${#cleanups[@]} - 1; index >= 0; index--)); do eval "${cleanups[index]}" 2>/dev/null; done
    # A writer that waits for a file in the work directory would otherwise outlive a failed test.
    for pid in $(jobs -pr); do end_process KILL "$pid" 2>/dev/null; done
    rm -rf --one-file-system "$work"
    exit $status
}
trap clean_up EXIT

skip() { say "$*"; exit 77; }

# usage: eventually SECONDS COMMAND...
eventually() {
    local deadline=$((SECONDS + $1))
    shift
    until "$@" >"$work/last-attempt.log" 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "this did not succeed in time: $*"
        sleep 0.5
    done
}

# usage: expect TEXT COMMAND...   The command must succeed and print the text.
expect() {
    local text=$1 output
    shift
    output=$("$@" 2>&1) || fail "this failed: $*"$'\n'"$output"
    [[ $output == *"$text"* ]] || fail "'$text' is missing from the output of: $*"$'\n'"$output"
}

# Sends a signal to a process that this script started in the background, and waits for it.
end_process() { kill "-$1" "$2" && wait "$2"; }

# usage: copy_clean_root SUITE DIRECTORY   The root has systemd, and neither Swift nor MariaDB.
copy_clean_root() {
    [ "$(id -u)" -eq 0 ] || skip "this part needs root"
    packages=(debootstrap python3)
    install_packages
    cp -a "$(PYTHONPATH=$root/Tests/Support python3 -B -m ScriptHarness.roots "$1")" "$2"
    cp /etc/hosts /etc/resolv.conf "$2/etc/"
}

# Connects the namespaces $network-1 to $network-5, with the addresses 10.77.0.1 to 10.77.0.5, by a bridge in a namespace of its own.
create_network() {
    local number
    ip netns add "$network"
    cleanups+=("ip netns delete $network")
    ip -n "$network" link add bridge up type bridge
    for number in 1 2 3 4 5; do
        ip netns add "$network-$number"
        cleanups+=("ip netns delete $network-$number")
        ip -n "$network" link add "port$number" up master bridge type veth peer name eth0 netns "$network-$number"
        ip -n "$network-$number" address add "10.77.0.$number/24" dev eth0
        ip -n "$network-$number" link set eth0 up
        ip -n "$network-$number" link set lo up
    done
}

write_hosts() { printf '127.0.0.1 localhost\n10.77.0.1 db1\n10.77.0.2 db2\n10.77.0.3 db3\n10.77.0.5 db5\n' >"$1/etc/hosts"; }
