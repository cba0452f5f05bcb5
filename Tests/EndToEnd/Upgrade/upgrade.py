"""Tests this build against the released commits, which it builds from the repository's history.

It opens the data directories and backups of each release, and rolls a cluster of the latest one forward under writes.
"""

from __future__ import annotations

import argparse
import functools
import itertools
import os
import re
import shutil
import signal
import subprocess
import threading
import urllib.request
import zlib
from pathlib import Path

from Generated.identified import write_through_failovers
from Generated.testbed import Testbed
from ScriptHarness.checks import CheckError, exit_on_failure, require, wait
from ScriptHarness.cluster import ROOT, Cluster, Node, cluster
from ScriptHarness.processes import output
from ScriptHarness.releases import LATEST, RELEASES, release_binary

# The releases that run in one cluster with this build, and their protocol versions.
PROTOCOLS = {"205324c": "4"}
ADVICE = "through 0.4.0, or stop all nodes"
# Only the release runs the statement with this column, so it marks the activity history that the release has written.
ACTIVITY_MARK = "before_the_upgrade"
CONFIGURATION = {"limits.statementMs": "30000", "database.options.innodb_log_buffer_size": "32M"}
SETTINGS = {"database": {"options": {"innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M"}}}
VALUES_SQL = "SELECT CONCAT_WS(' ', @@time_zone, ROUND(@@long_query_time), ROUND(@@innodb_log_buffer_size / 1048576), @@lock_wait_timeout)"
SCHEMA = ["CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY)", "CREATE USER clerk@localhost IDENTIFIED BY 'secret'"]


def has_gateways(commit: str) -> bool:
    """The same releases have the cluster's configuration and format 2 of the backup repository."""
    return RELEASES.index(commit) >= RELEASES.index("e8fe27b")


def has_histories(commit: str) -> bool:
    """The master of such a release orders and records the changes of the configuration, and its nodes store their activity."""
    return RELEASES.index(commit) >= RELEASES.index("205324c")


def marked_activity(node: Node) -> list[Path]:
    """Returns the node's files of the activity history that have the marked statement."""

    def is_marked(file: Path) -> bool:
        length, _, body = file.read_bytes().partition(b"\n")
        return ACTIVITY_MARK.encode() in (body if len(body) == int(length) else zlib.decompress(body))

    return sorted(filter(is_marked, node.data.glob("activity/*/*")))


def mark_activity(nodes: Cluster) -> None:
    nodes.master().run(f"SELECT SLEEP(0.2) AS {ACTIVITY_MARK}")
    for node in nodes.nodes:
        wait(f"node {node.number} has stored the activity", functools.partial(marked_activity, node))


def require_histories(nodes: Cluster, binary: str, key: str) -> None:
    """Every node shows the release's activity, and its change of that key."""
    for node in nodes.nodes:
        require(ACTIVITY_MARK in output(binary, "top", node.address, "--since", "1h", "--json"), f"node {node.number} has lost the activity")
        require(key in output(binary, "config", "history", node.address), f"node {node.number} has lost the change of {key}")


class Writer(threading.Thread):
    """Inserts rows through every node and gateway in turn, and remembers which were acknowledged."""

    ROWS_MAX = 200_000

    def __init__(self, nodes: Cluster) -> None:
        super().__init__(daemon=True)
        self.nodes, self.stopping = nodes, threading.Event()
        self.acknowledged: dict[int, Node] = {}

    def run(self) -> None:
        for row in range(self.ROWS_MAX):
            if self.stopping.wait(0.01):
                return
            targets = self.nodes.nodes + self.nodes.gateways
            node, sql = targets[row % len(targets)], f"INSERT INTO shop.t VALUES ({row})"
            try:
                if node in self.nodes.gateways:
                    node.run_by_driver(sql)
                else:
                    node.run(sql)
            except (CheckError, OSError):
                continue
            self.acknowledged[row] = node

    def wait_for_writes(self) -> None:
        """Waits until every node and gateway has taken another write."""
        before, targets = len(self.acknowledged), {*self.nodes.nodes, *self.nodes.gateways}
        wait("every node and gateway takes a write", lambda: set(list(self.acknowledged.values())[before:]) == targets)

    def finish(self) -> None:
        self.stopping.set()
        self.join()

    def require_nothing_lost(self) -> None:
        for node in self.nodes.nodes:

            def has_all(node: Node = node) -> bool:
                return self.acknowledged.keys() <= set(map(int, node.run_in_database("SELECT id FROM shop.t")))

            wait(f"node {node.number} has every acknowledged row", has_all)


