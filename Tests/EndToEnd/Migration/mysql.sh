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
CREATE VIEW v AS SELECT id, JSON_EXTRACT(doc, '$.k[0]') AS k FROM t;
CREATE PROCEDURE p() SELECT COUNT(*) FROM t;
CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.name = 'set';
CREATE USER mover IDENTIFIED BY 'mover secret', app IDENTIFIED WITH mysql_native_password BY 'app secret';
GRANT ALL ON *.* TO mover;
GRANT ALL ON shop.* TO app;
SQL
export DDBNODE_AUTHENTICATION=accounts
start_cluster
for text in 'cannot move' 'becomes utf8mb4_uca1400_nopad_ai_ci'; do expect "$text" ddbnode import check "$work/node1" "${from[@]}"; done
ddbnode import start "$work/node1" "${from[@]}"
old -e 'UPDATE shop.t SET id2 = 3 WHERE id = 2'
refuse 'differ' ddbnode import cutover "$work/node1" --yes
old -e 'UPDATE shop.t SET id2 = 2 WHERE id = 2'
ddbnode import cutover "$work/node1" --yes | tail -n 1
await_position 2
same 'SELECT name, code, doc, f + 0e0, b + 0, e, at, twice FROM shop.t; SELECT * FROM shop.v; CALL shop.p()'
expect set new -uapp -p'app secret' -e 'INSERT INTO shop.t (id2) VALUES (1); SELECT name FROM shop.t'
