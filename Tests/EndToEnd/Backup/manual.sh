#!/usr/bin/env bash
# Follows Docs/Backup.md: finds a wrong DELETE, brings its tables back, and restores the whole cluster to the moment before it.
# shellcheck disable=SC2119
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

gtid=
# usage: page NUMBER   Runs one command block of the page, and checks the output that the page shows for it.
page() {
    awk -v wanted="$1" '/^```/ { inside = $0 == "```shell" && ++count == wanted; next } inside' "$root/Docs/Backup.md" |
        sed -E "s#ddbnode (backup create|log search|restore-table)#& $work/node2#; s#0-1-659#$gtid#; s#/var/lib/ddbnode#node1#;
            s#/root/##; s#/mnt/backup#'$DDBNODE_BACKUP_REPOSITORY'#" >block.sh
    [ -s block.sh ] || fail "the page has no block $1"
    timeout 300 bash -e block.sh | tee printed.log
    python3 -B "$root/Tests/Support/ScriptHarness/shown_output.py" "$root/Docs/Backup.md" shell "$1" <printed.log
}

use_key
start_cluster
eventually 60 has_base
create_shop
start_writer $((port + 1)) 0
await_writes
page 1
grep -q 'receiving a snapshot.*from="node [23]' node1.log || fail "no base backup came from a slave"
# The transaction is larger than one object.
new -e "CREATE TABLE shop.large (id INT PRIMARY KEY, body LONGBLOB); INSERT INTO shop.large SELECT seq, REPEAT(MD5(seq), 30000) FROM shop.seq_1_to_25"
await_writes
stop_writer
checksums='CHECKSUM TABLE shop.customer, shop.orders, shop.large, shop.prices, shop.order_text'
before=$(new -e "$checksums")
new -e 'DELETE FROM shop.customer WHERE id < 50'
start_writer $((port + 1)) 1000000
page 2 | tee found.log
expect 50 grep shop.customer found.log
gtid=$(awk '/shop.customer/ { print $2 }' found.log)
page 3
stop_writer
[ "$(new -e 'CHECKSUM TABLE shop.customer_restored, shop.orders_restored' | cut -f 2)" = "$(head -n 2 <<<"$before" | cut -f 2)" ] || fail "the tables differ"
refuse 'never overwritten' ddbnode restore-table "$node" shop.orders --before-gtid "$gtid" --as shop.customer

# Times have whole seconds, so the moment needs a second without a write.
is_past() { [ "$EPOCHSECONDS" -gt "$1" ]; }
second=$((EPOCHSECONDS + 1))
moment=$(date -u -d "@$second" +%FT%TZ)
eventually 5 is_past $second
new -e 'DROP TABLE shop.visits'
expect drop ddbnode log search "$node" --table shop.visits --kind ddl
eventually 60 grep 'a backup job has ended.*drill.*succeeded' node2.log node3.log
expect '200 rows' ddbnode restore-table "$node" shop.visits --to "$moment" --as shop.visits
ddbnode verify "$node" >/dev/null
expect ddbnode_backup_last_restorable_time curl --silent "http://127.0.0.1:$((port + 200))/metrics"
expect 'Backups can restore' ddbnode status "$node"
if [ -d repository ] && grep -rq 'shop' repository; then fail "the repository is readable"; fi

destroy_cluster
page 7
start_cluster
[ "$(new -e "$checksums")" = "$before" ] || fail "the restored cluster differs"
expect ENABLED new -e "SELECT STATUS FROM information_schema.EVENTS WHERE EVENT_NAME = 'tick'"
new -e "INSERT INTO shop.orders VALUES (-1, 1, 'new history')"
has_two_histories() { [ "$(ddbnode backup list "${repository[@]}" | grep -c 'History.* restores')" -eq 2 ]; }
eventually 60 has_two_histories
eventually 30 is_archived
ddbnode restore "${repository[@]}" --data again >/dev/null
expect 'new history' restored again 'SELECT note FROM shop.orders WHERE id = -1'
