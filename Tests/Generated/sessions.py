"""The oracle `sessions`: several sessions that take turns get the replies of a plain server, and store its rows."""

import contextlib
import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Cluster, Node, cluster

from . import accounts
from .client import AUTOCOMMIT, CONNECTION_LOST, IN_TRANS, UTF8MB4_GENERAL_CI, Address, Client, Reply
from .stateful import ALL_VARIABLES, SESSIONS, USER_VARIABLES, Action, Program, Step
from .testbed import SETTINGS, SMALL, metric, plain_server

PROGRAMS = 12
PASSWORD = accounts.PASSWORD
# Without gap locks, sessions that write different rows never wait for each other.
OPTIONS = {"transaction_isolation": "READ-COMMITTED"}
# An account gets four fifths of a pool, and so has one connection for all neighbours when every session of the program keeps its own.
SMALL_POOL, NEIGHBOURS = 6, 5
DIAGNOSTICS_GONE = 1105
REPORTED_LOSSES = {DIAGNOSTICS_GONE, 1213, 1927, CONNECTION_LOST}
STEPS_BEFORE_CHANGE = 20
# Before its first query, a server's session has the FOUND_ROWS() of whichever session has used the same thread.
FIRST_QUERY = "SELECT 1"


@dataclass
class Place:
    name: str
    address: Address
    operator: Client

    def connect(self, database: str = "") -> Client:
        return Client(self.address, database, user="app", password=PASSWORD)


class Player:
    """The sessions of one program at one place."""

    def __init__(self, place: Place, program: Program) -> None:
        self.place, self.database, self.locks = place, program.database, program.locks
        self.sessions: dict[str, Client] = {}
        for sql in (f"CREATE DATABASE {self.database}_other", f"CREATE DATABASE {self.database}", f"USE {self.database}", *program.schema):
            place.operator.rows(sql)

    def run(self, step: Step) -> Reply:
        if step.who not in self.sessions:
            self.sessions[step.who] = self.place.connect(self.database)
            self.sessions[step.who].rows(FIRST_QUERY)
        client = self.sessions[step.who]
        sql = step.sql.replace("{id}", str(client.id))
        match step.action:
            case Action.TEXT:
                return client.run(sql)
            case Action.PREPARED:
                # A prepared statement may be refused after a change of character set, which the manual says.
                client.handles.clear()
                return client.execute(sql, [])
            case Action.PING:
                # An error has no status flags, so a node that answers a ping may not know that the failed statement has begun a transaction.
                return Reply(client.ping().error)
            case Action.RESET:
                reply = client.reset()
                client.rows(FIRST_QUERY)
                return reply
        with self.releasing_locks(client):
            if step.action is Action.CHANGE_USER:
                client.change_user("app", PASSWORD, self.database, UTF8MB4_GENERAL_CI)
                # A server keeps the role of the former login.
                client.rows("SET ROLE NONE")
                client.rows(FIRST_QUERY)
            else:
                self.sessions.pop(step.who).close()
        return Reply()

    @contextlib.contextmanager
    def releasing_locks(self, client: Client) -> Iterator[None]:
        """The locks of a session that ends are released a moment later."""
        operator = self.place.operator
        held = [lock for lock in self.locks if operator.value(f"SELECT IS_USED_LOCK('{lock}')") == str(client.id)]
        yield
        for lock in held:
            wait(f"the lock {lock} is free", lambda lock=lock: operator.value(f"SELECT IS_FREE_LOCK('{lock}')") == "1")  # type: ignore[misc]

    def finish(self) -> list[object]:
        """Ends the sessions, and returns what they have stored."""
        for who in list(self.sessions):
            self.run(Step(who, Action.QUIT))
        stored = [self.place.operator.rows(f"SELECT * FROM {table} ORDER BY id") for table in ("log", "numbered")]
        for database in (self.database, f"{self.database}_other"):
            self.place.operator.rows(f"DROP DATABASE {database}")
        return [*stored]


def summary(reply: Reply) -> list[object]:
    return [result.error or (result.rows, result.affected, result.insert_id, result.warnings, result.status & (IN_TRANS | AUTOCOMMIT))
            for result in reply.results]


def compare(program: Program, reference: Place, place: Place, neighbours: list[Client]) -> bool:
    """Returns whether the program ran to its end. With neighbours, it may end at an error that says what a parked session has lost."""
    expected, found = Player(reference, program), Player(place, program)
    history = [f"  {sql};" for sql in program.schema]
    is_complete = True
    for step in program.steps:
        reply = found.run(step)
        if neighbours and reply.error == DIAGNOSTICS_GONE:
            is_complete = False
            break
        wanted = expected.run(step)
        history.append(f"  {step}\n       {reply}")
        require(summary(reply) == summary(wanted), f"{place.name}: the last reply should be {wanted}\n" + "\n".join(history))
        for neighbour in neighbours if program.dice.random() < 0.5 else []:
            neighbour.rows("SELECT 1")
    stored, wanted_rows = found.finish(), expected.finish()
    require(stored == wanted_rows or not is_complete, f"{place.name}: the rows are {stored} instead of {wanted_rows}\n" + "\n".join(history))
    return is_complete


