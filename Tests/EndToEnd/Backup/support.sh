# shellcheck shell=bash disable=SC2034,SC2119
# Shared by the backup tests; sourced, not run. With the argument s3, the repository is in MinIO, which micromamba installs from conda-forge.
# With the argument 11.8, the test runs in a Debian 13 root.
if [ "${1:-}" = 11.8 ]; then exec "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/test/debian13.sh" bash "$0"; fi
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "${BASH_SOURCE[0]}")/../Migration/support.sh"

export DDBNODE_BACKUP_REPOSITORY=$work/repository no_proxy=127.0.0.1 NO_PROXY=127.0.0.1
if [ "${1:-}" = s3 ]; then
    if [ ! -x "$cache/minio/bin/minio" ]; then
        command -v micromamba >/dev/null || skip "micromamba is needed to install MinIO from conda-forge"
        micromamba create --quiet --yes --prefix "$cache/minio" --channel conda-forge minio-server >/dev/null
    fi
    export AWS_ACCESS_KEY_ID=tester AWS_SECRET_ACCESS_KEY=tester-secret AWS_ENDPOINT_URL=http://127.0.0.1:$((port + 7))
    mkdir -p minio/bucket
    MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY MINIO_UPDATE=off MINIO_BROWSER=off MINIO_CALLHOME_ENABLE=off \
        "$cache/minio/bin/minio" server --quiet --address "127.0.0.1:$((port + 7))" minio >minio.log 2>&1 &
    pids[minio]=$!
    eventually 60 curl --fail --silent "$AWS_ENDPOINT_URL/minio/health/cluster"
    DDBNODE_BACKUP_REPOSITORY='s3://bucket/my backups+1'
fi
repository=(--repository "$DDBNODE_BACKUP_REPOSITORY")

use_key() {
    (umask 077 && openssl rand -hex 32 >backup.key)
    export DDBNODE_BACKUP_KEY_FILE=$work/backup.key
    repository+=(--key-file backup.key)
}

create_shop() { sed '/^CREATE DATABASE `it/,$d' "$root/Tests/EndToEnd/Migration/source.sql" | new; }
status_of() { ddbnode console "$work/node$1" -e .status | awk -F '\t' -v name="$2" '$1 == name { print $2 }'; }
is_archived() { local number; number=$(master "${1:-2}") && [ "$(status_of "$number" backup.archived)" = "$(status_of "$number" applied)" ]; }
has_base() { ddbnode backup list "${repository[@]}" | grep 'base backup of'; }
destroy_cluster() { for number in 1 2 3; do stop KILL $number; done; eventually 30 rm -rf node1 node2 node3; }

# usage: orders PORT FIRST_ID   Inserts orders until the file "stop" exists, and appends each acknowledged ID, GTID and time to "acknowledged".
write() {
    python3 - "$@" <<'PYTHON'
import os, re, socket, sys, time
number, stream = int(sys.argv[2]), None
with open("acknowledged", "a", buffering=1) as log:
    while not os.path.exists("stop") and number < int(sys.argv[2]) + 900000:
        number += 1
        try:
            stream = stream or socket.create_connection(("127.0.0.1", int(sys.argv[1])), 30).makefile("rw")
            print(f"INSERT INTO shop.orders VALUES ({number}, {number % 100}, 'order')", file=stream, flush=True)
            reply = stream.readline()
            if found := re.match(r"OK .*gtid=(\S+)", reply):
                print(number, found[1], time.time(), file=log)
            elif not reply:
                raise OSError
        except OSError:
            stream = None
            time.sleep(0.1)
        time.sleep(0.004)
PYTHON
}

# usage: restored DIRECTORY SQL   Runs a statement on the files of a restore, without a node.
restored() {
    mariadbd --no-defaults --user="$(id -un)" --datadir="$work/$1/mariadb" --socket="$work/plain.sock" --skip-networking --skip-grant-tables >>plain.log 2>&1 &
    local pid=$!
    eventually 60 mariadb --no-defaults -S plain.sock -e 'DO 1'
    mariadb --no-defaults -S plain.sock -Ne "$2" || true
    end_process TERM $pid
}
