#!/usr/bin/env bash
# Copies from MySQL 8, which micromamba installs from conda-forge.
# shellcheck source=Tests/EndToEnd/Migration/support.sh
source "$(dirname "$0")/support.sh"

mysqld=("$cache/mysql/bin/mysqld" --no-defaults --user="$(id -un)" --datadir="$work/old" --mysqlx=OFF)
if [ ! -x "${mysqld[0]}" ]; then
    command -v micromamba >/dev/null || skip "micromamba is needed to install MySQL from conda-forge"
    micromamba create --quiet --yes --prefix "$cache/mysql" --channel conda-forge 'mysql-server=8' >/dev/null
fi
"${mysqld[@]}" --initialize-insecure >install.log 2>&1
"${mysqld[@]}" --socket="$work/old.sock" --bind-address=127.0.0.1 --port=$source_port --loose-mysql-native-password=ON >old.log 2>&1 &
pids[old]=$!
eventually 90 old -e 'DO 1'
old <<'SQL'
CREATE DATABASE shop COLLATE utf8mb4_0900_ai_ci;
USE shop;
CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20), code VARCHAR(9) COLLATE utf8mb4_0900_bin UNIQUE, doc JSON, f FLOAT, b BIT(3),
    e ENUM('x', 'y'), at TIMESTAMP DEFAULT CURRENT_TIMESTAMP, twice INT AS (id2 * 2), id2 INT, CHECK (id2 > 0));
INSERT INTO t (name, code, doc, f, b, e, id2) VALUES ('é😀', 'a', '{"k": [1, "😀"]}', 1.2345678, 5, 'y', 1), (NULL, 'a ', NULL, NULL, NULL, NULL, 2);
CREATE TABLE parent (id INT PRIMARY KEY);
CREATE TABLE kinds (id INT UNSIGNED AUTO_INCREMENT PRIMARY KEY, z INT(5) ZEROFILL, b TINYINT(1) DEFAULT TRUE, n INT DEFAULT -5, d DECIMAL(5, 2) DEFAULT 1.5,
    f FLOAT DEFAULT 1.2345678, bits BIT(3) DEFAULT 5, v VARCHAR(9) DEFAULT '😀é', ip VARBINARY(4) DEFAULT 0xC0A800FF, two BINARY(2) DEFAULT 'a', s CHAR(3) DEFAULT '007',
    j JSON NOT NULL DEFAULT (JSON_ARRAY()), body TEXT DEFAULT ('x'), u VARCHAR(40) DEFAULT (UUID()), ts TIMESTAMP(3) DEFAULT NOW(3) ON UPDATE NOW(3), y YEAR,
    g INT AS (n * 2 + LENGTH(LOWER(v))) STORED, jv VARCHAR(9) AS (j->>'$.a'), h INT INVISIBLE DEFAULT 3 COMMENT 'c', place POINT SRID 4326, l VARCHAR(3) CHARSET latin1,
    p INT, shapes GEOMETRYCOLLECTION, KEY k (n DESC) INVISIBLE, KEY k2 (v(3)) USING BTREE COMMENT 'x', FULLTEXT (body), CHECK (n < 9 AND v <> 'q'),
    CHECK (n > 0) NOT ENFORCED, FOREIGN KEY (p) REFERENCES parent (id) ON DELETE RESTRICT) COMMENT 'all' ROW_FORMAT=DYNAMIC;
