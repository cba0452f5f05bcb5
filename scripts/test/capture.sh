#!/usr/bin/env bash
# Records all traffic of a busy cluster on three hosts, and fails where SQL, a row, a user's name or a secret can be read in it.
set -euo pipefail
source "$(dirname "$0")/../lib/common.sh"
source "$root/Tests/Support/ScriptHarness/harness.sh"

usage() {
    cat <<TEXT
usage: scripts/test/capture.sh

Three nodes run in network namespaces of their own, so this needs root. tcpdump listens on the bridge between them while clients of both
protocols write and read, a slave is rebuilt from a snapshot, the nodes are compared, and the master is killed.
\$DDBNODE names a binary to test instead of building one.

exit codes: 0 nothing can be read; 1 something can, or it could not be run to its end; 2 wrong command line; 77 no namespaces can be made here
TEXT
}
case ${1:-} in '') ;; -h | --help) usage; exit 0 ;; *) usage >&2; exit 2 ;; esac

packages+=(iproute2 tcpdump python3)
install_packages >&2
if [ -n "${DDBNODE:-}" ]; then binary=$DDBNODE; else build_release >&2; fi

bridge=ddbw$$
user=capturedname password=capturedpassword secret=the-secret-of-these-nodes row=capturedrowvalue canary=saidintheclear
work=$(mktemp -d)

end() {
    harness kill tcpdump node1 node2 node3 || true
    harness delete-network $bridge || true
    # The databases end with their nodes, a moment later.
    rm -rf "$work" 2>/dev/null || rm -rf "$work"
}
trap end EXIT

await() {
    local until=$((SECONDS + 120))
    until "$@" >"$work/last" 2>&1; do
        [ $SECONDS -lt $until ] || fail "not within 120 s: $*: $(cat "$work/last")"
        sleep 0.1
    done
}

by_driver() { MYSQL_PWD=$password timeout 60 mariadb --no-defaults --ssl -h "$net.$1" -P 7101 -u $user -N -e "$2"; }
by_text() { timeout 60 "$binary" console "$net.$1:7001" --tls --user $user --password-file "$work/password" -e "$2"; }
is_well() { by_text "$1" .status | grep 'All is well'; }

load() {
    local node client sql
    sql=$(for _ in {1..100}; do echo "INSERT INTO captureddb.t (v) VALUES ('$row'); SELECT v FROM captureddb.t LIMIT 10;"; done)
    for node in "$@"; do
        for client in by_driver by_text; do
            await $client "$node" "$sql"
            grep -q $row "$work/last" || fail "$client got no rows of node $node"
        done
    done
}

umask 077
net=$(harness create-network $bridge) || { say "capture.sh: network namespaces can't be made here; run it as root" >&2; exit 77; }
harness spawn tcpdump tcpdump -i $bridge -Z root -B 131072 -U -w "$work/traffic"
await grep listening "$work/tcpdump.log"
echo $password >"$work/password"
harness cluster $bridge "$binary" '{"cluster": {"secret": "'$secret'"}, "authentication": "accounts", "tls": {"clients": "require"}}'
await timeout 60 "$binary" console "$work/node1" -e "CREATE USER IF NOT EXISTS $user IDENTIFIED BY '$password'; CREATE DATABASE IF NOT EXISTS captureddb"
await timeout 60 mariadb --no-defaults -S "$work/node1/mariadb.sock" -e "GRANT ALL ON *.* TO $user; CREATE TABLE IF NOT EXISTS captureddb.t (id SERIAL, v TEXT)"
load 1 2 3
await by_text 3 .rebuild
await grep 'the snapshot is in use' "$work/node3/audit.log"
for node in 3 2 1; do await is_well $node; done
await by_text 2 .verify
harness kill node1
load 2 3

# What does cross in the clear, from node to node, is found: so the search below can fail.
ip netns exec "$bridge-2" nc -N -w 10 "$net.3" 7001 <<<$canary >/dev/null
await grep -a $canary "$work/traffic"
harness stop tcpdump
grep -q '^0 packets dropped' "$work/tcpdump.log" || fail "tcpdump missed packets: $(cat "$work/tcpdump.log")"
for word in $user $password $secret $row captureddb 'INSERT INTO' 'SELECT ' 'CREATE ' ibdata1; do
    ! grep -aqF "$word" "$work/traffic" || fail "\"$word\" crossed the network in the clear"
done
say "$(grep captured "$work/tcpdump.log"), $(($(stat -c %s "$work/traffic") / 1024)) KiB: no SQL, row, user name, password or secret in them"
