#!/usr/bin/env bash
# A cluster on MariaDB 11.8 follows a source on an older series, whose current rows end in 2038 and whose default collations differ.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

create_source
"$root/scripts/test/debian13.sh" ddbnode --role master --listen "$node" --data "$work/node1" --no-console >node1.log 2>&1 &
pids[1]=$!
eventually 120 ddbnode console "$work/node1" -e 'DO 1'
import() { timeout 200 ddbnode import "$1" "$node" "${@:2}"; }
import start "${from[@]}" >/dev/null
old shop <<'SQL'
CREATE TABLE spans (id INT, began TIMESTAMP(6) AS ROW START, ended TIMESTAMP(6) AS ROW END, last TIMESTAMP(6) NULL, s TEXT, UNIQUE (s),
    PERIOD FOR SYSTEM_TIME (began, ended)) WITH SYSTEM VERSIONING CHARSET utf8mb4;
INSERT INTO spans (id, last, s) VALUES (1, FROM_UNIXTIME(2147483647.999999), 'a'), (2, NULL, 'b');
UPDATE spans SET id = id + 2;
UPDATE prices SET price = price + 1;
INSERT INTO prices VALUES (3, 3);
DELETE FROM prices WHERE id = 1;
SQL
refuse 'leave out --reverse' import cutover --yes --reverse
import cutover --yes >/dev/null
expect 11.8 new -e 'SELECT VERSION()'
sql="SELECT id, price, row_start, row_end > NOW(6) FROM shop.prices FOR SYSTEM_TIME ALL ORDER BY 3, 1; SELECT id, last FROM shop.spans; SHOW FULL COLUMNS FROM shop.spans LIKE 's'"
diff <(old -e "$sql" | cut -f 1-4) <(stored 1 -e "$sql" | cut -f 1-4) || fail "the two sides differ"
sql='SELECT @@innodb_snapshot_isolation, @@histogram_type; CREATE TABLE shop.later (s TEXT) CHARSET utf8mb4; SHOW FULL COLUMNS FROM shop.later'
diff <(old -e "$sql" | cut -f 1-3) <(new -e "$sql" | cut -f 1-3) || fail "the cluster has the defaults of 11.8"
