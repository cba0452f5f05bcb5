"""The oracle `shortcuts`: what a gateway answers by itself must be what a stock server answers."""

import contextlib
import signal
import struct
from collections.abc import Callable, Iterator
from dataclasses import replace
from random import Random

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Cluster, Node, cluster
from ScriptHarness.processes import output

from .accounts import OPERATOR, PASSWORD
from .client import IN_TRANS, Address, Client, Reply, Value
from .direct import PLAN_FLAGS
from .sessions import Place, place_at, reference_place
from .testbed import SETTINGS, metric

EPISODES, SESSIONS_MAX = 900, 4
DATABASES, USERS = ("one", "two"), ("app", "guest")
# The server sets this flag for the node's sake, although the client has not asked for session tracking.
SESSION_CHANGED = 1 << 14
SCHEMA = [f"CREATE USER {user} IDENTIFIED BY '{PASSWORD}'" for user in USERS] + [
    sql for name, kind in zip(DATABASES, ("INT", "TEXT"), strict=True) for sql in (
        f"CREATE DATABASE {name}", f"GRANT ALL ON {name}.* TO app", f"CREATE VIEW {name}.v AS SELECT 1 AS a", f"GRANT SELECT ON {name}.v TO guest",
        f"CREATE TABLE {name}.t (id INT AUTO_INCREMENT PRIMARY KEY, n TINYINT, `größe` {kind} DEFAULT 1)",
        f"INSERT INTO {name}.t (n) VALUES (1), (2)",
        f"CREATE FUNCTION {name}.f() RETURNS INT DETERMINISTIC RETURN 1",
        f"CREATE PROCEDURE {name}.hide() CREATE TEMPORARY TABLE t (id INT, n DOUBLE)",
        f"CREATE FUNCTION {name}.hold() RETURNS INT RETURN GET_LOCK('l', 0)")]
CHANGES = [
    "ALTER TABLE {}.t ADD extra DATE FIRST", "ALTER TABLE {}.t DROP extra", "ALTER TABLE {}.t MODIFY n SMALLINT FIRST",
    "ALTER TABLE {}.t MODIFY n INT AFTER id", "CREATE OR REPLACE VIEW {}.v AS SELECT 'x' AS b, 2 AS a",
    "CREATE OR REPLACE VIEW {}.v AS SELECT 1 AS a",
    "CREATE OR REPLACE FUNCTION {}.f() RETURNS TEXT DETERMINISTIC RETURN 'f'", "DROP FUNCTION {}.f", "GRANT SELECT ON {}.t TO guest",
    "GRANT SELECT (id, n) ON {}.t TO guest", "REVOKE SELECT ON {}.t FROM guest", "EXECUTE IMMEDIATE 'ALTER TABLE {}.t ADD extra INT'"]
BEGINS = ["BEGIN", "begin;", "START TRANSACTION", "BEGIN WORK"]
STATEMENTS: list[tuple[str, list[Value]]] = [
    ("SELECT * FROM t WHERE id = ?", [1]), ("SELECT * FROM t WHERE id = ?", [2]), ("SELECT * FROM v", []), ("SELECT f(), 'text'", []),
    ('SELECT "n" FROM t WHERE id = 1', []), ("SELECT n FROM two.t WHERE id = ? FOR UPDATE", [1]), ("INSERT INTO t (n) VALUES (?)", [3]),
    ("INSERT IGNORE INTO t (n) VALUES (?)", ["many"]), ("INSERT INTO t (id, n) VALUES (?, 0)", [1]), ("UPDATE t SET n = 1 - n WHERE id = ?", [2]),
    ("DELETE FROM t WHERE id > ?", [30]), ("SELECT @a", [])]
