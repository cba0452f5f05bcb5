#!/usr/bin/env bash
# Restores from a directory in MinIO whose segments come after the first page of its listing.
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh" s3

DDBNODE_BACKUP_REPOSITORY=s3://bucket/paged
repository=(--repository "$DDBNODE_BACKUP_REPOSITORY")
start_node 1
eventually 60 has_base
new -e 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY); INSERT INTO d.t VALUES (4711)'
eventually 30 is_archived 1
directory=$AWS_ENDPOINT_URL/bucket/paged/cluster-ddb/$(status_of 1 backup.history)/log/level-0
stop TERM 1
curl --fail --silent --show-error --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --request PUT --data x "$directory/00000000000000000000~other-[1-1100]"
ddbnode restore "${repository[@]}" --data paged >/dev/null
expect 4711 restored paged 'SELECT id FROM d.t'
