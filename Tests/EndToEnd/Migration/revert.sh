#!/usr/bin/env bash
# A revert leaves the old server whole, and the operator knows what its own replicas need.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

create_source
start_node 1
eventually 60 ddbnode console "$work/node1" -e 'DO 1'
import() { timeout 200 ddbnode import "$1" "$node" "${@:2}"; }
mariadb-install-db --no-defaults --datadir="$work/replica" --auth-root-authentication-method=normal --skip-test-db >install.log 2>&1
mariadbd --no-defaults --user="$(id -un)" --datadir="$work/replica" --socket="$work/replica.sock" --bind-address=127.0.0.1 --port=$((source_port + 1)) \
    --server-id=2 >replica.log 2>&1 &
pids[replica]=$!
eventually 60 mariadb --no-defaults -S replica.sock -uroot -e "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = $source_port, MASTER_USER = 'mover',
    MASTER_PASSWORD = 'mover secret'; START SLAVE IO_THREAD"
eventually 30 expect $((source_port + 1)) old -e 'SHOW SLAVE HOSTS'

expect "lack the cluster's writes" import start "${from[@]}"
refuse '--accept replicas' import cutover --yes --reverse
import cutover --yes --reverse --accept replicas >/dev/null
new shop -e 'CREATE TABLE seen (i INT); CREATE TRIGGER count_visit AFTER INSERT ON visits FOR EACH ROW INSERT INTO seen VALUES (1); CREATE VIEW w AS SELECT * FROM seen;
    CREATE FUNCTION one() RETURNS INT RETURN 1'
notes=$(import revert --yes)
for text in 'the locked account' 'rebuild them'; do expect "$text" echo "$notes"; done
expect 1 old shop -e 'INSERT INTO visits VALUES (1, 1); SELECT COUNT(*) FROM w'
expect 'ACCOUNT LOCK' old -e 'SHOW CREATE USER ddbnode_client@localhost'
refuse '--yes' import abort </dev/null
import abort --yes >/dev/null
new -e 'CREATE DATABASE mine'
