"""Restores archives with statements that MariaDB does not replay by default."""

import os
import re
from pathlib import Path

from ScriptHarness.checks import CheckError, exit_on_failure, require, wait
from ScriptHarness.cluster import Cluster, Node, cluster
from ScriptHarness.processes import attempt, output

BINARY = os.environ["DDBNODE"]


def archive(node: Node, *statements: str) -> str:
    """Runs the statements, and returns the GTID of the last one once it is archived."""
    node.run(*statements)
    wait("the log is archived", lambda: (status := node.status())["backup.archived"] == status["applied"])
    return node.status()["applied"]


def restored_values(nodes: Cluster, repository: Path, *options: str) -> list[list[str]]:
    node = Node(nodes.home, len(nodes.nodes) + 1, BINARY, None, {})
    del node.settings["id"]
    nodes.nodes.append(node)
    output(BINARY, "restore", "--repository", repository, "--data", node.data, *options)
    return node.start().wait_until_serving().run("SELECT n, (SELECT GROUP_CONCAT(id) FROM d.t) FROM d.v")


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


with exit_on_failure("replay"), cluster({}) as found:
    directory = found.home / "repository"
    found.settings["backup"] = {"repository": str(directory), "verifySchedule": "off"}
    found.may_chown = False
    master = found.add(BINARY)
    wait("the first base backup is complete", lambda: master.status()["backup.first_restorable"] != "-")
    master.run("CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)", "CREATE VIEW d.v AS SELECT 1 AS n")
    replace_view_without_chown(found, master, directory)
    alter_unlogged_table(found, master, directory)
