"""A cluster of three small nodes and a plain server, with access to each database's own socket."""

import contextlib
import getpass
import re
import signal
import time
import urllib.request
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import PORTS, Cluster, Node, cluster
from ScriptHarness.network import free_port
from ScriptHarness.processes import spawn, stop
from ScriptHarness.server import install_database, server_command

from .client import Client, Reply
from .crowd import Crowd

# The node refuses nondeterministic DDL with this error, which is a legal outcome.
NOT_REPEATABLE = 1235
SYNTAX_ERROR = 1064
PATIENCE_SECONDS = 120
SMALL = {"innodb_buffer_pool_size": "64M", "innodb_log_file_size": "16M"}
# The timeouts are long, so that a busy machine causes neither an election nor an error.
SETTINGS: dict[str, Any] = {
    "database": {"options": SMALL},
    "failover": {"electionTimeoutMs": 3000, "clientWaitMs": 60000, "databaseTimeoutMs": 60000},
    "replication": {"ackTimeoutMs": 60000},
    "session": {"readYourWritesMs": 60000},
    "limits": {"diskFreeBytesMin": 0},
}


class ServerCrashError(Exception):
    """The generated statements crash a plain MariaDB server too, so the rest of the seed says nothing about the product."""


def connect(node: Node, database: str = "") -> Client:
    """A driver's session on the node."""
    return Client((node.host, node.mysql_port), database, user=node.account[0], password=node.account[1])


def database_socket(node: Node) -> Path:
    return node.data / "mariadb.sock"


def metric(node: Node, name: str) -> int:
    with urllib.request.urlopen(f"http://{node.host}:{node.port + 200}/metrics", timeout=60) as response:
        found = re.search(rf"^{re.escape(name)} (\d+)", response.read().decode(), re.MULTILINE)
    require(found, f"node {node.number} has no metric {name}")
    return int(found[1]) if found else 0


def crash_report(log: Path) -> str:
    """The signal, the top of the stack and the statement that mariadbd has logged so far, or nothing if it has not crashed."""
    _, found, rest = (log.read_text(errors="replace") if log.exists() else "").partition("got signal")
    frames = [line.partition("(")[2][:60] for line in rest.splitlines() if "(_Z" in line]
    queries = [line[:300] for line in rest.splitlines() if line.startswith("Query (")]
    return found and f"{found}{rest.splitlines()[0]} {' '.join(frames[:6] + queries[:1])}"


def create(client: Client, database: str, statements: Sequence[str]) -> list[Reply]:
    """Creates a database with a generated schema. An object that is refused, or that depends on a refused one, is left out."""
    client.rows(f"CREATE DATABASE {database}")
    client.rows(f"USE {database}")
    replies = [client.run(sql) for sql in statements]
    for sql, reply in zip(statements, replies, strict=True):
        require(reply.error != SYNTAX_ERROR, f"{sql}: {reply}")
    return replies


def roll_back_prepared(client: Client, prefix: str = "") -> None:
    """Rolls back the prepared XA transactions that broken sessions left behind."""
    for *_, xid in client.run("XA RECOVER").rows:
        if xid and xid.startswith(prefix):
            client.run(f"XA ROLLBACK '{xid}'")


def write_mark(client: Client) -> int:
    """Commits a new number. A server that has it has applied all earlier transactions too."""
    mark = time.time_ns()
    client.rows(f"INSERT INTO marks.marks VALUES ({mark})")
    return mark


def create_marks(client: Client) -> None:
    client.rows("CREATE DATABASE IF NOT EXISTS marks")
    client.rows("CREATE TABLE IF NOT EXISTS marks.marks (mark BIGINT PRIMARY KEY)")


def has_mark(socket: Path, mark: int) -> bool:
    with Client(socket) as client:
        return bool(client.rows(f"SELECT 1 FROM marks.marks WHERE mark = {mark}"))


