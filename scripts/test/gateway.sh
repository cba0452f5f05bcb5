#!/usr/bin/env bash
# Tests a cluster from init and its gateway, on machines in network namespaces.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/gateway.sh [part ...]

  applications   WordPress and MediaWiki use localhost through a gateway, while each of three machines is powered off as the master
  keepalived     the manual's example moves a virtual IP away from a machine that is off, or whose node is down
  percona        the manual's commands for pt-online-schema-change, through a gateway and with TLS
  firewall       join and doctor find a node port that is closed in one direction
  distance       a slave without a vote, 40 ms away, delays no commit and causes no election for \$MINUTES (default: 1)

Without a part, it runs all. They need root, and the exit code is 77 without it. \$DDBNODE names a binary to test instead of building one.
TEXT
}

all=(applications keepalived percona firewall distance)
for part in "$@"; do
    case $part in -h | --help) usage; exit 0 ;; esac
    [[ " ${all[*]} " == *" $part "* ]] || { printf 'gateway.sh: there is no part %s\n\n' "$part" >&2; usage >&2; exit 2; }
done
[ $# -gt 0 ] || set -- "${all[@]}"
packages+=(python3 iproute2 curl)
if [[ $* == *applications* ]]; then packages+=(php-cli php-mysql php-xml php-mbstring php-intl php-gd php-getid3); fi
if [[ $* == *keepalived* ]]; then packages+=(keepalived); fi
if [[ $* == *percona* ]]; then packages+=(percona-toolkit); fi
need_binary

unpacked=$root/.build/compatibility/packages
if [[ $* == *applications* ]]; then
    [ -e "$unpacked/usr/share/wordpress" ] || unpack_packages "$unpacked" wordpress wordpress-theme-twentytwentythree
    [ -e "$unpacked/usr/share/mediawiki" ] || unpack_packages "$unpacked" mediawiki mediawiki-classes
fi
for part in "$@"; do
    say "== $part"
    PYTHONPATH=$root/Tests/Support python3 -B "$root/Tests/EndToEnd/Gateway/$part.py" "$DDBNODE" "$unpacked"
    say "== $part has passed"
done
