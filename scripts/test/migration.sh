#!/usr/bin/env bash
# Tests ddbnode import and ddbnode adopt on real servers.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/migration.sh [part ...]

  manual       every command of Docs/Migration.md, under a writer
  manual-least the same, with only the privileges that the check asks for
  compare      each kind of difference, with verify, recopy and --accept
  managed      a source without SUPER, with a heartbeat and a verified certificate
  revert       definers and the source's replicas in a revert
  refusals     wrong passwords, obstacles, purged binlogs, privileged writers and failed cutovers
  faults       kills of the source, the master and slaves during the copy and while the cluster follows
  disks        a disk that is too small, or fills during the copy; needs root
  adopt        an adoption, its undo, a server that has crashed, and slaves that join
  accounts     local accounts behind a gateway, during an import and after it
  export       a stock server on an exported database
  export-master
               the same, with a master that is stopped before it steps down
  galera       an import from a Galera node
  mysql        a copy from MySQL 8; needs micromamba
  manual-11.8, adopt-11.8
               a source on MariaDB 11.8, and an adoption that upgrades to it; both need root
  versioned    a cluster on MariaDB 11.8 that follows system-versioned tables of an older source; needs root
  speed        the time and memory of a copy of 1,000 MB, beside mariadb-dump; speed-200 copies 200 MB

Without a part, it runs all but speed, which --list prints.
A part that cannot run here is reported as skipped, and the exit code is then 77. \$DDBNODE names a binary to test instead of building one.
TEXT
}

all=(manual manual-least compare managed revert refusals faults disks adopt accounts export export-master galera mysql manual-11.8 adopt-11.8 versioned)
for part in "$@"; do
    case $part in
        -h | --help) usage; exit 0 ;;
        --list) printf '%s\n' "${all[@]}"; exit 0 ;;
    esac
    [[ " ${all[*]} " == *" $part "* || $part =~ ^speed(-[0-9]+)?$ ]] || { printf 'migration.sh: there is no part %s\n\n' "$part" >&2; usage >&2; exit 2; }
done
[ $# -gt 0 ] || set -- "${all[@]}"
packages+=(python3 procps curl tzdata mariadb-server)
need_binary
run_parts Migration "$@"