class Testbed:
    def __init__(self, binary: str, nodes: Cluster) -> None:
        self.binary, self.cluster = binary, nodes
        while len(nodes.nodes) < 3:
            nodes.add(binary)
        nodes.wait_until_well()
        self.inodes: dict[int, list[int]] = {}
        self.rebuilds()
        with connect(self.master()) as client:
            create_marks(client)

    @property
    def nodes(self) -> list[Node]:
        return self.cluster.nodes

    def master(self) -> Node:
        return self.cluster.master()

    def slaves(self) -> list[Node]:
        master = self.master()
        return [node for node in self.nodes if node is not master]

    def revive(self, node: Node) -> None:
        node.start().wait_until_serving()
        self.cluster.wait_until_well()

    def require_no_crash(self) -> None:
        for node in self.nodes:
            report = crash_report(node.data / "mariadb.log")
            require(not report, f"the database of node {node.number} crashed: {report}")

    def rebuilds(self) -> dict[int, int]:
        """How often each node's database has been replaced. A snapshot arrives in a new directory, which has another inode."""
        for node in self.nodes:
            if (inode := (node.data / "mariadb").stat().st_ino) != self.inodes.setdefault(node.number, [inode])[-1]:
                self.inodes[node.number].append(inode)
        return {number: len(inodes) - 1 for number, inodes in self.inodes.items()}

    def require_no_rebuild(self, excused: Collection[Node] = ()) -> None:
        rebuilt = [node for node in self.nodes if self.rebuilds()[node.number] and node not in excused]
        require(not rebuilt, f"a slave rebuilt itself; the counts by node are {self.rebuilds()}")

    def wait_until_compared(self) -> None:
        """Release 0.4.0 compares nothing, and has no such field."""
        wait("all definitions are compared", lambda: self.master().status().get("verify.definitions", "current") == "current", PATIENCE_SECONDS)

    def require_no_report(self) -> None:
        for node in self.nodes:
            lines = node.log.read_text(errors="replace").splitlines()
            reports = [line for line in lines if "a difference was found" in line or "has another shape" in line]
            require(not reports, f"node {node.number} has reported a difference that the oracle has not found: {reports[:1]}")

    def require_nothing_prepared(self) -> None:
        for node in self.nodes:
            with Client(database_socket(node)) as client:
                require(not (found := client.rows("XA RECOVER")), f"node {node.number} still holds the XA transactions {found}")

    def catch_up(self) -> int:
        """Waits until every running node has applied all that the master has, and returns the mark that shows it. A crash ends the wait."""
        with connect(self.master()) as client:
            mark = write_mark(client)
        for node in self.nodes:
            def is_settled(node: Node = node) -> bool:
                return not node.is_running or bool(crash_report(node.data / "mariadb.log")) or has_mark(database_socket(node), mark)

            try:
                wait(f"node {node.number} applies what the master has", is_settled, PATIENCE_SECONDS / 2)
            except CheckError as error:
                raise CheckError(f"{error}; its health is: {node.status()['health']}") from error
        self.require_no_crash()
        return mark


@contextlib.contextmanager
def crowded(bed: Testbed) -> Iterator[None]:
    """With --pool, other sessions use each node's whole pool, so that those of the oracle are parked."""
    if "pool" not in SETTINGS:
        yield
        return
    with Crowd([partial(connect, node) for node in bed.nodes], SETTINGS["pool"]["connectionsMax"]):
        yield
        counts = [metric(node, "ddbnode_sessions_parked_total") for node in bed.nodes if node.is_running]
    print(f"  the nodes have parked {counts} sessions since their last start", flush=True)


@contextlib.contextmanager
def testbed(binary: str, settings: dict[str, Any] | None = None) -> Iterator[Testbed]:
    with cluster(SETTINGS | (settings or {})) as nodes:
        bed = Testbed(binary, nodes)
        with crowded(bed):
            yield bed
        bed.require_no_report()


@contextlib.contextmanager
def plain_server(home: Path, server_id: int = 1000, options: dict[str, str] | None = None) -> Iterator[Path]:
    """Runs a stock mariadbd with a node's character set and binlog format, and yields its socket. Its log is next to the socket."""
    data, user = home / f"plain{server_id}", getpass.getuser()
    socket = data.with_suffix(".sock")
    install_database(data, "--auth-root-authentication-method=normal", f"--user={user}", "--innodb-log-file-size=16M")
    process = spawn(data.with_suffix(".log"), server_command(
        free_port(PORTS), datadir=data, socket=socket, tmpdir=home, user=user, server_id=server_id, log_bin="binlog", binlog_format="ROW",
        log_bin_trust_function_creators=1,
        **{"character_set_server": "utf8mb4", "collation_server": "utf8mb4_general_ci", **SMALL, **(options or {})}))
    try:
        wait("the plain server starts", lambda: Client(socket)).close()
        yield socket
    finally:
        stop([process], signal.SIGKILL)
