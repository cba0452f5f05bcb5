#!/usr/bin/env bash
# Brings back tables of many kinds after DROP DATABASE, on a node with unusual server options.
# shellcheck disable=SC2119
# shellcheck source=Tests/EndToEnd/Backup/support.sh
source "$(dirname "$0")/support.sh"

use_key
# A scratch server must use the node's program, and none of the running server's files.
printf '#!/bin/sh\necho "$*" >>%s/starts\nexec %s "$@"\n' "$work" "$(PATH=$PATH:/usr/sbin command -v mariadbd)" >server && chmod +x server
mkdir redo
# usage: run_node OPTIONS
run_node() {
    (umask 077 && cat >node.json) <<JSON
{"database": {"program": "$work/server", "options": {"lower_case_table_names": "1", "collation_server": "latin1_german1_ci", "skip_host_cache": "ON"$1}}}
JSON
    ddbnode --config node.json --role master --listen "$node" --data "$work/node1" --no-console >>node1.log 2>&1 &
    pids[1]=$!
    eventually 60 new -e 'DO 1'
    eventually 60 has_base
}
run_node ''
stop TERM 1
mv node1/mariadb/ib_logfile0 redo
run_node ", \"innodb_log_group_home_dir\": \"$work/redo\", \"innodb_temp_data_file_path\": \"../../redo/ibtmp1:12M:autoextend\""
new <<'SQL'
CREATE DATABASE Shop; USE shop;
CREATE SEQUENCE s; CREATE TABLE Numbered (id INT PRIMARY KEY DEFAULT NEXTVAL(s), name VARCHAR(9)); INSERT INTO numbered (name) VALUES ('größer');
CREATE TABLE derived (id INT PRIMARY KEY, hidden INT INVISIBLE DEFAULT 7, twice INT AS (2 * id) STORED, body TEXT, p POINT, FULLTEXT (body), CHECK (id > 0));
INSERT INTO derived (id, body, p) VALUES (1, 'one', POINT(1, 2));
CREATE TABLE parted (id INT PRIMARY KEY, f FLOAT DEFAULT -1.2345678, b BIT(3)) WITH SYSTEM VERSIONING PARTITION BY HASH (id) PARTITIONS 2;
CREATE TABLE `odd, one` (id INT PRIMARY KEY, e ENUM('👍', '?', 'a''b,(') DEFAULT '👍', s SET('😀', 'x'), v VARCHAR(9) DEFAULT '😀é', b BINARY(2) DEFAULT 0xC0FF,
    u VARCHAR(9) CHARSET utf16 DEFAULT '😀', n VARCHAR(20) DEFAULT CONCAT('INV-', NEXTVAL(s)) COMMENT 'no') CHARSET utf8mb4 WITH SYSTEM VERSIONING;
REPLACE INTO `odd, one` (id, s) VALUES (1, 1), (1, 3);
INSERT INTO parted VALUES (1, 1.2345678, 5), (2, 0, 0); UPDATE parted SET b = 1 WHERE id = 2;
SQL
# The node refuses to create this table, which an earlier release accepted.
stored 1 shop -e 'CREATE TABLE days (at TIMESTAMP, day DATE AS (DATE(at)) STORED)'
new -e "SET time_zone = '+05:00'; INSERT INTO shop.days (at) VALUES ('2020-01-02 01:00')"
# A base backup lacks this row, and the replay must get past its update.
new -e 'CREATE TABLE shop.cache (id INT PRIMARY KEY, v INT) ENGINE=MEMORY; INSERT INTO shop.cache VALUES (1, 1)'
ddbnode backup create "$node" >/dev/null
new -e 'UPDATE shop.cache SET v = 2; RENAME TABLE shop.cache TO shop.kept; ALTER TABLE shop.kept ENGINE=InnoDB'
# A stock replica crashes at this upsert, and the replay must not.
new shop <<'SQL'
CREATE TABLE parent (id INT PRIMARY KEY, k INT UNIQUE); INSERT INTO parent VALUES (1, 1);
CREATE TABLE child (p INT, w INT AS (p + 1), KEY (w), FOREIGN KEY (p) REFERENCES parent (id) ON UPDATE CASCADE); INSERT INTO child (p) VALUES (1);
INSERT INTO parent VALUES (11, 11), (12, 1) ON DUPLICATE KEY UPDATE id = 100;
SQL
expect 'base backup of' env DDBNODE_CONFIG=node.json DDBNODE_ROLE=master ddbnode backup list --repository "$DDBNODE_BACKUP_REPOSITORY/"
# shellcheck disable=SC2016
contents='SELECT at FROM days; SELECT * FROM numbered;  SELECT id, hidden, twice, body, ST_ASTEXT(p) FROM derived; SELECT id, f + 0e0, DEFAULT(f) + 0e0, b + 0, row_end FROM parted FOR SYSTEM_TIME ALL ORDER BY 1, 4;
    SELECT *, row_start, row_end, DEFAULT(e), DEFAULT(v), HEX(DEFAULT(b)), DEFAULT(u) FROM `odd, one` FOR SYSTEM_TIME ALL ORDER BY row_end'