PROBES = ["SELECT ROW_COUNT()", "SHOW WARNINGS", "SELECT @@in_transaction, @@autocommit, @@sql_mode, LAST_INSERT_ID(), @a", "COMMIT", "ROLLBACK"]
SETTINGS_SQL = ["SET NAMES latin1", "SET NAMES utf8mb4", "SET sql_mode = 'ANSI_QUOTES'", "SET character_set_results = NULL", "USE one", "USE two"]
STATES = [
    "SET autocommit = 0", "SET TRANSACTION READ ONLY", "SET SESSION TRANSACTION READ ONLY", "START TRANSACTION READ ONLY", "LOCK TABLES t WRITE",
    "CREATE TEMPORARY TABLE t (id INT, n DOUBLE)", "CALL hide()", "DO GET_LOCK('l', 0)", "DO hold()", "SET @a = 'text'", "SAVEPOINT s",
    "SET completion_type = CHAIN", "COMMIT AND CHAIN", "SET sql_mode = 'ORACLE'", "SET session_track_transaction_info = STATE",
    "BEGIN NOT ATOMIC SET SESSION TRANSACTION READ ONLY; END"]


def masked(reply: Reply) -> Reply:
    """A message may name the client's host."""
    return replace(reply, message="", status=reply.status & ~(PLAN_FLAGS | SESSION_CHANGED))


def prepare_and_execute(client: Client, sql: str, values: list[Value]) -> object:
    """As Laravel and Go do for each query."""
    if (refusal := client.prepare(sql)).error:
        return masked(refusal)
    # The last packet of each list has status flags.
    described = [packet[:3] if packet[:1] == b"\xfe" else packet for packet in client.description]
    reply = client.execute(sql, values)
    client.unprepare(sql)
    return described, masked(reply)


class Pair:
    """One session on the stock server, and one on the gateway."""

    def __init__(self, places: tuple[Place, Place], user: str, database: str, history: list[str]) -> None:
        self.clients = [Client(place.address, database, user=user, password=PASSWORD) for place in places]
        self.name, self.history = f"{user} {self.clients[1].id}", history

    def do(self, what: str, action: Callable[[Client], object]) -> object:
        expected, found = (action(client) for client in self.clients)
        self.history.append(f"  {self.name}: {what} -> {str(found)[-200:]}")
        require(expected == found, "\n".join(self.history[-40:]) + f"\nThe gateway has answered\n  {found!r}\ninstead of\n  {expected!r}")
        return found

    def run(self, sql: str) -> None:
        self.do(sql, lambda client: masked(client.run(sql)))

    def query(self, sql: str, values: list[Value]) -> None:
        self.do(f"prepare and execute {sql} with {values}", lambda client: prepare_and_execute(client, sql, values))

    def reset(self) -> None:
        self.do("reset", lambda client: masked(client.reset()))

    def close(self) -> None:
        for client in self.clients:
            client.close()


def step(dice: Random, session: Pair, operator: Pair) -> bool:
    """Returns whether the session may have got state that lasts beyond its transaction."""
    sql, values = dice.choice(STATEMENTS)
    match dice.choices(["prepared", "text", "begin", "probe", "setting", "state", "reset", "ping"], [30, 8, 10, 14, 3, 2, 4, 1])[0]:
        case "prepared":
            session.query(sql, values)
        case "text":
            session.run(sql.replace("?", repr(values[0])) if values else sql)
        case "begin":
            session.run(dice.choice(BEGINS))
            # A BEGIN ends a transaction and table locks, and others must see that at once.
            operator.run("SELECT SUM(n), COUNT(*) FROM one.t UNION ALL SELECT SUM(n), COUNT(*) FROM two.t")
        case "probe":
            session.run(dice.choice(PROBES))
        case "setting":
            session.run(dice.choice(SETTINGS_SQL))
        case "state":
            session.run(dice.choice(STATES))
            return True
        case "reset":
            session.reset()
            operator.run("SELECT IS_FREE_LOCK('l')")
        case _:
            session.do("ping", lambda client: client.ping().error)
    return False


