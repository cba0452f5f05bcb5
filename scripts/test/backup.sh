#!/usr/bin/env bash
# Tests backups and restores on real clusters.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
source "$(dirname "$0")/../lib/common.sh"

usage() {
    cat <<TEXT
usage: scripts/test/backup.sh [part ...]

  manual, manual-s3   the commands of Docs/Backup.md, on an encrypted directory or in MinIO, which needs micromamba
  recovery, recovery-s3
                      a destroyed production cluster that init --restore and join bring back, and a clone
  stores              a private CA, virtual hosts, encryption headers, expiring credentials, a locked bucket and a continued restore
  stores-access       backup enable with a profile's region, and with a change of the store's encryption
  stores-outage       a base backup and a restore through an outage of 70 s
  stores-idle         the requests of an idle cluster, counted for five minutes
  stores-day          the requests and the time for restoring a day of one-second segments
  faults, faults-s3   kills of nodes, a stalled store and the loss of all nodes under load, then restores to random GTIDs
  damage              stock tools, damaged objects, retention, drills, a broken chain and another cluster's repository
  replay              a statement that was logged with an error, a replay that stops, and --skip-gtid
  tables              restore-table for many kinds of tables, under unusual server options
  manual-11.8, recovery-11.8, tables-11.8
                      the same on MariaDB 11.8; they need root
  survivors           XA, a wrong key, an interrupted drill, old nodes that meet a restored cluster, and a forced promotion
  disks               a full disk under the repository and under a restore; needs root
  listing             a listing of several pages in MinIO
  speed               a base backup and restore of 1,000 MB, and a replay of 500,000 transactions, beside MariaDB's tools

Without a part, it runs all but speed, which --list prints.
A part that cannot run here is reported as skipped, and the exit code is then 77. \$DDBNODE names a binary to test instead of building one.
TEXT
}

all=(manual recovery stores damage replay faults tables survivors disks manual-s3 recovery-s3 faults-s3 listing stores-{access,outage,idle,day} {manual,recovery,tables}-11.8)
for part in "$@"; do
    case $part in
        -h | --help) usage; exit 0 ;;
        --list) printf '%s\n' "${all[@]}"; exit 0 ;;
    esac
    [[ " ${all[*]} speed " == *" $part "* ]] || { printf 'backup.sh: there is no part %s\n\n' "$part" >&2; usage >&2; exit 2; }
done
[ $# -gt 0 ] || set -- "${all[@]}"
packages+=(python3 procps curl zstd openssl tzdata)
need_binary
run_parts Backup "$@"