@contextlib.contextmanager
def place_at(name: str, address: Address) -> Iterator[Place]:
    with wait(f"{name} serves", lambda: Client(address, user="operator", password=PASSWORD)) as operator:
        yield Place(name, address, operator)


@contextlib.contextmanager
def reference_place(home: Path) -> Iterator[Place]:
    with plain_server(home, options=OPTIONS | accounts.OPTIONS) as socket, Client(socket) as root:
        for sql in ["DELETE FROM mysql.global_priv WHERE User = ''", "FLUSH PRIVILEGES", *accounts.OPERATOR]:
            root.rows(sql)
        with place_at("the plain server", socket) as place:
            yield place


def compare_with_parking(dice: Random, reference: Place, place: Place, master: Node) -> str:
    master.settings["pool"] = {"connectionsMax": SMALL_POOL}
    master.configure()
    master.run(".reload")
    neighbours = [place.connect() for _ in range(NEIGHBOURS)]
    complete = sum(compare(Program(dice, f"parked{number}"), reference, place, neighbours) for number in range(PROGRAMS))
    parked = metric(master, "ddbnode_sessions_parked_total")
    master.settings["pool"] = {}
    master.configure()
    master.run(".reload")
    require(parked > PROGRAMS * len(SESSIONS) * NEIGHBOURS, f"only {parked} sessions were parked")
    require(complete >= PROGRAMS // 3, f"only {complete} programs ran to their end on a small pool")
    return f"sessions were parked {parked} times, and {PROGRAMS - complete} of {PROGRAMS} more programs ended with an error"


def compare_after_change(dice: Random, reference: Place, place: Place, nodes: Cluster, is_kill: bool) -> str:
    """After a change of master, a session has its state or gets an error. A switchover would wait for some transactions, so they end first."""
    prefix = "own_kill" if is_kill else "own_switch"
    programs = [Program(dice, f"{prefix}{number}", [USER_VARIABLES] if number % 3 == 0 else None) for number in range(PROGRAMS)]
    players = [(Player(reference, program), Player(place, program)) for program in programs]
    for program, pair in zip(programs, players, strict=True):
        del program.steps[STEPS_BEFORE_CHANGE:]
        program.steps += [] if is_kill else [Step(who, Action.TEXT, "COMMIT") for who in SESSIONS]
        for step, player in itertools.product(program.steps, pair):
            player.run(step)
    master = nodes.master()
    if is_kill:
        master.power_off()
    else:
        master.run(".switchover")
    nodes.master()
    kept = with_variables = 0
    for program, (expected, found) in zip(programs, players, strict=True):
        history = "\n".join(f"  {line}" for line in [*program.schema, *program.steps])
        for who, client in found.sessions.items():
            for sql in [*program.probes(), "SELECT RELEASE_ALL_LOCKS()"]:
                if (reply := client.run(sql)).error in REPORTED_LOSSES:
                    break
                wanted = expected.sessions[who].run(sql)
                require(summary(reply) == summary(wanted), f"after the change, {who}: {sql} gives {reply} instead of {wanted}\n{history}")
            else:
                kept += 1
                with_variables += bool(client.rows(f"SELECT {ALL_VARIABLES}"))
        for client in [*found.sessions.values(), *expected.sessions.values()]:
            client.close()
    require(with_variables, "no session has kept its user variables")
    return f"{kept} sessions keep their state through a {'kill' if is_kill else 'switchover'}, {with_variables} of them with user variables"


def run(binary: str, seed: int) -> str:
    dice = Random(seed)
    settings = {
        "authentication": "accounts", "cluster": {"secret": "the secret of these nodes"}, "pool": {},
        "database": {"options": SMALL | OPTIONS | accounts.OPTIONS}}
    with cluster(SETTINGS | settings) as nodes, reference_place(nodes.home) as reference:
        master, *_ = [nodes.add(binary) for _ in range(3)]
        gateway = nodes.add_gateway(binary)
        master.run(*accounts.OPERATOR)
        with (place_at("the master", (master.host, master.mysql_port)) as at_master,
              place_at("a gateway", (gateway.host, gateway.mysql_port)) as at_gateway):
            for sql in ("CREATE ROLE clerk", f"CREATE USER app IDENTIFIED BY '{PASSWORD}'", "GRANT clerk TO app", "GRANT ALL ON `own%`.* TO app",
                        "GRANT ALL ON `parked%`.* TO app"):
                reference.operator.rows(sql)
                at_master.operator.rows(sql)
            for number in range(2 * PROGRAMS):
                compare(Program(dice, f"own{number}"), reference, at_master if number % 3 == 0 else at_gateway, [])
            require(not metric(master, "ddbnode_sessions_parked_total"), "a session was parked below the pool's limit")
            for place in (at_master, at_gateway):
                accounts.check(place.address, place.operator, master)
            parking = compare_with_parking(dice, reference, at_gateway, master)
        nodes.wait_until_well()
        changes = []
        for is_kill in (False, True):
            with place_at("a gateway", at_gateway.address) as place:
                changes.append(compare_after_change(dice, reference, place, nodes, is_kill))
    return "; ".join([f"{2 * PROGRAMS} programs run as on a plain server", parking, *changes])
