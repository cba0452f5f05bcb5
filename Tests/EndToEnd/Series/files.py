"""One node's files: their upgrade, also after a kill and with a change buffer, and the refusal of newer ones."""

import signal

from Generated.client import Client
from Generated.testbed import SETTINGS, SMALL, connect, database_socket
from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node, cluster
from ScriptHarness.processes import output

from .support import NEWER, choose, install_newer

KEPT, CURRENT = ("0", ""), ("1", "utf8mb3=utf8mb3_uca1400_ai_ci")
ALL_NEWER = {"options": SMALL, "program": NEWER, "installProgram": NEWER.replace("mariadbd", "mariadb-install-db")}


def behavior(node: Node) -> tuple[str, ...]:
    with connect(node) as client:
        return tuple((value or "").partition(",")[0] for value in client.rows("SELECT @@innodb_snapshot_isolation, @@character_set_collations")[0])


def check_interrupted_upgrade(binary: str) -> None:
    """The operator's options would stop mariadb-upgrade, and so could the broken view."""
    options = SMALL | {"max_statement_time": "5", "sql_safe_updates": "ON", "sql_mode": "ANSI_QUOTES,ONLY_FULL_GROUP_BY"}
    with cluster(SETTINGS | {"database": {"options": options}}) as nodes:
        node = nodes.add(binary)
        node.run_by_driver("CREATE DATABASE d; USE d; CREATE TABLE t (i INT PRIMARY KEY); INSERT INTO t VALUES (7); CREATE TABLE gone (i INT); "
                           "CREATE VIEW broken AS SELECT i FROM gone; DROP TABLE gone")
        position = node.status()["applied"]
        node.stop()
        choose(node, NEWER).start()
        wait("mariadb-upgrade runs", lambda: "Phase 2" in (node.data / "upgrade.log").read_text(), interval=0.01)
        require(not node.status()["health"].startswith("All is well"), "the node is well while its system tables are old")
        node.power_off()
        node.start().wait_until_serving()
        require((node.data / "mariadb/mariadb_upgrade_info").read_text().startswith("11.8"), "the system tables are old")
        require(behavior(node) == KEPT, f"the defaults have changed: {behavior(node)}")
        found = node.run_by_driver("SELECT i, @@max_statement_time, @@sql_safe_updates FROM d.t WHERE i = 7")
        require(found == "7\t5.000000\t1", f"the data or the options have changed: {found}")
        with Client(database_socket(node)) as client:
            logged = [text for file, *_ in client.rows("SHOW BINARY LOGS") for *_, text in client.rows(f"SHOW BINLOG EVENTS IN '{file}'")]
        require(not any("ALTER TABLE" in (text or "") for text in logged), f"the upgrade is in the binlog after {position}")
        output(binary, "config", "set", node.data, "database.options.innodb_snapshot_isolation", "ON")
        require(behavior(node) == ("1", ""), "the operator cannot choose the newer default")
        node.stop()
        choose(node, None).start()
        wait("the node refuses newer files", lambda: "are of MariaDB 11.8" in node.log.read_text())
        node.stop(signal.SIGKILL)
        choose(node, NEWER).start().wait_until_serving()


def check_change_buffer(binary: str) -> None:
    options = SMALL | {"innodb_buffer_pool_size": "16M", "innodb_change_buffering": "all"}
    with cluster(SETTINGS | {"database": {"options": options}}) as nodes:
        node = nodes.add(binary)
        node.run_by_driver("CREATE DATABASE d; USE d; CREATE TABLE t (i INT PRIMARY KEY, k CHAR(32), KEY (k)); "
                           "INSERT INTO t SELECT seq, MD5(seq) FROM seq_1_to_300000; INSERT INTO t SELECT seq, MD5(seq) FROM seq_300001_to_350000")
        install_newer(node)
        require("Upgraded the change buffer: 1 tablespaces" in (node.data / "mariadb.log").read_text(), "the change buffer was empty")
        found = node.run_by_driver("SELECT COUNT(*) FROM d.t FORCE INDEX (k) WHERE k > ''")
        require(found == "350000", f"the index has {found} rows")


def check_new_cluster(binary: str) -> None:
    with cluster(SETTINGS | {"database": ALL_NEWER}) as nodes:
        node = nodes.add(binary)
        require(behavior(node) == CURRENT, f"a cluster that began on 11.8 has {behavior(node)}")
        # Release 0.3.0 has no record of the series.
        node.stop()
        (node.data / "mariadb/mysql/ddbnode_series.opt").unlink()
        require(behavior(node.start().wait_until_serving()) == CURRENT, f"a cluster that already runs 11.8 has {behavior(node)}")


def check_newer_joiner(binary: str) -> None:
    """It takes a snapshot of older files."""
    with cluster(SETTINGS) as nodes:
        master = nodes.add(binary)
        master.run_by_driver("CREATE DATABASE d; CREATE TABLE d.t (i INT PRIMARY KEY) CHARSET utf8mb4")
        nodes.settings = SETTINGS | {"database": ALL_NEWER}
        joiner = nodes.add(binary)
        nodes.wait_until_well()
        require(joiner.took_snapshot() and behavior(joiner) == KEPT, f"the new node has {behavior(joiner)}")
        nodes.verify(binary)


def run(binary: str) -> str:
    check_interrupted_upgrade(binary)
    check_change_buffer(binary)
    check_new_cluster(binary)
    check_newer_joiner(binary)
    return "older files were upgraded, and newer ones were refused"