def compare_episodes(dice: Random, places: tuple[Place, Place]) -> int:
    """One session works at a time, so that none waits. Returns the number of requests."""
    history: list[str] = []
    operator = Pair(places, "operator", "", history)
    operator.run("SET lock_wait_timeout = 5")
    sessions: list[Pair] = []
    for _ in range(EPISODES):
        if len(sessions) < SESSIONS_MAX:
            sessions.append(Pair(places, dice.choices(USERS, [3, 1])[0], dice.choice(DATABASES), history))
        session = dice.choice(sessions)
        if dice.random() < 0.08:
            if dice.random() < 0.5:
                session.run("BEGIN")
            operator.run(dice.choice(CHANGES).format(dice.choice(DATABASES)))
        has_state = [step(dice, session, operator) for _ in range(dice.randrange(3, 12))]
        session.run(dice.choice(["COMMIT", "ROLLBACK"]))
        if any(has_state):
            session.reset()
        if dice.random() < 0.1:
            sessions.remove(session)
            session.close()
    for session in [*sessions, operator]:
        session.close()
    return len(history)


def saved(gateway: Node, request: str) -> int:
    return metric(gateway, f'ddbnode_gateway_round_trips_saved_total{{request="{request}"}}')


def app(gateway: Node) -> Client:
    return Client((gateway.host, gateway.mysql_port), "one", user="app", password=PASSWORD)


def column_count(client: Client, sql: str) -> int:
    require(not (reply := client.prepare(sql)).error, f"{sql}: {reply}")
    return int(struct.unpack_from("<H", client.description[0])[0])


def await_earlier_answer(gateway: Node, client: Client, sql: str) -> None:
    before = saved(gateway, "prepare")
    wait("the gateway answers a PREPARE", lambda: column_count(client, sql) and saved(gateway, "prepare") > before)


@contextlib.contextmanager
def suspended(node: Node) -> Iterator[None]:
    require(node.process, f"node {node.number} does not run")
    if node.process:
        node.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            node.process.send_signal(signal.SIGCONT)


def check_changes_elsewhere(nodes: Cluster, gateway: Node) -> None:
    """The gateway hears of a change although none of its sessions asks, and an execution is right even before that."""
    master, sql = nodes.master(), "SELECT * FROM one.moving"
    master.run("CREATE TABLE one.moving (a INT)", "INSERT INTO one.moving VALUES (1)")
    with app(gateway) as client:
        await_earlier_answer(gateway, client, sql)
        master.run_in_database("ALTER TABLE one.moving ADD b INT DEFAULT 2")
        wait("the gateway hears of DDL on the database's socket", lambda: column_count(client, sql) == 2)
        await_earlier_answer(gateway, client, sql)
        with suspended(gateway):
            master.run("ALTER TABLE one.moving ADD c CHAR(5) DEFAULT 'first' FIRST")
        require(client.execute(sql, []).rows == (("first", "1", "2"),), "an execution has other columns than the table")


def check_changes_of_master(nodes: Cluster, gateway: Node) -> None:
    """A transaction that no master has begun yet begins on the next one."""
    nodes.master().run("CREATE TABLE one.kept (id INT PRIMARY KEY)")
    for number, is_kill in enumerate((False, True)):
        with app(gateway) as committing, app(gateway) as leaving, app(gateway) as borrowed:
            borrowed.rows("SET time_zone = '+03:00'")
            require(not borrowed.reset().error, "the reset has failed")
            for client in (committing, leaving):
                require(client.run("BEGIN").status & IN_TRANS, "BEGIN has begun nothing")
            master = nodes.master()
            if is_kill:
                master.power_off()
            else:
                output(master.binary, "switchover", master.data, "--yes")
            committing.rows(f"INSERT INTO kept VALUES ({number})")
            leaving.rows(f"INSERT INTO kept VALUES ({number + 10})")
            require(borrowed.value("SELECT COUNT(*) FROM kept") == str(number), "a write has run outside its transaction")
            require(borrowed.value("SELECT @@time_zone") == "SYSTEM", "a setting has outlived the reset")
            committing.rows("COMMIT")
            leaving.rows("ROLLBACK")
            require(borrowed.value("SELECT COUNT(*) FROM kept") == str(number + 1), "not exactly the committed row is stored")
        if is_kill:
            master.start()
        nodes.wait_until_well()


