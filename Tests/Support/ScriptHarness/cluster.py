"""Nodes and clusters. Each node has its own binary and configuration."""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .checks import CheckError, require, wait
from .network import LOOPBACK, Host, claim, free_port
from .processes import Child, forbid_chown, output, spawn, stop

ROOT = Path(__file__).resolve().parents[3]
# The default ports, below those of the other tests. By default a node also uses its port plus 100 and plus 200.
FIRST_PORT = claim(range(3400, 5800, 300))
PORTS = iter([port for _ in range(50) for port in range(FIRST_PORT, FIRST_PORT + 100)])


def node_command(binary: str, *flags: object, namespace: str | None = None) -> list[object]:
    return [*(["ip", "netns", "exec", namespace] if namespace else []), binary, *flags, "--no-console"]


class Node:
    # The user and the password of an application's sessions.
    account = ("app", "")

    def __init__(self, home: Path, number: int, binary: str, master: Node | None, settings: dict[str, Any], host: Host = LOOPBACK,
                 port: int | None = None, mysql_port: int | None = None, environment: dict[str, str] | None = None) -> None:
        self.number, self.binary, self.environment = number, binary, environment
        self.host, self.namespace = host
        self.port: int = port or free_port(PORTS, (0, 100, 200))
        self.mysql_port = mysql_port or self.port + 100
        self.address: str = f"{host.address}:{self.port}"
        self.data, self.log = home / f"node{number}", home / f"node{number}.log"
        role = {"role": "slave", "master": master.address} if master else {"role": "master"}
        mysql = {"mysql": {"listen": f"{host.address}:{mysql_port}"}} if mysql_port else {}
        self.settings: dict[str, Any] = {**role, "id": number, "listen": self.address, "data": str(self.data), **mysql, **settings}
        self.process: Child | None = None
        self.may_chown = True

    def configure(self) -> list[object]:
        """Writes the configuration file and returns the command line."""
        file = self.data.with_suffix(".json")
        file.write_text(json.dumps(self.settings))
        file.chmod(0o600)
        return node_command(self.binary, "--config", file, namespace=self.namespace)

    def start(self) -> Node:
        self.process = spawn(self.log, self.configure(), env=self.environment, preexec_fn=None if self.may_chown else forbid_chown)
        return self

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        require(self.process is None or stop([self.process], how), f"node {self.number} did not stop in time and was killed")

    def power_off(self) -> None:
        """Kills the node and its database with SIGKILL."""
        database = int((self.data / "mariadb/mariadb.pid").read_text())
        self.stop(signal.SIGKILL)
        with contextlib.suppress(ProcessLookupError):
            os.kill(database, signal.SIGKILL)

    def connect(self) -> socket.socket:
        """If the node has accounts, the connection uses the operators' socket, which needs none."""
        has_accounts = self.settings.get("authentication") == "accounts"
        connection = socket.socket(socket.AF_UNIX if has_accounts else socket.AF_INET)
        connection.settimeout(60)
        try:
            connection.connect(str(self.data / "node.sock") if has_accounts else (self.host, self.port))
        except OSError:
            connection.close()
            raise
        return connection

    def run(self, *requests: str) -> list[list[str]]:
        """Sends the requests on one connection of the text protocol, and returns the rows of the last reply."""
        rows: list[list[str]] = []
        with self.connect() as connection, connection.makefile(errors="replace") as replies:
            for request in requests:
                connection.sendall(request.encode() + b"\n")
                rows, line = [], replies.readline()
                if line.startswith("ROWS"):
                    while (line := replies.readline()) and not line.startswith("\\. "):
                        rows.append(line.rstrip("\n").split("\t"))
                require(line and not line.startswith(("ERR", "\\. ERR")), f"node {self.number}: {request[:80]}: {line.strip() or 'no reply'}")
        return rows

    def run_by_driver(self, sql: str) -> str:
        command = ["mariadb", "--no-defaults", "--skip-ssl", f"-h{self.host}", f"-P{self.mysql_port}", "-uapp", "-Ne", sql]
        result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        require(result.returncode == 0, f"node {self.number}: {sql[:80]}: {result.stderr.strip()}")
        return result.stdout.strip()

    def run_in_database(self, sql: str) -> list[str]:
        """Returns lines from the node's own MariaDB. The node itself forwards reads to the master while that is down or behind."""
        return output("mariadb", "--no-defaults", "--skip-ssl", "-uroot", "-S", self.data / "mariadb.sock", "-Ne", sql).splitlines()

    def status(self) -> dict[str, str]:
        return {row[0]: row[1] for row in self.run(".status")}

    def wait_until_serving(self) -> Node:
        wait(f"node {self.number} serves", lambda: not self.is_running or self.run("SELECT 1"))
        require(self.is_running, f"node {self.number} ended: {self.log.read_text(errors='replace')[-400:]}")
        return self

    def took_snapshot(self) -> bool:
        return "receiving a snapshot" in self.log.read_text(errors="replace")


