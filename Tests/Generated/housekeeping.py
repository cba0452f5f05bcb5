"""The oracle `housekeeping`: a request that drivers send around their queries survives the loss of the master, as far as the manual promises."""

import contextlib
import http.client
import os
import resource
import signal
import struct
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from threading import Event

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import PORTS, Cluster, Node, cluster
from ScriptHarness.network import LOOPBACK, free_port

from . import commands
from .client import AUTOCOMMIT, CONNECTION_LOST, IN_TRANS, UTF8MB4_GENERAL_CI, Address, Client, LoginError, Reply
from .drivers import HAS_WRITTEN, IDLE, IMPLICIT, READ, REQUESTS, STATES, WRITE, Request
from .logins import PASSWORD, create_operator
from .relay import Relay, relay
from .testbed import PATIENCE_SECONDS, SETTINGS, plain_server

ACCOUNTS = {"authentication": "accounts", "cluster": {"secret": "the secret of these nodes"}}
# A moment is the turn that the relay drops. A login and a change of user take several round trips.
MOMENTS = {None: "it was answered", 0: "the request is lost", 1: "the reply is lost", 2: "the second request is lost", 3: "the second reply is lost"}
LOGINS = ("LOGIN", "COM_CHANGE_USER")
# A gateway answers these by itself, so they cannot be in flight.
LOCAL_COMMANDS = ("COM_PING", "COM_SET_OPTION", "COM_STMT_RESET", "COM_STMT_CLOSE", "COM_RESET_CONNECTION")
# It answers these too if they have nothing to end. The transaction must then begin on the next master.
DEFERRED = {(text, state) for text in ("BEGIN", "START TRANSACTION", "start transaction;") for state in ("new", "used")}
# A node has its own default for wait_timeout, so the probe asks only for the value that a driver sets.
PROBE = ("SELECT @@autocommit, @@in_transaction, DATABASE(), CURRENT_USER(), @@tx_isolation, @@tx_read_only, @@time_zone, @@sql_mode, "
         "@@character_set_client, @@collation_connection, @@character_set_results, @@wait_timeout = 2147483")
