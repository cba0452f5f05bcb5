"""Stages the incidents behind a gateway. ddbnode top must name each while it lasts, and again after a failover and a restart."""

import json
import shlex
import time
import urllib.request
import zlib
from collections.abc import Callable
from typing import Any

from Generated.apply import suspended
from Generated.testbed import Testbed, connect, testbed
from ScriptHarness.checks import require, wait
from ScriptHarness.processes import attempt, output

from . import incidents
from .incidents import SECRET, Connect

Row = dict[str, Any]
POOL_SIZE = 8
CAUSES = {"UPDATE stock SET n = n + ? WHERE id = ?": "row_lock", "ALTER TABLE users ADD nickname TEXT": "metadata_lock",
          "INSERT INTO orders VALUES ()": "quorum"}


def statement(report: Row, beginning: str) -> Row:
    empty: Row = {"ms_by_cause": {}, "plan": [], "blockers": []}
    return next((row for row in report["statements"] if row["statement"].startswith(beginning)), empty)


def check_history(report: Row) -> None:
    for text, cause in CAUSES.items():
        times = statement(report, text)["ms_by_cause"]
        require(times and max(times, key=times.get) == cause, f"{text} has not mainly waited for {cause}: {times}")
    scan = statement(report, "SELECT id FROM visits")
    require(scan["without_index"] == scan["count"] > 0 and scan["plan"][0]["type"] == "ALL", f"the scan is reported as {scan}")
    found = statement(report, "UPDATE stock SET n = n + ? WHERE")["blockers"][0]["blocker"]
    require("idle transaction" in found and "SET note = ?" in found, found)
    require(report["ms_by_cause"].get("pool", 0) >= 2000, f"no statement has waited for the pool: {report['ms_by_cause']}")
    require({mark["kind"] for mark in report["marks"]} == {"master", "configuration", "schema"}, f"the marks are {report['marks']}")
    require(SECRET not in str(report), "the report has a value")


def has_waited(history: Callable[[], Row], cause: str, ms: int) -> None:
    wait(f"the history has {ms} ms of {cause}", lambda: history()["ms_by_cause"].get(cause, 0) >= ms, interval=0.5)


class Operator:
    def __init__(self, bed: Testbed) -> None:
        self.bed, self.node = bed, bed.slaves()[0]

    def top(self, *options: str) -> str:
        return output(self.bed.binary, "top", self.node.data, *options)

    def history(self, since: str = "10m") -> Row:
        report: Row = json.loads(self.top("--since", since, "--json"))
        return report

    def blocker(self, cause: str) -> Row:
        """Waits until a statement waits for that cause, and returns its blocker."""
        def find() -> list[Row]:
            rows = json.loads(self.top("--json"))["sessions"]
            return [blocker for row in rows for blocker in rows
                    if row["state"] == cause and row["blocked_by"] == blocker["name"] and not row["blocker_is_guessed"]]

        return wait(f"top shows the blocker of a {cause}", find)[0]


def held(blocker: Row) -> dict[str, bool]:
    return {row["statement"]: row["suspect"] for row in blocker["held_statements"]}


def check_table_lock(operator: Operator, client: Connect) -> None:
    with incidents.table_lock(client):
        blocker = operator.blocker("metadata_lock")
        require(held(blocker) == {"LOCK TABLES users READ": True, "SELECT id FROM users": False}, f"the blocker's statements are {held(blocker)}")
        require("idle session with table locks" in operator.top(), operator.top())


def check_row_lock(operator: Operator, client: Connect) -> None:
    bed = operator.bed
    with incidents.row_lock(client):
        blocker = operator.blocker("row_lock")
        require((blocker["state"], blocker["statement"]) == ("idle", "SELECT id FROM users"), f"the blocker is {blocker}")
        require(held(blocker) == {"UPDATE stock SET note = ? WHERE id = ?": True, "DELETE FROM orders": False, "SELECT id FROM users": False},
                f"the blocker's statements are {held(blocker)}")
        _, subcommand, *rest = shlex.split(blocker["kill"])
        command = [subcommand, str(operator.node.data), *rest]
        require(f"ddbnode {shlex.join(command)}" in operator.top(), f"the text lacks the command: {operator.top()}")
        wait("status names the blocker", lambda: f"Session {blocker['session']}, an idle" in attempt(bed.binary, "status", operator.node.data)[1])
        with urllib.request.urlopen(f"http://127.0.0.1:{bed.master().port + 200}/metrics", timeout=10) as metrics:
            require(b"\nddbnode_blocking_seconds 0\n" not in metrics.read(), "the metric is 0")
        output(bed.binary, *command)
        wait("the waiter goes on", lambda: "No statement is running" in operator.top())
    bed.cluster.wait_until_well()


def check_files(bed: Testbed) -> None:
    files = [file for node in bed.nodes for file in (node.data / "activity").glob("*/*")]
    for length, _, stored in (file.read_bytes().partition(b"\n") for file in files):
        require(SECRET.encode() not in (stored if len(stored) == int(length) else zlib.decompress(stored)), "a file has a value")
    require(files, "no node has a history")


def run(binary: str) -> str:
    with testbed(binary, {"pool": {"connectionsMax": POOL_SIZE}, "loops": 1}) as bed:
        gateway, master, operator = bed.cluster.add_gateway(binary), bed.master(), Operator(bed)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1"))
        gateway.run_by_driver("; ".join(["CREATE DATABASE shop", "USE shop", *incidents.SCHEMA]))

        def client() -> Any:
            return connect(gateway, "shop")

        with incidents.missing_index(client):
            wait("a plan is taken", lambda: statement(operator.history(), "SELECT id FROM visits")["plan"], interval=0.5)
        check_row_lock(operator, client)
        check_table_lock(operator, client)
        with incidents.blocked_alter(client):
            blocker = operator.blocker("metadata_lock")
            require(blocker["statement"] == "SELECT n FROM stock", "the blocker's last statement is missing")
            require(held(blocker) == {"SELECT id FROM users": True, "SELECT n FROM stock": False}, f"the blocker's statements are {held(blocker)}")
            has_waited(operator.history, "metadata_lock", 3000)
        slaves = bed.slaves()
        with incidents.commits(client):
            for _ in range(5):
                # The pause is the fault, and is shorter than an election's timeout.
                with suspended(slaves[0]), suspended(slaves[1]):
                    time.sleep(1.2)
                bed.catch_up()
        with incidents.exhausted_pool(client, POOL_SIZE):
            has_waited(operator.history, "pool", 2000)
        output(binary, "config", "set", master.data, "log.slowMs", "2000")
        expired = master.data / f"activity/3600/{int(time.time()) - 8 * 86400}-1"
        expired.write_text("damaged")
        wait("the other nodes have the last step", lambda: "configuration" in str(operator.history()["marks"]))
        master.power_off()
        bed.master()
        wait("the failover is marked", lambda: "failover" in str(operator.history()["marks"]))
        check_history(report := operator.history())
        require("Node 1 does not answer" in report["gaps"][0], f"the gaps are {report['gaps']}")
        for node in bed.nodes:
            node.stop()
        for node in bed.nodes:
            node.start()
        bed.cluster.wait_until_well()
        for since in ("10m", "2h", "1d", "7d"):
            check_history(operator.history(since))
        require("no statement ran" in operator.top("--since", "3h", "--until", "2h"), "an earlier period has statements")
        master.run("SELECT 1")
        wait("an old file is deleted", lambda: operator.history() and not expired.exists())
        check_files(bed)
        print(operator.top("--since", "10m"))
    return "five incidents were named, also after a failover and a restart"