INSERT INTO kinds () VALUES ();
CREATE TABLE ranges (id INT, d DATE) PARTITION BY RANGE (YEAR(d)) (PARTITION p0 VALUES LESS THAN (2000), PARTITION p1 VALUES LESS THAN MAXVALUE);
CREATE TABLE hashed (id INT) CHARSET latin1 PARTITION BY KEY (id) PARTITIONS 2;
CREATE TABLE indexed (s VARCHAR(9), KEY ((LOWER(s))));
CREATE FUNCTION f(a INT) RETURNS VARCHAR(9) DETERMINISTIC RETURN 'x';
CREATE FUNCTION g(a JSON) RETURNS BIGINT DETERMINISTIC RETURN 1;
CREATE TRIGGER own BEFORE INSERT ON parent FOR EACH ROW SET @u = UUID_TO_BIN(UUID());
CREATE PROCEDURE arrow() SELECT doc->>'$.k' FROM t;
CREATE PROCEDURE plain(IN a INT) WITH w (n) AS (SELECT f(a)) SELECT ROW_NUMBER() OVER (ORDER BY n), CAST(n AS CHAR(3)), IF(n IN (1), NOW(), 2) FROM w;
CREATE EVENT daily ON SCHEDULE EVERY 1 DAY DO DO 1;
SET GLOBAL partial_revokes = ON, transaction_isolation = 'READ-COMMITTED';
CREATE ROLE reading;
CREATE USER analyst IDENTIFIED WITH mysql_native_password BY 'x' REQUIRE SUBJECT 's' AND ISSUER 'i' WITH MAX_USER_CONNECTIONS 3 PASSWORD EXPIRE INTERVAL 3 DAY;
GRANT SELECT, REPLICATION CLIENT ON *.* TO analyst;
REVOKE SELECT ON shop.* FROM analyst;
GRANT INSERT ON my_app.* TO analyst;
GRANT UPDATE (v, n) ON shop.kinds TO analyst;
GRANT reading TO analyst;
CREATE VIEW v AS SELECT id, JSON_EXTRACT(doc, '$.k[0]') AS k FROM t;
CREATE PROCEDURE p() SELECT COUNT(*) FROM t;
CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.name = 'set';
CREATE USER mover IDENTIFIED BY 'mover secret', app IDENTIFIED WITH mysql_native_password BY 'app secret';
GRANT ALL ON *.* TO mover;
GRANT ALL ON shop.* TO app;
SQL
export DDBNODE_AUTHENTICATION=accounts
start_cluster
for text in 'functional index' "MySQL's roles" 'calls uuid_to_bin()' 'arrow'; do refuse "$text" ddbnode import check "$work/node1" "${from[@]}"; done
old -e 'DROP TABLE shop.indexed; DROP ROLE reading; DROP TRIGGER shop.own; DROP PROCEDURE shop.arrow'
for text in 'cannot move' 'becomes utf8mb4_uca1400_nopad_ai_ci' 'SRID 4326' 'global SELECT'; do expect "$text" ddbnode import check "$work/node1" "${from[@]}"; done
ddbnode import start "$work/node1" "${from[@]}"
old -e 'UPDATE shop.t SET id2 = 3 WHERE id = 2'
refuse 'differ' ddbnode import cutover "$work/node1" --yes
old -e 'UPDATE shop.t SET id2 = 2 WHERE id = 2; ALTER TABLE shop.kinds ALTER n SET DEFAULT 5'
refuse 'shop.kinds:column:n' ddbnode import verify "$work/node1"
ddbnode import recopy "$work/node1" --table shop.kinds >/dev/null
ddbnode import cutover "$work/node1" --yes | tail -n 1
await_position 2
same 'SELECT name, code, doc, f + 0e0, b + 0, e, at, twice FROM shop.t; SELECT * FROM shop.v; CALL shop.p()'
expect set new -uapp -p'app secret' -e 'INSERT INTO shop.t (id2) VALUES (1); SELECT name FROM shop.t'
expect $'F09F9880C3A9\tC0A800FF\tREAD-COMMITTED' new -uapp -p'app secret' -e 'INSERT INTO shop.kinds (n) VALUES (-1); SELECT HEX(v), HEX(ip), @@tx_isolation FROM shop.kinds WHERE n = -1'
for text in 'GRANT BINLOG MONITOR ON *.* TO' "REQUIRE ISSUER 'i' SUBJECT 's'" 'my\_app'; do expect "$text" stored 1 -re 'SHOW GRANTS FOR analyst'; done