# The second write stays only if autocommit is on.
ENDING = [PROBE, READ, WRITE, "COMMIT", WRITE, "ROLLBACK", PROBE]
UNKNOWN_OUTCOME, ROLLED_BACK = 1927, 1213
# These requests commit a transaction that has written, but carry no ID, so their outcome is unknown. Applications.md lists them.
UNKNOWN_COMMITS = {(text, state) for text in ("BEGIN", "SET autocommit=1", "COMMIT AND CHAIN") for state in HAS_WRITTEN}
# Once such a request has been answered, its transaction is not replayed. Applications.md admits neither a consistent snapshot, nor a change of a
# session variable or of the database within a transaction, nor a reply that changes, as the server's statistics do.
NOT_REPLAYED = {
    *(("COM_STATISTICS", state) for state in HAS_WRITTEN),
    *(("START TRANSACTION WITH CONSISTENT SNAPSHOT", state) for state in IDLE),
    *((text, state) for text in ("SET AUTOCOMMIT = 0", "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "COM_INIT_DB other")
      for state in IMPLICIT)}


@dataclass
class Session:
    request: Request
    state: str
    moment: int | None
    row: int
    address: Address
    client: Client | None = None
    replies: list[tuple[str, str]] = field(default_factory=list)

    def perform(self, text: str) -> Reply:
        command, _, argument = text.partition(" ")
        if command == "LOGIN":
            self.client = Client(self.address, "shop", user="visitor", password=PASSWORD)
            return Reply()
        if not (client := self.client):
            return Reply(CONNECTION_LOST, "there is no connection")
        handle = struct.pack("<I", client.handles.get(argument, 0))
        match command:
            case "COM_PING":
                return client.ping()
            case "COM_INIT_DB":
                return client.request(b"\x02" + argument.encode())
            case "COM_RESET_CONNECTION":
                return client.request(b"\x1f")
            case "COM_CHANGE_USER":
                client.change_user("guest", PASSWORD, "other", UTF8MB4_GENERAL_CI)
                return Reply()
            case "COM_STATISTICS" | "COM_SET_OPTION":
                client.send(b"\x1b" + struct.pack("<H", int(argument)) if argument else b"\x09", 0)
                return client.error(packet) if (packet := client.receive())[0] == 255 else Reply()
            case "COM_STMT_PREPARE":
                return client.prepare(argument)
            case "COM_STMT_EXECUTE":
                return client.execute(argument, [])
            case "COM_STMT_RESET":
                return client.request(b"\x1a" + handle)
            case "COM_STMT_CLOSE":
                client.send(b"\x19" + handle, 0)
                return Reply()
        return client.run(text)

    def run(self, *texts: str) -> None:
        for text in texts:
            try:
                reply = self.perform(text.format(row=self.row))
            except LoginError as error:
                reply = Reply(error.number, str(error))
            except OSError as error:
                reply = Reply(CONNECTION_LOST, str(error))
            flags = reply.status & (IN_TRANS | AUTOCOMMIT)
            summary = f"affected={reply.affected} warnings={reply.warnings} status={flags} rows={list(reply.rows)}"
            self.replies.append((text, f"error {reply.error}: {reply.message[:200]}" if reply.error else summary))

    def begin(self) -> None:
        if self.request.text != "LOGIN":
            self.run("LOGIN", *STATES[self.state], *self.request.before)

    def end(self) -> None:
        self.run(*self.request.after, *ENDING)
        if self.client:
            self.client.close()


def sessions(address: Address, moment_count: int) -> list[Session]:
    cases = [(request, state, moment) for request in REQUESTS for state in request.states
             for moment in (None, *range(4 if request.text in LOGINS else 0 if request.text.startswith(LOCAL_COMMANDS) else 2)[:moment_count])]
    return [Session(*case, row, address) for row, case in enumerate(cases)]


def create_schema(client: Client, row_count: int) -> None:
    for sql in ["CREATE DATABASE shop", "CREATE DATABASE other", "CREATE TABLE shop.t (id INT PRIMARY KEY, v TEXT)",
                "CREATE TABLE shop.log (id INT AUTO_INCREMENT PRIMARY KEY)"]:
        client.rows(sql)
    client.rows("INSERT INTO shop.t VALUES " + ", ".join(f"({row}, '')" for row in range(row_count)))
    for user in ("visitor", "guest"):
        client.rows(f"CREATE USER {user} IDENTIFIED BY '{PASSWORD}'")
        for database in ("shop", "other"):
            client.rows(f"GRANT ALL ON {database}.* TO {user}")


def stored_rows(client: Client) -> list[str | None]:
    return [value for value, in client.rows("SELECT v FROM shop.t ORDER BY id")]


def operator(node: Node) -> Client:
    return Client((node.host, node.mysql_port), user="operator", password=PASSWORD)


def is_ready(port: int) -> bool:
    with contextlib.closing(http.client.HTTPConnection(LOOPBACK.address, port, timeout=10)) as connection:
        connection.request("GET", "/readiness")
        return connection.getresponse().status == 200


def start(binary: str, nodes: Cluster, wire: Relay) -> tuple[Node, Node]:
    """Starts three nodes and a gateway that reaches the master through the relay, and returns the master and the gateway."""
    settings, http_port = nodes.settings, free_port(PORTS)
    nodes.settings = settings | {"advertise": wire.address}
    master = nodes.add(binary)
    nodes.settings, wire.target = settings, lambda: (master.host, master.port)
    nodes.add(binary)
    nodes.add(binary)
    gateway = nodes.add_gateway(binary, master=wire.address, http={"listen": f"{LOOPBACK.address}:{http_port}"}, failover={"clientWaitMs": 60000})
    nodes.wait_until_well()
    # A login would leave a connection that a later session takes over, so HTTP tells when the gateway has its link.
    wait("the gateway is ready", partial(is_ready, http_port))
    wire.exempt_open_links()
    create_operator(master)
    return master, gateway


def announce(event: Event, _: Future[None]) -> None:
    event.set()


def kill_master(all_sessions: list[Session], master: Node, wire: Relay) -> int:
    """Runs the sessions through one kill of the master, and returns how many of their requests were in flight."""
    with ThreadPoolExecutor(8) as workers, ThreadPoolExecutor(len(all_sessions)) as waiters:
        list(workers.map(Session.begin, all_sessions))
        requests: list[Future[None]] = []
        try:
            for session in all_sessions:
                settled = wire.cut_at(session.moment)
                requests.append(waiters.submit(session.run, session.request.text))
                requests[-1].add_done_callback(partial(announce, settled))
                require(settled.wait(PATIENCE_SECONDS), f"{session.request.text} is neither answered nor held")
            count = sum(not request.done() for request in requests)
            early = [(session.state, MOMENTS[session.moment], session.replies[-1]) for session, request in zip(all_sessions, requests, strict=True)
                     if request.done() and session.moment in (0, 1) and (session.request.text, session.state) not in DEFERRED]
            require(not early, f"these requests were answered before the kill: {early}")
            master.power_off()
        finally:
            wire.close()
        for request in requests:
            request.result()
        list(workers.map(Session.end, all_sessions))
    return count


def kill_database(all_sessions: list[Session], master: Node, wire: Relay) -> int:
    """Like `kill_master`, but only the database dies, after it has been frozen. Its node receives the requests, and survives."""
    database = int((master.data / "mariadb/mariadb.pid").read_text())
    with ThreadPoolExecutor(8) as workers, ThreadPoolExecutor(len(all_sessions)) as waiters:
        list(workers.map(Session.begin, all_sessions))
        list(workers.map(lambda session: session.run(session.request.text), [session for session in all_sessions if session.moment is None]))
        requests: list[Future[None]] = []
        os.kill(database, signal.SIGSTOP)
        try:
            for session in (session for session in all_sessions if session.moment is not None):
                settled = wire.next_request()
                requests.append(waiters.submit(session.run, session.request.text))
                requests[-1].add_done_callback(partial(announce, settled))
                require(settled.wait(PATIENCE_SECONDS), f"{session.request.text} is neither answered nor sent")
            count = sum(not request.done() for request in requests)
        finally:
            # The node itself ends a database that is silent for long.
            with contextlib.suppress(ProcessLookupError):
                os.kill(database, signal.SIGKILL)
        for request in requests:
            request.result()
        list(workers.map(Session.end, all_sessions))
    return count


def difference(found: Session, expected: Session, row: str | None, expected_row: str | None) -> str:
    """Describes the first reply that differs, or else the stored row."""
    held = len(expected.replies) - len(ENDING) - len(expected.request.after) - 1
    for index, ((text, reply), (_, right)) in enumerate(zip(found.replies, expected.replies, strict=True)):
        # Only the numbers of errors are compared, because a node words some of them itself.
        if reply.partition(": ")[0] == right.partition(": ")[0] if right.startswith("error") else reply == right:
            continue
        if index == held and found.moment is not None and (text, found.state) in UNKNOWN_COMMITS and reply.startswith(f"error {UNKNOWN_OUTCOME}"):
            # The connection must be closed, and the transaction is stored exactly if the master has received the request.
            is_closed = found.replies[index + 1][1].startswith(f"error {CONNECTION_LOST}")
            return "" if is_closed and row == "w" * found.moment else f"after error 1927, the session goes on or its row is {row!r}"
        if index == held + 1 and found.moment is None and (found.request.text, found.state) in NOT_REPLAYED:
            # Each statement must fail until the ROLLBACK. The session then has its settings, and only its earlier commit is stored.
            is_refused = all(later.startswith(f"error {ROLLED_BACK}") for _, later in found.replies[index:-2])
            is_clean = found.replies[-2:] == expected.replies[-2:] and row == "w" * (found.state in IDLE)
            return "" if is_refused and is_clean else f"its lost transaction leaves the row {row!r} and the replies {found.replies[index:]}"
        return f"{'it' if index == held else f'request {index - held:+} ({text[:30]})'} gets {reply} instead of {right}"
    return "" if row == expected_row else f"its row is {row!r} instead of {expected_row!r}"


def faults(found: list[Session], expected: list[Session], rows: list[str | None], expected_rows: list[str | None]) -> Iterator[str]:
    moments: dict[tuple[str, str], list[str]] = defaultdict(list)
    for session, reference, row, expected_row in zip(found, expected, rows, expected_rows, strict=True):
        if problem := difference(session, reference, row, expected_row):
            request = session.request
            before = f" after {request.before[0][:50]}" if request.before else ""
            moments[f"{request.text[:70]}{before} [{session.state}] from {request.sources}", problem].append(MOMENTS[session.moment])
    for (title, problem), names in moments.items():
        yield f"{title}, if {' or '.join(names)}: {problem}"


def check_requests(binary: str, interrupt: Callable[[list[Session], Node, Relay], int], moment_count: int) -> tuple[str, list[str]]:
    with relay() as wire, cluster(SETTINGS | ACCOUNTS | {"pool": {"connectionsMax": 1000}}) as nodes:
        master, gateway = start(binary, nodes, wire)
        with plain_server(nodes.home) as reference, Client(reference) as client, operator(master) as at_master:
            client.rows(f"SET GLOBAL max_allowed_packet = {at_master.value('SELECT @@max_allowed_packet')}")
            expected = sessions(reference, moment_count)
            create_schema(client, len(expected))
            for session in expected:
                session.begin()
                session.run(session.request.text)
                session.end()
            expected_rows = stored_rows(client)
        found = sessions((gateway.host, gateway.mysql_port), moment_count)
        with operator(master) as client:
            create_schema(client, len(found))
        count = interrupt(found, master, wire)
        with operator(nodes.master()) as client:
            rows = stored_rows(client)
    wrong = [f"  {interrupt.__name__}: {line}" for line in faults(found, expected, rows, expected_rows)]
    return f"{interrupt.__name__} met {len(found)} sessions, {count} of them with a request in flight", wrong


def run(binary: str, _: int) -> str:
    # Each session takes three descriptors of this process, which may exceed the default limit.
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    parts = [check_requests(binary, kill_master, 4), check_requests(binary, kill_database, 1), commands.check(binary, ACCOUNTS)]
    summary, wrong = "; ".join(text for text, _ in parts), [line for _, lines in parts for line in lines]
    require(not wrong, f"{len(wrong)} cases differ ({summary}):\n" + "\n".join(wrong))
    return summary
