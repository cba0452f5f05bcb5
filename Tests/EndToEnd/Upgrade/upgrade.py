"""Tests this build against the released commits, which it builds from the repository's history.

It opens the data directories of each release, and rolls clusters forward under writes, with backups on where the release has them.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import urllib.request
from pathlib import Path

from ScriptHarness.checks import CheckError, exit_on_failure, require, wait
from ScriptHarness.cluster import ROOT, Cluster, Node, cluster

# Oldest first.
RELEASES = ["92cd3bd", "0543cd3", "a461fd2"]
# The releases that run in one cluster with this build, each with the newest protocol version that it speaks.
PROTOCOLS = {"0543cd3": "1", "a461fd2": "2"}
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "ddbnode", "releases")
SETTINGS = {"database": {"options": {"innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M"}}}
SCHEMA = ["CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY)", "CREATE USER clerk@localhost IDENTIFIED BY 'secret'"]


def release_binary(commit: str) -> str:
    binary = CACHE / commit / "ddbnode"
    if not binary.exists():
        print(f"building {commit}; this takes a few minutes, once", flush=True)
        archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], capture_output=True, check=False)
        require(archive.returncode == 0, f"commit {commit} is not in this clone; run git fetch --unshallow")
        with tempfile.TemporaryDirectory() as source:
            subprocess.run(["tar", "-xC", source], input=archive.stdout, check=True)
            command = ["swift", "build", "-debug-info-format", "none", "--static-swift-stdlib", "--product", "ddbnode"]
            build = subprocess.run(command, cwd=source, capture_output=True, text=True, check=False)
            require(build.returncode == 0, f"{commit} does not build: {(build.stdout + build.stderr)[-2000:]}")
            binary.parent.mkdir(parents=True, exist_ok=True)
            Path(shutil.copy(f"{source}/.build/debug/ddbnode", binary.with_suffix(".new"))).rename(binary)
    return str(binary)


def output(binary: str, *arguments: str) -> str:
    result = subprocess.run([binary, *arguments], capture_output=True, text=True, timeout=300, stdin=subprocess.DEVNULL, check=False)
    require(result.returncode == 0, f"{' '.join(arguments[:2])}: {(result.stdout + result.stderr).strip()[-400:]}")
    return result.stdout


class Writer(threading.Thread):
    """Inserts rows through every node in turn, and remembers which were acknowledged."""

    ROWS_MAX = 200_000

    def __init__(self, nodes: Cluster) -> None:
        super().__init__(daemon=True)
        self.nodes, self.stopping = nodes, threading.Event()
        self.acknowledged: dict[int, Node] = {}

    def run(self) -> None:
        for row in range(self.ROWS_MAX):
            if self.stopping.wait(0.01):
                return
            node = self.nodes.nodes[row % len(self.nodes.nodes)]
            try:
                node.run(f"INSERT INTO shop.t VALUES ({row})")
            except (CheckError, OSError):
                continue
            self.acknowledged[row] = node

    def wait_for_writes(self) -> None:
        """Waits until every node has taken another write."""
        before = len(self.acknowledged)
        wait("every node takes a write", lambda: set(list(self.acknowledged.values())[before:]) == set(self.nodes.nodes))

    def finish(self) -> None:
        self.stopping.set()
        self.join()

    def require_nothing_lost(self) -> None:
        for node in self.nodes.nodes:

            def has_all(node: Node = node) -> bool:
                return self.acknowledged.keys() <= {int(row[0]) for row in node.run("SELECT id FROM shop.t")}

            wait(f"node {node.number} has every acknowledged row", has_all)


def found(nodes: Cluster, binary: str) -> Writer:
    nodes.add(binary).run(*SCHEMA)
    nodes.add(binary)
    nodes.add(binary)
    nodes.wait_until_well()
    writer = Writer(nodes)
    writer.start()
    writer.wait_for_writes()
    return writer


def replace(node: Node, binary: str) -> None:
    node.stop()
    node.binary = binary
    node.start().wait_until_serving()


def stop_all(commit: str, new: str) -> None:
    """This build opens the release's data directories, whether their nodes stopped or crashed."""
    with cluster(SETTINGS) as nodes:
        writer = found(nodes, release_binary(commit))
        nodes.nodes[2].stop(signal.SIGKILL)
        nodes.nodes[1].stop()
        nodes.nodes[0].stop()
        writer.finish()
        for node in nodes.nodes:
            node.binary = new
            node.start()
        nodes.wait_until_well()
        nodes.add(new, by_snapshot=True).run("INSERT INTO shop.t VALUES (-1)")
        writer.require_nothing_lost()
        require(all(node.run("SELECT 1 FROM mysql.user WHERE User = 'clerk'") for node in nodes.nodes), "an account is gone")
        nodes.verify(new)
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
                return "build older than 0543cd3" in log.read_text()

            wait("the log names the old release", names_release)
    print(f"{commit}: a node that meets it says so", flush=True)


