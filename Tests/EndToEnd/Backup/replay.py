"""Restores archives with statements that MariaDB does not replay by default."""

import contextlib
import os
import re
from pathlib import Path

from ScriptHarness.checks import CheckError, exit_on_failure, require, wait
from ScriptHarness.cluster import Cluster, Node, cluster
from ScriptHarness.processes import attempt, output

BINARY = os.environ["DDBNODE"]
VIEW_AND_IDS = "SELECT n, (SELECT GROUP_CONCAT(id) FROM d.t) FROM d.v"


def archive(node: Node, *statements: str) -> str:
    """Runs the statements, and returns the GTID of the last one once it is archived."""
    node.run(*statements)
    wait("the log is archived", lambda: (status := node.status())["backup.archived"] == status["applied"])
    return node.status()["applied"]


def restored_values(nodes: Cluster, repository: Path, *options: str, sql: str = VIEW_AND_IDS) -> list[list[str]]:
    node = Node(nodes.home, len(nodes.nodes) + 1, BINARY, None, {})
    del node.settings["id"]
    nodes.nodes.append(node)
    output(BINARY, "restore", "--repository", repository, "--data", node.data, *options)
    return node.start().wait_until_serving().run(sql)


def replace_view_without_chown(nodes: Cluster, node: Node, repository: Path) -> None:
    """The statement takes effect, and is logged with error 35."""
    require("may not call chown" in node.status()["health"], node.status()["health"])
    try:
        reply = str(node.run("CREATE OR REPLACE VIEW d.v AS SELECT 2 AS n"))
    except CheckError as error:
        reply = str(error)
    require("ERR 35" in reply, reply)
    archive(node, "INSERT INTO d.t VALUES (1)")
    require(restored_values(nodes, repository) == [["2", "1"]], "the restore lacks the view or the row")


def fail_to_replace_table(nodes: Cluster, node: Node, repository: Path) -> None:
    """The master drops the table and logs the statement with its error, which a permissive replica would not meet."""
    node.run("CREATE TABLE d.replaced (id INT)")
    with contextlib.suppress(CheckError):
        node.run("CREATE OR REPLACE TABLE d.replaced (id INT) KEY_BLOCK_SIZE=3")
    archive(node, "CREATE TABLE d.replaced SELECT 7 AS n")
    require(restored_values(nodes, repository, sql="SELECT n FROM d.replaced") == [["7"]], "the restore lacks the new table")


def alter_unlogged_table(nodes: Cluster, node: Node, repository: Path) -> None:
    """The archive lacks the table, so no replay can pass the statement."""
    output("mariadb", "--no-defaults", "-uroot", "-S", node.data / "mariadb.sock", "-e", "SET sql_log_bin = 0; CREATE TABLE d.unlogged (id INT)")
    gtid = archive(node, "ALTER TABLE d.unlogged ADD note TEXT DEFAULT 'a private value'")
    last = archive(node, "INSERT INTO d.t VALUES (2)")
    for command in (["backup", "verify"], ["restore", "--data", str(nodes.home / "stopped")]):
        code, text = attempt(BINARY, *command, "--repository", repository, env=os.environ | {"TMPDIR": str(nodes.home)})
        text = " ".join(text.split())
        is_explained = all(part in text for part in ("ALTER TABLE d.unlogged", "error 1146", f"--skip-gtid {gtid}"))
        require(code == 1 and is_explained and "a private value" not in text, f"{command[0]} exited with {code}: {text}")
        require("a private value" in Path(re.findall(r"message is in (\S+)\.", text)[0]).read_text(), "the log lacks the statement")
    absent = last.rpartition("-")[0] + "-999"
    code, text = attempt(BINARY, "restore", "--repository", repository, "--data", nodes.home / "stopped", "--skip-gtid", gtid, "--skip-gtid", absent)
    require(code == 1 and "cannot be skipped" in text, text)
    require(restored_values(nodes, repository, "--skip-gtid", gtid) == [["2", "1,2"]], "the restore lacks the row after the skipped statement")


