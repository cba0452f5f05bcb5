"""An upgrade, a revert, and a second upgrade with a kill of the master, under writers behind a gateway."""

import contextlib
import os
import re
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from Generated.testbed import SETTINGS, Testbed, connect, testbed
from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node, cluster
from ScriptHarness.processes import output

from .files import KEPT, behavior
from .support import NEWER, choose, enable_backups, expect_refusal, install_newer, upgrade

TRANSACTIONS_MAX = 100_000
SCHEMA = """CREATE DATABASE shop; USE shop; CREATE TABLE counter (id INT PRIMARY KEY, n INT); INSERT INTO counter VALUES (1, 0);
    CREATE TABLE old (name VARCHAR(20) PRIMARY KEY) CHARSET utf8mb4; INSERT INTO old VALUES ('a'), ('b')"""


@contextlib.contextmanager
def writing(gateway: Node) -> Iterator[None]:
    """Two sessions read and then update one row, which a stock 11.8 answers with error 1020."""
    def write() -> int:
        with connect(gateway, "shop") as client:
            for count in range(TRANSACTIONS_MAX):
                if is_over.wait(0.02):
                    return count
                for sql in ("BEGIN", "SELECT COUNT(*) FROM counter", "DO SLEEP(0.01)", "UPDATE counter SET n = n + 1 WHERE id = 1", "COMMIT"):
                    client.rows(sql)
        return TRANSACTIONS_MAX

    is_over = threading.Event()
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write) for _ in range(2)]
        try:
            yield
        finally:
            is_over.set()
    require(gateway.run_by_driver("SELECT n FROM shop.counter") == str(sum(writer.result() for writer in writers)), "updates were lost")


def join_new_table(gateway: Node) -> None:
    """A stock 11.8 answers with error 1267."""
    gateway.run_by_driver("USE shop; CREATE OR REPLACE TABLE new (name VARCHAR(20) PRIMARY KEY) CHARSET utf8mb4; INSERT INTO new VALUES ('A')")
    require(gateway.run_by_driver("SELECT old.name FROM shop.old JOIN shop.new USING (name)") == "a", "the join has changed")


def restore_old_table(bed: Testbed, name: str, *moment: str) -> None:
    output(bed.binary, "restore-table", bed.master().data, "shop.old", *moment, "--as", f"shop.{name}")
    require(bed.master().run_by_driver(f"SELECT COUNT(*) FROM shop.{name}") == "2", "the restored table has other rows")


def check_restored_cluster(binary: str, *source: object) -> None:
    """A machine with 11.8 restores a backup of either series, and keeps the defaults of 10.11."""
    with cluster(SETTINGS) as nodes:
        node = choose(Node(nodes.home, 1, binary, None, SETTINGS), NEWER)
        output(binary, "restore", *source, "--data", node.data, env=os.environ | {"DDBNODE_DATABASE_PROGRAM": NEWER})
        nodes.nodes.append(node.start())
        require(behavior(node.wait_until_serving()) == KEPT, f"a restored cluster has the newer defaults: {source}")
        join_new_table(node)


def upgrade_slaves(bed: Testbed, position: str) -> None:
    for _ in range(2):
        named = re.findall(r"^On node (\d)", upgrade(bed.cluster)["next"])
        install_newer(bed.nodes[int(named[0]) - 1])
    restore_old_table(bed, "while_mixed", "--to-gtid", position)
    plan = output(bed.binary, "switchover", bed.master().data, "--to", bed.slaves()[0].number, "--dry-run")
    require("unable to follow" in plan, f"a switchover does not warn: {plan}")


def switch_over(bed: Testbed, gateway: Node) -> None:
    state = upgrade(bed.cluster)
    require(state["stage"] == "switched" and state["way_back_open"], f"after the switchover: {state}")
    require(gateway.run_by_driver("SELECT VERSION()").startswith("11.8"), "the master is old")
    join_new_table(gateway)


def run(binary: str) -> str:
    with testbed(binary) as bed:
        first, nodes = bed.master(), bed.cluster
        first.run_by_driver(SCHEMA)
        expect_refusal("no backups", binary, "upgrade", first.data)
        repository = enable_backups(nodes)
        history = re.findall(r"History (\S+)", output(binary, "backup", "list", *repository))[0]
        position = first.status()["applied"]
        first.run_by_driver("INSERT INTO shop.old VALUES ('c')")
        gateway = nodes.add_gateway(binary)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1"))
        with writing(gateway):
            upgrade_slaves(bed, position)
            switch_over(bed, gateway)
            require(upgrade(nodes, "revert")["stage"] == "mixed" and bed.master() is first, "the revert has not returned to the older node")
            join_new_table(gateway)
            # A slave returns to the older series.
            second = bed.slaves()[0]
            second.stop()
            choose(second, None).start()
            wait("the node refuses its files", lambda: "are of MariaDB 11.8" in second.status()["health"])
            output(binary, "rebuild", first.data, second.number, "--yes")
            nodes.wait_until_well()
            first.power_off()
            wait("the older slave is master", lambda: bed.master() is second)
            bed.revive(first)
            install_newer(first)
            # Only newer nodes are left, and the role returns with the older one.
            second.power_off()
            require(gateway.run_by_driver("SELECT VERSION()").startswith("11.8"), "no newer node has taken over")
            join_new_table(gateway)
            second.start()
            wait("the older node is master again", lambda: bed.master() is second)
            switch_over(bed, gateway)
            require(upgrade(nodes, "finish")["stage"] == "finished", "the upgrade is not finished")
            expect_refusal("has closed", binary, "upgrade", "revert", first.data, "--yes")
            install_newer(second)
            require(upgrade(nodes)["next"] is None, "the upgrade has not ended")
        nodes.wait_until_well()
        expect_refusal(f"--history {history}", binary, "restore-table", bed.master().data, "shop.old", "--to-gtid", position)
        restore_old_table(bed, "afterwards", "--to-gtid", position, "--history", history)
        require(all(behavior(node) == KEPT for node in bed.nodes), "a node has the newer defaults")
        check_restored_cluster(binary, *repository, "--to-gtid", position, "--history", history)
        check_restored_cluster(binary, *repository)
        return f"{gateway.run_by_driver('SELECT n FROM shop.counter')} transactions saw no error"