def found(nodes: Cluster, commit: str) -> Writer:
    binary = release_binary(commit)
    nodes.add(binary).run(*SCHEMA)
    nodes.add(binary)
    nodes.add(binary)
    nodes.wait_until_well()
    if has_gateways(commit):
        nodes.add_gateway(binary)
        for key, value in CONFIGURATION.items():
            output(binary, "config", "set", nodes.master().address, key, value)
    writer = Writer(nodes)
    writer.start()
    writer.wait_for_writes()
    return writer


def replace(node: Node, binary: str) -> None:
    node.stop()
    node.binary = binary
    node.start().wait_until_serving()


def replace_all(nodes: Cluster, binary: str) -> None:
    """Makes the manual's full stop."""
    master = nodes.master()
    for node in nodes.gateways + [node for node in nodes.nodes if node is not master] + [master]:
        node.stop()
    for node in nodes.nodes + nodes.gateways:
        node.binary = binary
        node.start()
    for node in nodes.nodes:
        node.wait_until_serving()


def require_setting(nodes: Cluster, key: str, value: str) -> None:
    for node in nodes.nodes:

        def has_value(node: Node = node) -> bool:
            return [key, value] in [row[:2] for row in node.run(".config get")]

        wait(f"node {node.number} has {key} {value}", has_value)


def stop_all(commit: str, new: str) -> None:
    """This build opens the release's data directories, whether their nodes stopped or crashed, and continues its archive."""
    with cluster(dict(SETTINGS)) as nodes:
        repository, has_backups = nodes.home / "repository", RELEASES.index(commit) >= RELEASES.index("a461fd2")
        if has_backups:
            nodes.settings["backup"] = {"repository": str(repository)}
        writer = found(nodes, commit)
        if has_backups:
            old = release_binary(commit)
            wait("the release has a base backup", lambda: "base backup of" in output(old, "backup", "list", "--repository", repository))
        if has_histories(commit):
            mark_activity(nodes)
        nodes.nodes[2].stop(signal.SIGKILL)
        nodes.nodes[1].stop()
        nodes.nodes[0].stop()
        for gateway in nodes.gateways:
            gateway.stop(signal.SIGKILL)
        writer.finish()
        for node in nodes.nodes:
            node.binary = new
            node.start()
        nodes.wait_until_well()
        if has_histories(commit):
            require_histories(nodes, new, "limits.statementMs")
        nodes.add(new, by_snapshot=True).run("INSERT INTO shop.t VALUES (-1)")
        writer.require_nothing_lost()
        require(all(node.run_in_database("SELECT 1 FROM mysql.user WHERE User = 'clerk'") == ["1"] for node in nodes.nodes), "an account is gone")
        nodes.verify(new)
        if has_gateways(commit):
            for key, value in CONFIGURATION.items():
                require_setting(nodes, key, value)
            # The gateway's configured node is down, so only its file leads it to the others.
            nodes.nodes[0].stop()
            gateway = nodes.gateways[0]
            gateway.binary = new
            gateway.start()
            wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1") == "1")
        if has_backups:
            wait("the repository has format 2", lambda: repository_format(repository) == "2")
            restore_and_compare(nodes, new, repository, set(writer.acknowledged))
        print(f"{commit}: its data directories open, with all {len(writer.acknowledged)} acknowledged rows", flush=True)


def meet_early_release(commit: str, new: str) -> None:
    """Whichever of the two is master, the node of this build says that the other is too old."""
    old = release_binary(commit)
    for master, slave in ((old, new), (new, old)):
        with cluster(SETTINGS) as nodes:
            first = nodes.add(master)
            nodes.nodes.append(Node(nodes.home, 2, slave, first, SETTINGS).start())
            log = next(node.log for node in nodes.nodes if node.binary == new)

            def names_release(log: Path = log) -> bool:
                return ADVICE in log.read_text()

            wait("the log names the old release", names_release)
    print(f"{commit}: a node that meets it says so", flush=True)