printf 'CREATE TABLE gr\xf6\xdfe (id INT) PARTITION BY KEY (id) PARTITIONS 2; ALTER TABLE gr\xf6\xdfe TRUNCATE PARTITION p0' | new --default-character-set=latin1 shop
expect truncate ddbnode log search "$node" --table shop.größe --kind truncate
expect insert ddbnode log search "$node" --table 'shop.odd, one'
before=$(new shop -e "$contents")
new --comments -e '/*!40000 DROP DATABASE IF EXISTS Shop */'
gtid=$(ddbnode log search "$node" --table SHOP.Numbered --kind drop | awk '/drop/ { print $2 }')
for table in Numbered derived parted days 'odd, one'; do ddbnode restore-table "$node" "Shop.$table" --before-gtid "$gtid" --as "shop.$table"; done
refuse 'was a MEMORY table' ddbnode restore-table "$node" shop.kept --before-gtid "$gtid"
expect backup.scratch cat starts
[ "$(new shop -e "$contents")" = "$before" ] || fail "the tables differ: $(diff <(echo "$before") <(new shop -e "$contents"))"

new <<'SQL'
CREATE DATABASE whole COLLATE latin1_bin; USE whole; CREATE SEQUENCE s START WITH 7;
CREATE TABLE parent (id INT PRIMARY KEY DEFAULT NEXTVAL(s), n INT DEFAULT 0); CREATE TABLE audit (id INT);
CREATE TABLE child (id INT AUTO_INCREMENT PRIMARY KEY, p INT, CONSTRAINT to_parent FOREIGN KEY (p) REFERENCES parent (id) ON DELETE CASCADE);
CREATE TRIGGER counted AFTER INSERT ON whole.child FOR EACH ROW UPDATE parent SET n = n + 1 WHERE id = NEW.p;
CREATE TRIGGER audited AFTER INSERT ON child FOR EACH ROW PRECEDES counted INSERT INTO whole.audit SELECT n FROM parent;
CREATE VIEW z AS SELECT id FROM parent; CREATE VIEW a AS SELECT id FROM z; CREATE FUNCTION total() RETURNS INT READS SQL DATA RETURN (SELECT SUM(n) FROM parent);
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO DELETE FROM audit;
INSERT INTO parent () VALUES (); INSERT INTO child (p) VALUES (7), (7); DELETE FROM child WHERE id = 2;
SQL
new --comments -e 'CREATE PROCEDURE whole.sly() DELETE FROM whole/* x */.audit'
dump() { mariadb-dump --no-defaults --socket "$work/node1/mariadb.sock" -uroot --routines --events --compact whole | sed -E 's/TRIGGER .* FOR EACH ROW//; s/NO_DIR_IN_CREATE,//'; }
before=$(dump) gtid=$(status_of 1 applied)
restore() { ddbnode restore-table "$node" "$@" --to-gtid "$gtid"; }
expect 'to_parent: --foreign-keys restores it' restore whole.child
expect '1 foreign key, 2 triggers' restore whole.child --as whole.again --foreign-keys --triggers
expect $'3\n0,1,2\n0' new whole -e 'INSERT INTO again (p) VALUES (7); SELECT n FROM parent; SELECT GROUP_CONCAT(id) FROM audit; DELETE FROM parent; SELECT COUNT(*) FROM again'
expect 'The foreign key to_parent' restore whole.child --as whole.orphans --foreign-keys
# The copy's programs must not write to the live database.
expect 'The trigger audited: it names the database whole' restore whole
expect $'3\t7\t3' new -e 'INSERT INTO whole_restored.child (p) VALUES (7); SELECT whole_restored.total(), id, (SELECT COUNT(*) FROM whole.audit) FROM whole_restored.a'
refuse 'does not exist' new -e 'CALL whole_restored.sly()'
refuse 'never overwritten' restore whole --as whole
new -e 'DROP DATABASE whole'
restore whole --as whole
[ "$(dump)" = "$before" ] || fail "the database differs: $(diff <(echo "$before") <(dump))"
