#!/usr/bin/env bash
# Follows Docs/Backup.md: destroys a production cluster with encrypted tables, brings it back with one command a node, and clones it.
# shellcheck disable=SC2119
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

location=$DDBNODE_BACKUP_REPOSITORY
unset DDBNODE_BACKUP_REPOSITORY
(umask 077 && printf '\xef\xbb\xbf%s\r\n\r\n' "$(openssl rand -hex 32)" >backup.key)
table_secret='hush#1 "\x'
echo "1;$(openssl rand -hex 32)" | openssl enc -aes-256-cbc -md sha1 -pass "pass:$table_secret" -out tables.key 2>/dev/null

machine() { echo --listen "127.0.0.1:$((port + $1 - 1))" --config "$work/etc$1/node.json" --data "$work/node$1" --mysql-master-listen off --memory 512M --no-start; }
run_node() { ddbnode --config "$work/etc$1/node.json" --no-console >>"node$1.log" 2>&1 & pids[$1]=$!; }
# usage: app NUMBER SQL
app() { mariadb --no-defaults -h 127.0.0.1 -P $((port + 99 + $1)) --ssl --disable-ssl-verify-server-cert -uapp -pApp-secret-1 -Ne "$2"; }
operator() { ddbnode console "$work/node$1" -e "$2"; }
token_in() { grep -o 'ddb1:[^ ]*' "$1"; }
# usage: page NUMBER NODE [FLAG...]   Runs the command of one block for a node, and checks the output that the page shows for it.
page() {
    awk -v wanted="$1" '/^```/ { inside = $0 == "```shell" && ++count == wanted; next } inside' "$root/Docs/Backup.md" | head -n 1 |
        sed -E "s#--listen [^ ]+#$(machine "$2") ${*:3}#; s#/root/backup.key#backup.key#; s#/mnt/backup#'$location'#; s#<token>#${token:-}#; s#10m ago#1s ago#" >block.sh
    timeout 300 bash -e block.sh 2>&1 | tee printed.log
    python3 -B "$root/Tests/Support/ScriptHarness/shown_output.py" "$root/Docs/Backup.md" shell "$1" <printed.log
}
join_others() {
    token=$(token_in printed.log)
    run_node 1
    eventually 60 operator 1 'DO 1'
    for number in 2 3; do page 5 $number >/dev/null; run_node $number; done
    await_health
}
has_histories() { [ "$(ddbnode backup list --repository "$location" --key-file backup.key | grep -c 'History.* restores')" -eq "$1" ]; }

say "a production cluster"
# shellcheck disable=SC2046
ddbnode init $(machine 1) --name shop >printed.log
run_node 1
eventually 60 grep 'the first start is complete' node1.log
stop TERM 1
python3 - "$location" "$work" "$table_secret" <<'PYTHON'
import json, sys
location, work, secret = sys.argv[1:]
settings = json.load(open("etc1/node.json"))
settings["backup"] = {"repository": location, "keyFile": f"{work}/backup.key", "keep": "30d"}
settings["database"]["options"] = {"plugin_load_add": "file_key_management;simple_password_check",
                                   "file_key_management_filename": f"{work}/tables.key",
                                   "file_key_management_filekey": secret, "innodb_encrypt_log": "ON", "old_mode": ""}
json.dump(settings, open("etc1/node.json", "w"))
PYTHON
join_others
operator 1 "CREATE USER app IDENTIFIED BY 'App-secret-1'"
operator 1 'GRANT ALL ON *.* TO app'
app 1 "CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY) ENCRYPTED=YES; CREATE TABLE shop.ticks (id SERIAL); INSERT INTO shop.t VALUES (1)"
app 1 'SET GLOBAL long_query_time = 3'
app 1 'SET GLOBAL event_scheduler = ON'
app 1 'CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.ticks VALUES ()'
eventually 90 sh -c "ddbnode status $work/node1 | grep 'The last drill was'"
ddbnode backup create "$work/node1" >/dev/null
app 1 'INSERT INTO shop.t VALUES (2); CREATE EVENT shop.accident ON SCHEDULE AT NOW() + INTERVAL 2 SECOND DO DELETE FROM shop.t'
is_deleted() { [ "$(app 1 'SELECT COUNT(*) FROM shop.t')" = 0 ]; }
eventually 30 is_deleted
gtid=$(ddbnode log search "$work/node1" --table shop.t --kind delete | awk '/shop.t/ { print $2 }')
if grep -a hush /proc/"$(cat node1/mariadb/mariadb.pid)"/cmdline || ddbnode check-config etc1/node.json | grep hush; then fail "a secret option is visible"; fi
password=$(cat etc1/admin.password)

say "one command a machine"
destroy_cluster
rm -r etc1 etc2 etc3
page 4 1 --before-gtid "$gtid"
expect shop.accident cat printed.log
if grep hush printed.log; then fail "the restore prints a secret option"; fi
join_others
expect '1,2' app 3 'SELECT GROUP_CONCAT(id) FROM shop.t'
expect '3.000000 shop' app 3 "SELECT CONCAT(@@GLOBAL.long_query_time, @@GLOBAL.old_mode, ' shop')"
expect TLS_ mariadb --no-defaults -h 127.0.0.1 -P $((port + 101)) --ssl --disable-ssl-verify-server-cert -uadmin "-p$password" -e "SHOW STATUS LIKE 'Ssl_cipher'"
refuse 'ERROR' mariadb --no-defaults -h 127.0.0.1 -P $((port + 101)) --skip-ssl -uapp -pApp-secret-1 -e 'DO 1'
expect '"keep": "30d"' cat etc3/node.json
ticks=$(app 1 'SELECT COUNT(*) FROM shop.ticks')
has_ticked() { [ "$(app "$1" 'SELECT COUNT(*) FROM shop.ticks')" -gt "$ticks" ]; }
eventually 30 has_ticked 1

say "a joined node archives"
eventually 60 has_histories 2
eventually 60 operator 1 '.switchover 3'
app 1 'INSERT INTO shop.t VALUES (3)'
mark=$((EPOCHSECONDS + 2))
eventually 30 sh -c "[ \$(date +%s) -gt $mark ]"

say "a clone"
page 6 4
for number in 1 2 3; do stop TERM $number; done
before=$(ddbnode backup list --repository "$location" --key-file backup.key)
DDBNODE_BACKUP_REPOSITORY=$location DDBNODE_BACKUP_KEY_FILE=$work/backup.key run_node 4
eventually 60 app 4 'INSERT INTO shop.t VALUES (4)'
eventually 30 sh -c "ddbnode status $work/node4 | grep \"another cluster's repository\""
expect '1,2,3,4 OFF' app 4 "SELECT CONCAT(GROUP_CONCAT(id), ' ', @@event_scheduler) FROM shop.t"
[ "$(ddbnode backup list --repository "$location" --key-file backup.key)" = "$before" ] || fail "the clone has written to the repository"
stop TERM 4

say "restore, and then init"
rm -r node1 etc1
expect "ddbnode init --listen <this machine>:7001 --data $work/node1" ddbnode restore --repository "$location" --key-file backup.key --data node1
# shellcheck disable=SC2046
refuse 'has an account app' ddbnode init $(machine 1) --admin-user app
# shellcheck disable=SC2046
ddbnode init $(machine 1) --admin-user rescue >/dev/null
run_node 1
eventually 60 has_histories 3
expect '1,2,3' app 1 'SELECT GROUP_CONCAT(id) FROM shop.t'
expect rescue app 1 'SELECT User FROM mysql.user'