def serve_gateway_after_upgrade(commit: str, new: str) -> None:
    """A gateway tells its application that the cluster is too old, and serves once the cluster is upgraded."""
    with cluster(SETTINGS) as nodes:
        node = nodes.add(release_binary(commit))
        gateway = nodes.add_gateway(new, failover={"clientWaitMs": 1000})

        def names_release() -> bool:
            try:
                return not gateway.run_by_driver("SELECT 1")
            except CheckError as error:
                return "too old for this gateway" in str(error)

        wait("the application's error names the old release", names_release, 30)
        replace(node, new)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1") == "1", 30)
    print(f"{commit}: a gateway says that it is too old", flush=True)


def refuse_gateway_and_rolling_restart(commit: str, new: str) -> None:
    """This build restarts no node of the release, and tells the application of the release's gateway that it is too old."""
    old = release_binary(commit)
    with cluster(SETTINGS) as nodes:
        node = nodes.add(old)
        command = subprocess.run([new, "restart", node.address, "--rolling", "--yes"], capture_output=True, text=True, timeout=60, check=False)
        require(command.returncode != 0 and ADVICE in command.stderr, f"a rolling restart has the reply {command.stdout}{command.stderr}")
        replace(node, new)
        gateway = nodes.add_gateway(old, failover={"clientWaitMs": 1000})

        def names_release() -> bool:
            try:
                return not gateway.run_by_driver("SELECT 1")
            except CheckError as error:
                return "upgrade it to 0.4.0 or later" in str(error)

        wait("the application's error names the gateway's release", names_release, 30)
    print(f"{commit}: its gateway and a rolling restart of its cluster are refused", flush=True)


def keep_settings_in_full_stop(commit: str, new: str) -> None:
    """In release 0.3.0, SET GLOBAL hides an option, and every option waits for a restart. A full stop keeps all values, and completes the changes."""
    old = release_binary(commit)
    with cluster(dict(SETTINGS)) as nodes:
        found(nodes, commit).finish()
        nodes.master().run("SET GLOBAL time_zone = '+03:00'", "SET GLOBAL long_query_time = 7")
        for option, value in (("long_query_time", "5"), ("lock_wait_timeout", "77")):
            output(old, "config", "set", nodes.master().address, f"database.options.{option}", value)
        replace_all(nodes, new)
        nodes.wait_until_well()

        def require_values(expected: str) -> None:
            wait(f"new sessions have {expected}", lambda: {node.run_by_driver(VALUES_SQL) for node in nodes.nodes + nodes.gateways} == {expected})
            output(new, "config", "diff", nodes.master().address)

        require_values("+03:00 7 32 77")
        output(new, "config", "set", nodes.master().address, "database.options.long_query_time", "5")
        require_values("+03:00 5 32 77")
        require(all('"stamp"' in (node.data / "cluster.config").read_text() for node in nodes.nodes), "a node has not migrated its file")
    print(f"{commit}: a full stop has kept all settings", flush=True)


def repository_format(repository: Path) -> str:
    return dict(line.split("=") for line in (repository / "ddbnode-repository").read_text().splitlines())["format"]


def restore_and_compare(nodes: Cluster, binary: str, repository: Path, acknowledged: set[int]) -> None:
    """The old release's base backup and the archive that both releases wrote restore to every acknowledged row."""
    master = nodes.master()
    wait("the log is archived", lambda: (status := master.status())["backup.archived"] == status["applied"])
    for node in nodes.gateways + nodes.nodes:
        node.stop()
    restored = Node(nodes.home, 9, binary, None, SETTINGS)
    del restored.settings["id"]
    nodes.nodes.append(restored)
    output(binary, "restore", "--repository", str(repository), "--data", str(restored.data))
    rows = {int(row[0]) for row in restored.start().wait_until_serving().run("SELECT id FROM shop.t")}
    require(acknowledged <= rows, f"the restored cluster lacks {len(acknowledged - rows)} acknowledged rows")


