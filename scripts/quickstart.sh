#!/usr/bin/env bash
# Installs what is missing, builds, starts three nodes and a gateway on this machine, and shows it at work.
set -euo pipefail
source "$(dirname "$0")/lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/quickstart.sh

Installs what is missing, builds ddbnode, starts three nodes and a gateway on this machine, and shows it at work. It stays: scripts/cluster.sh looks after it.
The build is not optimized, which halves its time. scripts/package.sh and scripts/install.sh make the optimized one.

  \$DDBNODE       a binary to use instead of building one
  \$DDB_PORT      the master's port, 7001 otherwise; the slaves have the next two, drivers those 100 higher, and the gateway the one 99 higher
  \$DDB_CLUSTER   where its data is kept
TEXT
}

case ${1:-} in
    -h | --help) usage; exit 0 ;;
    ?*) printf 'quickstart.sh: what is %s?\n\n' "$1" >&2; usage >&2; exit 2 ;;
esac

install_packages
if [ -z "${DDBNODE:-}" ]; then
    say "building ddbnode without the optimizer; the first time takes a few minutes"
    build_debug ddbnode
    note="This build is not optimized, so do not measure it. scripts/package.sh and scripts/install.sh make the optimized one."
fi
export DDBNODE=${DDBNODE:-$root/.build/debug/ddbnode}
"$root/scripts/cluster.sh" up

# One request over the text protocol, shown with its reply.
show() {
    local name=$1 request=$2 address
    address=$("$root/scripts/cluster.sh" address "$name")
    printf '\n%s> %s\n' "$name" "$request"
    reply=$(printf '%s\n' "$request" | nc -N "${address%:*}" "${address#*:}") || fail "no answer from $name at $address"
    printf '%s\n' "$reply"
}

say
say "--- an example, as anything that opens a TCP connection can do it; its database is made for it, and goes at its end ---"
demo=quickstart_$(date +%Y%m%d_%H%M%S)_$$
show master "CREATE DATABASE $demo"
[[ $reply = OK* ]] || fail "the example needs a database of its own"
show master "CREATE TABLE $demo.users (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(40), joined DATETIME(6))"
show slave1 "INSERT INTO $demo.users (name, joined) VALUES ('Jessy', NOW(6))"
gtid=$(sed -n 's/.* gtid=\([0-9-]*\).*/\1/p' <<<"$reply")
[ -n "$gtid" ] || fail "the insert failed"
for slave in slave1 slave2; do
    show $slave ".wait $gtid 10000"
    show $slave "SELECT * FROM $demo.users"
done
say
say "--- only the master may drop a database, so the next error is intended ---"
show slave1 "DROP DATABASE $demo"
show master "DROP DATABASE $demo"

master=$("$root/scripts/cluster.sh" address master)
# The next step may be a kill of the master, for which both slaves must have their votes.
for _ in {1..100}; do
    if state=$("$DDBNODE" status "$master" 2>&1) && [ "$(grep -c ' streaming ' <<<"$state")" -ge 2 ]; then break; fi
    sleep 0.2
done
first=$("$root/scripts/cluster.sh" address node1 | cut -d : -f 2)
cat <<TEXT

The cluster runs, and its master is $master. Docs/Tutorial.md continues from here. Or try:
  mariadb -h 127.0.0.1 -P $((first + 99))     SQL through the gateway, as with any driver
  http://127.0.0.1:$((first + 200))/           the dashboard, which every node serves
  scripts/cluster.sh kill master   a failover; scripts/cluster.sh up brings that node back
  scripts/cluster.sh down          stops the cluster; scripts/cluster.sh destroy also deletes its data
TEXT
[ -z "${note:-}" ] || printf '\n%s\n' "$note"
