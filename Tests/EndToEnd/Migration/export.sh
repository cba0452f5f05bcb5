#!/usr/bin/env bash
# Exports a cluster's database. A stock server on it must have the cluster's data, accounts and variables.
# The master steps down after its slaves have stopped. With the argument "master", it is stopped before that.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

last_role=${1:-slave}
if [ "$last_role" = master ]; then export DDBNODE_FAILOVER_ELECTION_TIMEOUT_MS=30000; fi
start_cluster
sed '/^CREATE DATABASE `it/,$d' "$root/Tests/EndToEnd/Migration/source.sql" | new
new -e "CREATE ROLE reader; CREATE USER leaver@localhost IDENTIFIED BY 'leaver secret'; GRANT ALL ON shop.* TO leaver@localhost"
ddbnode console "$work/node1" -e 'CREATE ROLE operated' >/dev/null
ddbnode config set "$node" database.options.max_allowed_packet 48M >/dev/null
new -e "SET GLOBAL lc_time_names = 'de_DE'; CREATE EVENT shop.yearly ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01' DO DO 1"
new -e "SET GLOBAL sql_mode = 'ANSI_QUOTES', time_zone = '+05:00', character_set_server = latin1, long_query_time = 0.5, max_allowed_packet = 50331648 + 1024"
# These are paths, a session's character sets, or the node's choices for replication, its listener and its files.
own='dir|file|socket|^(character_set|collation)_(client|connection|database|results)|binlog|log_bin|relay|slave|gtid|^rpl_|^version$'
own+='|bind_address|ssl|back_log|host_cache|max_connect|proxy|cache_instances|autoextend|dump_pct'
variables="SELECT * FROM information_schema.GLOBAL_VARIABLES WHERE VARIABLE_NAME NOT RLIKE '$own' ORDER BY 1"
dump() { mariadb-dump --no-defaults --socket "$1" -uroot --routines --events --compact --databases shop; }
refuse 'the node is running' ddbnode export --data node1 --yes
stop TERM 3
new -e 'CREATE TABLE shop.last (i INT PRIMARY KEY)'
stored 1 -e "$variables" >expected.variables
dump node1/mariadb.sock >expected.sql
stop TERM 2
if [ "$last_role" = slave ]; then
    eventually 60 grep -q 'no longer master' node1.log
    eventually 60 grep -q '^unsettled=' node1/node.state
fi
stop TERM 1
if [ "$last_role" = master ]; then grep -qx 'wrote=yes' node1/node.state || fail "the master stepped down before it stopped"; fi

refuse 'may lack' ddbnode export --data node3 --yes
refuse --yes ddbnode export --data node1
mkdir occupied && touch occupied/file
refuse 'must be empty' ddbnode export --data node1 --datadir occupied --yes
# This file makes the last step fail, when the accounts and the tables are gone.
touch node1/mariadb/ddbnode/stray
refuse 'run it again' ddbnode export --data node1 --datadir stock --defaults-file my.cnf --yes
rm node1/mariadb/ddbnode/stray
ddbnode export --data node1 --datadir stock --defaults-file my.cnf --yes
refuse 'exported' ddbnode export --data node1 --yes
refuse 'to a stock server' timeout 60 ddbnode --role master --listen "$node" --data "$work/node1" --no-console

mariadbd --defaults-file=my.cnf --user="$(id -un)" --socket="$work/old.sock" --skip-networking >>old.log 2>&1 &
pids[old]=$!
eventually 90 old -e 'DO 1'
diff expected.sql <(dump old.sock) || fail "the stock server has other data"
diff expected.variables <(old -e "$variables") || fail "the stock server has other variables"
expect last old -uleaver -p'leaver secret' shop -e 'SHOW TABLES'
old -e 'GRANT reader TO leaver@localhost; GRANT operated TO leaver@localhost'
# The definer of the views stays, and is locked.
left=$(old -e "SHOW DATABASES; SELECT User FROM mysql.global_priv WHERE User <> 'ddbnode_client' OR Priv NOT LIKE '%locked\":true%'" | grep ddbnode || true)
[ -z "$left" ] || fail "the stock server has objects of the node: $left"

stop TERM old
ddbnode export --data node2 --force --yes >/dev/null
mariadbd --defaults-file=node2/my.cnf --user="$(id -un)" --socket="$work/old.sock" --skip-networking >>old.log 2>&1 &
pids[old]=$!
eventually 90 old -e 'DO 1'
expect ENABLED old -e "SELECT status FROM mysql.event WHERE name = 'yearly'"