class Cluster:
    def __init__(self, home: Path, settings: dict[str, Any]) -> None:
        self.home, self.settings = home, settings
        self.nodes: list[Node] = []
        self.gateways: list[Node] = []
        self.may_chown = True

    def add(self, binary: str, by_snapshot: bool = False) -> Node:
        """Starts another node. The first one bootstraps the cluster."""
        settings = {**self.settings, **({"replication": {"snapshotAfterTransactions": 0}} if by_snapshot else {})}
        node = Node(self.home, len(self.nodes) + 1, binary, self.master() if self.nodes else None, settings)
        self.nodes.append(node)
        node.start().wait_until_serving()
        if by_snapshot:
            # A new slave forwards its clients to the master before its snapshot has begun.
            wait(f"node {node.number} runs on a snapshot", lambda: "the snapshot is in use" in node.log.read_text(errors="replace"))
            node.wait_until_serving()
        # As root, mariadb-install-db needs chown, so only the second start is without it.
        if not self.may_chown:
            node.stop()
            node.may_chown = False
            node.start().wait_until_serving()
        return node

    def add_gateway(self, binary: str, has_http: bool = False, **settings: Any) -> Node:
        """Starts a gateway, with a key if the cluster has a secret, and does not wait until it serves."""
        master, gateway = self.master(), Node(self.home, 100 + len(self.gateways), binary, None, {})
        gateway.settings = {
            "role": "gateway", "master": master.address, "data": str(gateway.data), "mysql": {"listen": f"{gateway.host}:{gateway.mysql_port}"},
            "http": {"listen": f"{gateway.host}:{gateway.port + 200}" if has_http else "off"}, **settings}
        if "cluster" in self.settings:
            token = re.findall(r"ddb2:\S+", output(master.binary, "token", "create", master.data, "--gateway"))[0]
            gateway.settings["gateway"] = {"key": re.findall(r"ddbkey1:\S+", output(binary, "gateway", "key", token))[0]}
        self.gateways.append(gateway)
        return gateway.start()

    def master(self) -> Node:
        found: list[Node] = []

        def find() -> bool:
            found[:] = [node for node in self.nodes if node.is_running and node.status()["role"] == "master"]
            return len(found) == 1 and bool(found[0].run("SELECT 1"))

        wait("one node is master", find)
        return found[0]

    def wait_until_well(self) -> None:
        def check() -> bool:
            for node in self.nodes:
                status = node.status()
                require(status["health"].startswith("All is well"), f"node {node.number}: {status['health']}")
                require(status["members"].count("voter") == len(self.nodes), f"node {node.number}: {status['members']}")
            return True

        wait("all is well", check)

    def verify(self, binary: str) -> None:
        output(binary, "verify", self.master().address)

    def problems(self) -> str:
        """The last warnings and errors in the nodes' logs, and the last lines of a node that has ended."""
        lines = []
        for node in self.nodes + self.gateways:
            log = node.log.read_text(errors="replace").splitlines()
            found = [line for line in log if "level=error" in line or "level=warning" in line][-4:]
            if node.process and not node.is_running:
                crash = [line for line in log if not line.startswith("time=")][:12]
                found += [f"it has ended with status {node.process.poll()}", *(crash or log[-2:])]
            lines += [f"  node {node.number}: {line[:400]}" for line in found]
        return "\n".join(lines)


@contextlib.contextmanager
def cluster(settings: dict[str, Any]) -> Iterator[Cluster]:
    """An empty cluster in a temporary directory. Its nodes end with the block, and a failure quotes their logs."""
    with tempfile.TemporaryDirectory(prefix="ddbaccept-", ignore_cleanup_errors=True) as home:
        nodes = Cluster(Path(home), settings)
        try:
            yield nodes
        except (CheckError, OSError, subprocess.TimeoutExpired) as error:
            callers = [] if isinstance(error, CheckError) else traceback.extract_tb(error.__traceback__)[1:]
            place = "".join(f"\n  in {Path(frame.filename).name}:{frame.lineno}" for frame in callers if frame.filename.startswith(str(ROOT)))
            raise CheckError(f"{error}{place}\n{nodes.problems()}") from error
        finally:
            for node in nodes.nodes + nodes.gateways:
                node.stop(signal.SIGKILL)
