#!/usr/bin/env bash
# Tests the upgrade from MariaDB 10.11 to 11.8, on nodes that change their server.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/series.sh [part ...]

  defaults   a node's variables before and after an upgrade
  files      the upgrade of one node's files, also after a kill; newer files; a newer node that joins
  check      the programs that ddbnode upgrade names, for every word of the newer server, against those that really break
  cycle      ddbnode upgrade, a revert, kills of the master and restores, under writers behind a gateway
  schemas    generated schemas and workloads between the series, in both directions; \$SEED selects others

The installed server must be 10.11. It needs root for the Debian 13 root, and the exit code is 77 without that.
TEXT
}

for word in "$@"; do
    case $word in
        -h | --help) usage; exit 0 ;;
        defaults | files | check | cycle | schemas) ;;
        *) usage >&2; exit 2 ;;
    esac
done
packages+=(python3)
need_binary >&2
if [ "$(id -u)" -ne 0 ] || [[ $(PATH=$PATH:/usr/sbin mariadbd --version) != *" 10.11."* ]]; then say "this tier needs root and MariaDB 10.11"; exit 77; fi
"$root/scripts/test/debian13.sh" true
export PYTHONPATH=$root/Tests:$root/Tests/Support:$root/Tests/EndToEnd
exec python3 -B -m Series "$@"