def roll_forward(commit: str, new: str) -> None:
    """The two releases replicate, forward writes, elect and give snapshots, in both directions."""
    old = release_binary(commit)
    with cluster(dict(SETTINGS)) as nodes:
        repository, secret = nodes.home / "repository", nodes.home / "secret"
        secret.write_text("\ufeffthe secret of these nodes\n\n")
        secret.chmod(0o600)
        nodes.settings["cluster"] = {"secretFile": str(secret)}
        nodes.settings["backup"] = {"repository": str(repository)}
        writer = found(nodes, commit)
        first, second, third = nodes.nodes
        wait("the old release has a base backup", lambda: "base backup of" in output(old, "backup", "list", "--repository", str(repository)))

        def settle() -> None:
            nodes.wait_until_well()
            writer.wait_for_writes()
            for node in nodes.nodes + nodes.gateways:
                sql = "BEGIN; INSERT INTO shop.a (id) VALUES (NULL); UPDATE shop.a SET v = id WHERE id = LAST_INSERT_ID(); COMMIT"
                require(node.run_by_driver(f"{sql}; SELECT COUNT(*) FROM shop.a WHERE NOT v <=> id") == "0", f"node {node.number} lost an insert ID")

        def rebuild(node: Node) -> None:
            before = node.log.read_text().count("receiving a snapshot")
            node.run(".rebuild")
            wait(f"node {node.number} takes a snapshot", lambda: node.log.read_text().count("receiving a snapshot") > before)
            settle()

        def crash_master() -> None:
            master = nodes.master()
            master.stop(signal.SIGKILL)
            nodes.master()
            master.start().wait_until_serving()
            settle()

        first.run("CREATE TABLE shop.a (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
        epoch = first.status()["epoch"]
        replace(second, new)
        settle()
        require(first.status()["epoch"] == epoch, "the upgrade of a slave deposed the master")
        require(second.status()["protocol.cluster"] == PROTOCOLS[commit], "the cluster's protocol version rose too early")
        nodes.add_gateway(new)

        def configure(first_value: int) -> None:
            for value, (binary, node) in enumerate(((old, second), (new, first), (old, first), (new, second)), first_value):
                output(binary, "config", "set", node.address, "limits.statementMs", value)
                require_setting(nodes, "limits.statementMs", str(value))

        configure(31000)
        # Each of the two slaves gets its snapshot from the other one.
        rebuild(second)
        rebuild(third)
        crash_master()
        if nodes.master() is not second:
            nodes.master().run(".switchover 2")
        settle()
        require(nodes.master() is second and second.status()["protocol.cluster"] == PROTOCOLS[commit], "the new release does not lead the old one")
        configure(32000)
        second.run("CREATE TABLE shop.m (id INT PRIMARY KEY) ENGINE=MEMORY SELECT 7 AS id")
        wait("the old slave has the row", lambda: third.run_in_database("SELECT id FROM shop.m") == ["7"])
        replace(third, old)
        wait("the restarted old slave has the row again", lambda: third.run_in_database("SELECT id FROM shop.m") == ["7"])
        second.run("DROP TABLE shop.m")
        settle()
        nodes.verify(new)
        replace(third, new)
        settle()
        crash_master()
        replace(first, new)
        settle()
        wait("all nodes use the new protocol", lambda: all(node.status()["protocol.cluster"] == node.status()["protocol"] for node in nodes.nodes))
        # A gateway keeps the key that the former release has issued.
        for gateway in nodes.gateways[:1]:
            gateway.stop()
            gateway.binary = new
            gateway.start()
            writer.wait_for_writes()
        writer.finish()
        writer.require_nothing_lost()
        nodes.verify(new)
        restore_and_compare(nodes, new, repository, set(writer.acknowledged))
        print(f"{commit}: rolled forward, with all {len(writer.acknowledged)} acknowledged rows", flush=True)


def follow_manual(commit: str, new: str) -> None:
    """The manual's steps keep all settings, complete a pending change, and show no error to a session on either release's gateway.

    The same holds for the way back to the latest release.
    """
    with cluster(dict(SETTINGS)) as nodes:
        installed = nodes.home / "ddbnode"
        shutil.copy(release_binary(commit), installed)
        nodes.add(str(installed)).run(*SCHEMA)
        nodes.add(str(installed))
        nodes.add(str(installed))
        nodes.wait_until_well()
        gateways, address = [nodes.add_gateway(release_binary(commit)), nodes.add_gateway(new)], nodes.master().address
        nodes.master().run("SET GLOBAL time_zone = '+03:00'", "SET GLOBAL long_query_time = 7")
        for option, value in (("innodb_log_buffer_size", "32M"), ("long_query_time", "5"), ("lock_wait_timeout", "77")):
            reply = output(installed, "config", "set", address, f"database.options.{option}", value)
            is_pending = option == "innodb_log_buffer_size"
            require(("A restart is needed" in reply) == is_pending, f"{option} has the reply {reply}")
        nodes.master().run("SET GLOBAL long_query_time = 7")
        mark_activity(nodes)
        for gateway in gateways:
            wait("the gateway serves", functools.partial(gateway.run_by_driver, "SELECT 1"))
        script = """for row in $(seq $1 2 20000); do [ -e stop ] && break; echo "INSERT INTO shop.t VALUES ($row);"; echo $row >> sent
            sleep 0.02; done | mariadb --no-defaults --skip-ssl -h$2 -P$3 -uapp 2>&1"""
        sessions = [subprocess.Popen(["sh", "-c", script, "sh", str(first), gateway.host, str(gateway.mysql_port)], cwd=nodes.home, text=True,
                                     stdout=subprocess.PIPE) for first, gateway in enumerate(gateways)]

        def install(binary: str) -> None:
            Path(shutil.copy(binary, nodes.home / "next")).replace(installed)
            output(installed, "restart", address, "--rolling", "--yes")
            version = output(installed, "--version").split()[1]

            def is_complete(node: Node) -> bool:
                status = node.status()
                return status["version"] == version and status["protocol.cluster"] == status["protocol"]

            wait(f"all nodes run {version} and use its protocol", lambda: all(map(is_complete, nodes.nodes)))

        def require_values(expected: str) -> None:
            found = [node.run_by_driver(VALUES_SQL) for node in nodes.nodes + gateways]
            require(set(found) == {expected}, f"new sessions have {found}, not {expected}")
            output(installed, "config", "diff", address)
            require_histories(nodes, str(installed), "lock_wait_timeout")

        try:
            wait("the sessions write", lambda: {("0",), ("1",)} <= set(map(tuple, nodes.master().run("SELECT id FROM shop.t"))))
            install(new)
            require_values("+03:00 7 32 77")
            output(installed, "config", "set", address, "database.options.long_query_time", "5")
            require_values("+03:00 5 32 77")
            if commit == LATEST:
                # A step that Docs/Upgrading.md lists for the way back belongs here.
                output(installed, "config", "set", address, "events.alarmDelayMs", "20000")
                install(release_binary(commit))
                require_values("+03:00 5 32 77")
        finally:
            (nodes.home / "stop").touch()
            errors = "".join(session.communicate(timeout=60)[0] for session in sessions)
        require(not errors, f"a session got {errors}")
        sent = sorted(map(int, (nodes.home / "sent").read_text().split()))
        require([int(row[0]) for row in nodes.master().run("SELECT id FROM shop.t ORDER BY id")] == sent, "the rows differ from those that were sent")
    print(f"{commit}: the manual's upgrade has kept all settings, and {len(sent)} inserts through gateways got no error", flush=True)


def delete_ids_early(commit: str, new: str) -> None:
    """The release takes a missing ID for a write that has not committed, as a gateway and as a master."""
    old = release_binary(commit)
    with cluster(dict(SETTINGS)) as nodes:
        for binary in (new, old, new):
            nodes.add(binary)
        count = write_through_failovers(Testbed(new, nodes), itertools.count(), [old, new])
    print(f"{commit}: {count} writes through gateways of both releases were stored once in three failovers", flush=True)


def replace_views(commit: str, new: str) -> None:
    """The release's unit forbids chown, so its master logs the replacement of a view with an error, and its slave fails with one."""
    with cluster(dict(SETTINGS)) as nodes:
        repository = nodes.home / "repository"
        nodes.settings["backup"] = {"repository": str(repository)}
        nodes.may_chown = False
        writer = found(nodes, commit)
        first, second, third = nodes.nodes
        wait("the old release has a base backup", lambda: "base backup of" in output(first.binary, "backup", "list", "--repository", repository))
        first.run("CREATE VIEW shop.v AS SELECT 0")

        def replace_view(number: int, error: str) -> None:
            reply = ""
            try:
                nodes.master().run(f"CREATE OR REPLACE VIEW shop.v AS SELECT {number}")
            except CheckError as failure:
                reply = str(failure)
            require(error in reply and bool(error) == bool(reply), f"replacement {number} has the reply {reply or 'OK'}")
            for node in nodes.nodes:

                def has_view(node: Node = node) -> bool:
                    return node.run_in_database("SELECT * FROM shop.v") == [str(number)]

                wait(f"node {node.number} has replacement {number}", has_view)
            writer.wait_for_writes()

        def count_snapshots() -> list[int]:
            """A slave that makes a base backup receives a snapshot too, but does not log this line."""
            return [node.log.read_text().count('msg="taking a snapshot"') for node in (second, third)]

        snapshots = count_snapshots()
        replace_view(1, "ERR 35")
        # A node that restarts itself gets the new program in its former sandbox.
        second.may_chown = True
        replace_all(nodes, new)
        writer.wait_for_writes()
        if nodes.master() is not second:
            nodes.master().run(".switchover 2")
        replace_view(2, "")
        require(snapshots == count_snapshots(), "a new node has rebuilt itself")
        require("restart" in third.status()["health"], f"node 3 does not report its sandbox: {third.status()['health']}")
        writer.finish()
        writer.require_nothing_lost()
        nodes.verify(new)
        restore_and_compare(nodes, new, repository, set(writer.acknowledged))
        require(nodes.nodes[-1].run("SELECT * FROM shop.v") == [["2"]], "the restored cluster has a former view")
    print(f"{commit}: the views that it has replaced in its sandbox replicate and restore", flush=True)


def record(commit: str) -> None:
    """Stores the release's flags, keys, status fields, metrics and state files as golden files."""
    binary, target = release_binary(commit), ROOT / "Tests/Unit/ReleasedFormatTests/Golden" / commit

    def flags(*command: str) -> set[str]:
        text = output(binary, *command, "--help")
        own = {" ".join([*command, flag]) for flag in re.findall(r"--[a-z-]+", text.partition("SUBCOMMANDS:")[0])}
        return own.union(*(flags(*command, name) for name in re.findall(r"(?m)^  ([a-z-]+)(?: \(default\))?  ", text.partition("SUBCOMMANDS:")[2])))

    def store(name: str, lines: set[str]) -> None:
        target.mkdir(parents=True, exist_ok=True)
        (target / name).write_text("".join(f"{line}\n" for line in sorted(lines)))

    def metrics(port: int) -> set[str]:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics") as page:
            return set(re.findall(r"(?m)^# TYPE (.*)", page.read().decode()))

    store("flags.txt", flags())
    with cluster(SETTINGS) as nodes:
        found(nodes, commit).finish()
        nodes.master().run(".switchover 2")
        nodes.master().run("INSERT INTO shop.t VALUES (-1)")
        nodes.wait_until_well()
        if has_histories(commit):
            mark_activity(nodes)
        master, slave = nodes.nodes[1], nodes.nodes[2]
        store("keys.txt", {line.split()[0] for line in output(binary, "check-config", str(slave.data.with_suffix(".json"))).splitlines()[2:]})
        store("commands.txt", {row[0].split()[0] for row in slave.run(".help") if row[0].startswith(".")})
        for role, node in (("master", master), ("slave", slave)):
            store(f"status-{role}.txt", {name for name in node.status() if not re.fullmatch(r"slave\.\d+|binlog\..*", name)})
            store(f"metrics-{role}.txt", metrics(node.port + 200))
        for gateway in nodes.gateways:
            gateway.stop()
            gateway.settings["http"] = {"listen": gateway.address}
            gateway.start()
            store("metrics-gateway.txt", wait("the gateway has metrics", functools.partial(metrics, gateway.port)))
            shutil.copy(gateway.data / "gateway.members", target)
        slave.stop()
        shutil.copytree(slave.data / "journal", target / "data/journal", dirs_exist_ok=True)
        for name in ("node.state", "members", "journal.mark", *(["cluster.config"] if has_gateways(commit) else [])):
            shutil.copy(slave.data / name, target / "data")
        for file in marked_activity(slave):
            copy = target / "data" / file.relative_to(slave.data)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, copy)


@exit_on_failure("upgrade")
def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/test/upgrade.sh", description=__doc__)
    parser.add_argument("--record", metavar="COMMIT", help="write the golden files of that commit instead")
    parser.add_argument("releases", nargs="?", choices=["latest", "all"], default="all", help="the releases to test against; all by default")
    arguments = parser.parse_args()
    new = os.environ["DDBNODE"]
    if arguments.record:
        record(arguments.record)
        return
    for commit in [LATEST] if arguments.releases == "latest" else reversed(RELEASES):
        if commit in PROTOCOLS:
            follow_manual(commit, new)
            roll_forward(commit, new)
            delete_ids_early(commit, new)
        else:
            meet_early_release(commit, new)
        if commit == "e8fe27b":
            refuse_gateway_and_rolling_restart(commit, new)
            keep_settings_in_full_stop(commit, new)
            replace_views(commit, new)
        if commit in ("0543cd3", "a461fd2", "e8fe27b"):
            serve_gateway_after_upgrade(commit, new)
        stop_all(commit, new)


if __name__ == "__main__":
    main()