def check_failing_begin(nodes: Cluster, gateway: Node) -> None:
    """The account is locked before the master gets the BEGIN."""
    nodes.master().run(f"CREATE USER limited IDENTIFIED BY '{PASSWORD}'", "GRANT ALL ON one.* TO limited")
    address: Address = (gateway.host, gateway.mysql_port)
    with Client(address, "one", user="limited", password=PASSWORD) as client:
        before = saved(gateway, "begin")
        wait("a BEGIN is deferred", lambda: not client.run("BEGIN").error and not client.run("COMMIT").error and saved(gateway, "begin") > before)
        client.rows("BEGIN")
        nodes.master().run("ALTER USER limited ACCOUNT LOCK")
        require(client.run("INSERT INTO kept VALUES (99)").error, "a locked account has written")
    require(nodes.master().run_in_database("SELECT id FROM one.kept WHERE id = 99") == [], "a write has run without its BEGIN")


def check_inherited_globals(nodes: Cluster, gateway: Node) -> None:
    """The type of this column follows from a variable that a session has inherited at its login."""
    sql = "SELECT GROUP_CONCAT('a')"
    with app(gateway) as older:
        older.rows("DO 1")
        nodes.master().run("SET GLOBAL group_concat_max_len = 100")
        await_earlier_answer(gateway, older, sql)
        with app(gateway) as newer:
            newer.rows("DO 1")
            newer.prepare(sql)
            require(newer.description[1] != older.description[1], "a session has got the answer for another's settings")


def check_refused_login(nodes: Cluster, gateway: Node) -> None:
    """A transaction meets a new master after its password has changed. Its error must not wait for repeated logins."""
    nodes.master().run(f"CREATE USER renewed IDENTIFIED BY '{PASSWORD}'", "GRANT ALL ON one.* TO renewed")
    with Client((gateway.host, gateway.mysql_port), "one", user="renewed", password=PASSWORD) as client:
        client.rows("BEGIN")
        client.rows("INSERT INTO kept VALUES (98)")
        master = nodes.master()
        master.run("SET PASSWORD FOR renewed = PASSWORD('another')")
        master.power_off()
        require(client.run("INSERT INTO kept VALUES (97)").error, "a former password has logged in")
    require("password guessing" not in nodes.master().log.read_text(errors="replace"), "the gateway has repeated a refused login")
    master.start()
    nodes.wait_until_well()


def check_key(nodes: Cluster, gateway: Node) -> None:
    def count_after_requests() -> int:
        before = sum(saved(gateway, request) for request in ("begin", "reset", "prepare"))
        with app(gateway) as client:
            for _ in range(3):
                client.rows("BEGIN")
                prepare_and_execute(client, "SELECT id FROM kept", [])
                client.rows("COMMIT")
                client.reset()
        return sum(saved(gateway, request) for request in ("begin", "reset", "prepare")) - before

    require(count_after_requests() >= 6, "the gateway takes no shortcuts")
    output(gateway.binary, "config", "set", nodes.master().data, "session.saveRoundTrips", "false")
    wait("the master's key turns the shortcuts off", lambda: count_after_requests() == 0)


def run(binary: str, seed: int) -> str:
    settings = {"authentication": "accounts", "cluster": {"secret": "the secret of these nodes"}}
    with cluster(SETTINGS | settings) as nodes, reference_place(nodes.home) as reference:
        master, *_ = [nodes.add(binary) for _ in range(3)]
        gateway = nodes.add_gateway(binary, has_http=True, failover={"clientWaitMs": 60000})
        master.run(*OPERATOR)
        nodes.wait_until_well()
        with place_at("a gateway", (gateway.host, gateway.mysql_port)) as place:
            for sql in SCHEMA:
                reference.operator.rows(sql)
                place.operator.rows(sql)
            count = compare_episodes(Random(seed), (reference, place))
        counts = {request: saved(gateway, request) for request in ("begin", "reset", "prepare")}
        require(min(counts.values()) >= 50, f"the gateway has taken only these shortcuts: {counts}")
        for check in (check_changes_elsewhere, check_changes_of_master, check_failing_begin, check_inherited_globals, check_refused_login, check_key):
            check(nodes, gateway)
    return f"{count} replies are a stock server's, with these shortcuts: {counts}"