def change_shapes(nodes: Cluster, node: Node, repository: Path) -> None:
    """Logged DDL gives no false report, also between the parts of a transaction that is larger than the replay's buffer."""
    node.run("CREATE DATABASE s", "CREATE TABLE s.a (id INT PRIMARY KEY)", "INSERT INTO s.a VALUES (1)")
    node.run("ALTER TABLE s.a ADD v TEXT FIRST", "INSERT INTO s.a VALUES ('x', 2)")
    node.run("CREATE TABLE s.b SELECT 1 AS id, 2 AS v", "CREATE OR REPLACE TABLE s.b SELECT id FROM s.a")
    node.run("USE s", "RENAME TABLE a TO c, b TO a, c TO b", "INSERT INTO a VALUES (3)")
    node.run("CREATE TABLE s.big (id INT PRIMARY KEY, v TEXT)", "INSERT INTO s.big VALUES (0, '')", "ALTER TABLE s.b ADD UNIQUE (v)")
    node.run("BEGIN", "INSERT INTO s.big SELECT seq, REPEAT('x', 60000) FROM s.seq_1_to_90", "INSERT INTO s.b VALUES ('y', 4)", "COMMIT")
    node.run("CREATE TABLE s.h (id INT) WITH SYSTEM VERSIONING", "CREATE SEQUENCE s.q")
    node.run("BEGIN", "INSERT INTO s.a VALUES (5)", "INSERT INTO s.h VALUES (NEXTVAL(s.q))", "COMMIT")
    archive(node)
    counts = "SELECT " + ", ".join(f"(SELECT COUNT(*) FROM s.{table})" for table in ("a", "b", "big", "h"))
    require(restored_values(nodes, repository, sql=counts) == [["4", "3", "91", "1"]], "the restore lacks rows")


def drop_column_without_log(nodes: Cluster, node: Node, repository: Path) -> None:
    """The server would store each later balance as points."""
    node.run("CREATE TABLE s.customer (id INT PRIMARY KEY, points INT, balance INT)", "INSERT INTO s.customer VALUES (1, 10, 100)",
             "CREATE TABLE s.orders (id INT PRIMARY KEY, customer INT, FOREIGN KEY (customer) REFERENCES s.customer (id))")
    node.run_in_database("SET sql_log_bin = 0; ALTER TABLE s.customer DROP points")
    gtid = archive(node, "BEGIN", "INSERT INTO s.orders VALUES (1, 1)", "INSERT INTO s.customer VALUES (2, 200)", "COMMIT")
    last = archive(node, "UPDATE s.customer, s.orders SET balance = 0, orders.id = 3 WHERE customer.id = 1", "INSERT INTO s.orders VALUES (2, 2)")
    table = ["restore-table", node.address, "s.orders", "--to-gtid", last]
    whole = ["restore", "--repository", str(repository), "--data", str(nodes.home / "misfit")]
    for command in (["backup", "verify", "--repository", str(repository)], whole, table):
        code, text = attempt(BINARY, *command, env=os.environ | {"TMPDIR": str(nodes.home)})
        text = " ".join(text.split())
        is_explained = all(part in text for part in ("s.customer has 3 columns", f"--before-gtid {gtid}", "--skip-table s.customer"))
        require(code == 1 and is_explained, f"{command[0]} exited with {code}: {text}")
    note = f"s.customer lacks its row changes from {gtid} on"
    for command in (whole, table):
        require(note in " ".join(output(BINARY, *command, "--skip-table", "s.customer").split()), f"{command[0]} does not name the table")
    require(node.run("SELECT id FROM s.orders_restored ORDER BY id") == [["2"], ["3"]], "the restored table lacks rows")
    rows = restored_values(nodes, repository, "--skip-table", "s.customer", sql="SELECT *, (SELECT SUM(id) FROM s.orders) FROM s.customer")
    require(rows == [["1", "10", "100", "5"]], f"the restore has {rows}")
    output(BINARY, "backup", "create", node.address)
    output(BINARY, "backup", "verify", "--repository", repository, env=os.environ | {"TMPDIR": str(nodes.home)})


with exit_on_failure("replay"), cluster({}) as found:
    directory = found.home / "repository"
    found.settings["backup"] = {"repository": str(directory), "verifySchedule": "off"}
    found.may_chown = False
    master = found.add(BINARY)
    wait("the first base backup is complete", lambda: master.status()["backup.first_restorable"] != "-")
    master.run("CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)", "CREATE VIEW d.v AS SELECT 1 AS n")
    replace_view_without_chown(found, master, directory)
    fail_to_replace_table(found, master, directory)
    change_shapes(found, master, directory)
    drop_column_without_log(found, master, directory)
    alter_unlogged_table(found, master, directory)