def serve_gateway_after_upgrade(commit: str, new: str) -> None:
    """A gateway tells its application that the cluster is too old, and serves once the cluster is upgraded."""
    with cluster(SETTINGS) as nodes:
        node = nodes.add(release_binary(commit))
        gateway = Node(nodes.home, 2, new, None, {})
        gateway.settings = {
            "role": "gateway", "master": node.address, "data": str(gateway.data), "mysql": {"listen": f"127.0.0.1:{gateway.mysql_port}"},
            "http": {"listen": "off"}, "failover": {"clientWaitMs": 1000}}
        nodes.nodes.append(gateway.start())

        def names_release() -> bool:
            try:
                return not gateway.run_by_driver("SELECT 1")
            except CheckError as error:
                return "too old for gateways" in str(error)

        wait("the application's error names the old release", names_release, 30)
        replace(node, new)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1") == "1", 30)
    print(f"{commit}: a gateway says that it is too old", flush=True)


def repository_format(repository: Path) -> str:
    return dict(line.split("=") for line in (repository / "ddbnode-repository").read_text().splitlines())["format"]


def restore_and_compare(nodes: Cluster, binary: str, repository: Path, acknowledged: set[int]) -> None:
    """The old release's base backup and the archive that both releases wrote restore to every acknowledged row."""
    master = nodes.master()
    wait("the log is archived", lambda: (status := master.status())["backup.archived"] == status["applied"])
    for node in nodes.nodes:
        node.stop()
    restored = Node(nodes.home, 4, binary, None, SETTINGS)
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
        # The releases read this file differently.
        secret.write_text("\ufeffthe secret of these nodes\n\n")
        secret.chmod(0o600)
        nodes.settings["cluster"] = {"secretFile": str(secret)}
        if commit != "0543cd3":
            nodes.settings["backup"] = {"repository": str(repository)}
        writer = found(nodes, old)
        first, second, third = nodes.nodes
        if "backup" in nodes.settings:
            wait("the old release has a base backup", lambda: "base backup of" in output(old, "backup", "list", "--repository", str(repository)))

        def settle() -> None:
            nodes.wait_until_well()
            writer.wait_for_writes()
            for node in nodes.nodes:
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
        # Each of the two slaves gets its snapshot from the other one.
        rebuild(second)
        rebuild(third)
        crash_master()
        if nodes.master() is not second:
            nodes.master().run(".switchover 2")
        settle()
        require(nodes.master() is second and second.status()["protocol.cluster"] == PROTOCOLS[commit], "the new release does not lead the old one")
        nodes.verify(new)
        replace(third, new)
        settle()
        crash_master()
        require("backup" not in nodes.settings or repository_format(repository) == "1", "the repository's format rose too early")
        replace(first, new)
        settle()
        wait("the repository has format 2", lambda: "backup" not in nodes.settings or repository_format(repository) == "2")
        wait("all nodes use the new protocol", lambda: all(node.status()["protocol.cluster"] == node.status()["protocol"] for node in nodes.nodes))
        writer.finish()
        writer.require_nothing_lost()
        nodes.verify(new)
        if "backup" in nodes.settings:
            restore_and_compare(nodes, new, repository, set(writer.acknowledged))
        print(f"{commit}: rolled forward, with all {len(writer.acknowledged)} acknowledged rows", flush=True)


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

    store("flags.txt", flags())
    with cluster(SETTINGS) as nodes:
        found(nodes, binary).finish()
        nodes.master().run(".switchover 2")
        nodes.master().run("INSERT INTO shop.t VALUES (-1)")
        nodes.wait_until_well()
        master, slave = nodes.nodes[1], nodes.nodes[2]
        store("keys.txt", {line.split()[0] for line in output(binary, "check-config", str(slave.data.with_suffix(".json"))).splitlines()[2:]})
        store("commands.txt", {row[0].split()[0] for row in slave.run(".help") if row[0].startswith(".")})
        for role, node in (("master", master), ("slave", slave)):
            store(f"status-{role}.txt", {name for name in node.status() if not re.fullmatch(r"slave\.\d+|binlog\..*", name)})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{node.port + 200}/metrics") as page:
                store(f"metrics-{role}.txt", set(re.findall(r"(?m)^# TYPE (.*)", page.read().decode())))
        slave.stop()
        shutil.copytree(slave.data / "journal", target / "data/journal", dirs_exist_ok=True)
        for name in ("node.state", "members", "journal.mark"):
            shutil.copy(slave.data / name, target / "data")


@exit_on_failure("upgrade")
def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/test/upgrade.sh", description=__doc__)
    parser.add_argument("--record", metavar="COMMIT", help="write the golden files of that commit instead")
    arguments = parser.parse_args()
    new = os.environ["DDBNODE"]
    if arguments.record:
        record(arguments.record)
        return
    for commit in reversed(PROTOCOLS):
        roll_forward(commit, new)
        serve_gateway_after_upgrade(commit, new)
    for commit in reversed(RELEASES):
        stop_all(commit, new)
    meet_early_release(RELEASES[0], new)


if __name__ == "__main__":
    main()
