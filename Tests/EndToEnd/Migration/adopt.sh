#!/usr/bin/env bash
# Adopts a data directory, gives it back, and adopts it for good. With the argument 11.8, the node's MariaDB is newer than the directory.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

runner=()
if [ "${1:-}" = 11.8 ]; then runner=("$root/scripts/test/debian13.sh"); fi
create_source
old -e "SET gtid_domain_id = 3; INSERT INTO shop.visits VALUES (0, 0); SET GLOBAL gtid_strict_mode = 0, gtid_slave_pos = CONCAT(@@gtid_binlog_pos, ',5-5-5')"
old -e "CREATE DEFINER = root@'::1' VIEW shop.orphan AS SELECT 1; CREATE TABLE shop.cache (i INT) ENGINE=MEMORY"
if [ ${#runner[@]} -gt 0 ]; then
    old -e "CREATE DATABASE ai; CREATE TABLE ai.t (vector INT); CREATE TRIGGER ai.counting AFTER DELETE ON ai.t FOR EACH ROW DO (SELECT vector FROM t)"
    old -e "CREATE PROCEDURE ai.forget() UPDATE t SET vector = NULL"
fi
mkdir conf.d
printf '[client]\nport = 1\n[mysqld]\nlog-bin = old-bin\nmax_connections = 500 # many\n!includedir %s/conf.d\n' "$work" >my.cnf
printf '[mariadb]\nsql-mode = "ANSI_QUOTES"\nslow_query_log\nskip-host-cache\nno_such_option = 1\n[mysqld-5.5]\nsql-mode = ORACLE\n' >conf.d/50-server.cnf
adopt=("${runner[@]}" ddbnode adopt --datadir old --data node1 --defaults-file my.cnf)
run_node() {
    "${runner[@]}" ddbnode --config node1/node.json --listen "$node" --no-console >>node1.log 2>&1 &
    pids[1]=$!
    eventually 90 new -uapp -p'app secret' -e 'DO 1'
}
stop_node() { ddbnode console "$work/node1" -e .shutdown >/dev/null; wait "${pids[1]}"; unset 'pids[1]'; }
refuse 'stop it first' "${adopt[@]}"
accounts='SELECT * FROM mysql.global_priv ORDER BY 1, 2; SELECT * FROM mysql.tables_priv; SHOW DATABASES; SELECT @@gtid_slave_pos, @@gtid_binlog_pos'
accounts+='; SELECT * FROM mysql.procs_priv; SELECT db, name FROM mysql.proc ORDER BY 1, 2'
before=$(old -e "$accounts")
if [ ${#runner[@]} -gt 0 ]; then old -e "ALTER USER root@localhost IDENTIFIED BY 'root secret'"; fi
stop TERM old
inode=$(stat -c %i old/ibdata1)
echo /elsewhere/shop/far.ibd >old/shop/far.isl
refuse 'outside the data directory' "${adopt[@]}"
rm old/shop/far.isl
ln -s ../conf.d old/linked
refuse 'relative link' "${adopt[@]}"
rm old/linked

if [ ${#runner[@]} -eq 0 ]; then
    "${adopt[@]}" >adopt.log
    for text in 'my.cnf:4: log_bin was dropped' 'my.cnf:5: max_connections was dropped' '50-server.cnf:5: no_such_option was dropped'; do
        expect "$text" cat adopt.log
    done
    for text in 'max_connections was 500, and is' 'binlog_format was MIXED, and is ROW'; do expect "$text" cat adopt.log; done
    if grep 'sql_mode was' adopt.log; then fail "a setting that is kept is reported"; fi
    run_node
    expect $'ANSI_QUOTES\t1\tlatin1' new -uapp -p'app secret' -e 'SELECT @@sql_mode, @@slow_query_log, @@GLOBAL.character_set_server'
    refuse 'stop all nodes' ddbnode adopt --undo --data node1
    stop_node
    ddbnode adopt --undo --data node1
    start_source
    diff <(echo "$before") <(old -e "$accounts") || fail "the undo did not restore the server"
    stop TERM old
    rm -r node1

    ddbnode adopt --datadir old --data node1 --defaults-file my.cnf --listen "$node" >adopt.log
    expect 'ddbnode token create' cat adopt.log
    expect 'masterListen' cat node1/node.json
    ddbnode check-config node1/node.json >/dev/null
    ddbnode adopt --undo --data node1 >/dev/null
    rm -r node1

    say "a server that has crashed"
    start_source
    start_writer $source_port 100
    await_writes 200
    stop KILL old
    stop_writer
    expect 'recovering from' "${adopt[@]}"
    run_node
    missing=$(comm -23 <(sort acknowledged) <(stored 1 -e 'SELECT id FROM shop.orders' | sort) | wc -l)
    [ "$missing" -eq 0 ] || fail "$missing acknowledged writes are missing"
    stop_node
    ddbnode adopt --undo --data node1 >/dev/null
    rm -r node1
else
    for program in "trigger \`ai\`.\`counting\`" "procedure \`ai\`.\`forget\`"; do refuse "$program" "${adopt[@]}"; done
    expect 10.11 cat old/mysql_upgrade_info
    adopt+=(--force)
fi

"${adopt[@]}" >adopt.log
expect 'view shop.orphan runs as root@::1' cat adopt.log
[ "$(stat -c %i node1/mariadb/ibdata1)" = "$inode" ] || fail "the files were copied"
run_node
new -uapp -p'app secret' -e "INSERT INTO shop.orders VALUES (1, 1, 'the database ddbnode. is not written')"
if [ ${#runner[@]} -eq 0 ]; then
    export DDBNODE_AUTHENTICATION=accounts
    for number in 2 3; do start_node $number; done
    await_health
    ddbnode verify "$work/node1" >/dev/null
else
    expect 'password of root@localhost stops working' cat adopt.log
    if grep -E '(character_set|collation)_server was' adopt.log; then fail "a default that is kept is reported"; fi
    expect 11.8 cat node1/mariadb/mariadb_upgrade_info
    expect OFF stored 1 -e "SHOW VARIABLES LIKE 'innodb_snapshot_isolation'"
fi
stop_node
refuse 'can no longer be undone' "${runner[@]}" ddbnode adopt --undo --data node1
