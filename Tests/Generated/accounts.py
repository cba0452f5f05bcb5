"""What a change of an account does to its open sessions, and what an account cannot do."""

from collections.abc import Callable

from ScriptHarness.checks import require
from ScriptHarness.cluster import Node

from .client import CONNECTION_LOST, Address, Client, LoginError

PASSWORD = "a password"
OPTIONS = {"plugin_load_add": "auth_ed25519"}
OPERATOR = [f"CREATE USER operator IDENTIFIED BY '{PASSWORD}'", "GRANT ALL ON *.* TO operator WITH GRANT OPTION"]
ACCESS_DENIED, TABLE_DENIED, ACCOUNT_LOCKED, CONNECTION_KILLED, ONLY_THE_NODE = 1045, 1142, 4151, 1927, 1227
KILLS = [
    "EXECUTE IMMEDIATE CONCAT('KILL ', {})", "PREPARE k FROM 'KILL CONNECTION {}'; EXECUTE k", "EXECUTE IMMEDIATE 'KILL ?' USING {}",
    "PREPARE k FROM 'KILL ?'; EXECUTE k USING {}", "KILL CONNECTION ({})", "KILL (SELECT {})", "KILL 1 + {} - 1",
    "SET STATEMENT lock_wait_timeout = 5 FOR KILL {}",
]
READ = "SELECT COUNT(*) FROM changes.t"


class StrictClient(Client):
    """Like many drivers, it accepts one switch to another challenge, and knows only one plugin."""

    def receive(self) -> bytes:
        packet = super().receive()
        if packet[0] == 254 and len(packet) > 9:
            self.switches = getattr(self, "switches", 0) + 1
            require(self.switches == 1 and packet.startswith(b"\xfemysql_native_password"), f"switch {self.switches} is {packet!r}")
        return packet


class Scene:
    def __init__(self, address: Address, operator: Client, master: Node) -> None:
        self.address, self.operator, self.master = address, operator, master

    def session(self, user: str, *statements: str) -> Client:
        client = Client(self.address, user=user, password=PASSWORD)
        for sql in statements:
            client.rows(sql)
        return client

    def login_error(self, user: str, password: str) -> int:
        try:
            StrictClient(self.address, user=user, password=password).close()
        except LoginError as error:
            return error.number
        return 0

    def thread_of(self, client: Client) -> str:
        """The server's own ID of the session's connection, which only its own socket shows."""
        client.rows("DO GET_LOCK('thread', 0)")
        thread = self.master.run_in_database("SELECT IS_USED_LOCK('thread')")[0]
        client.rows("DO RELEASE_LOCK('thread')")
        return thread


def check_end(scene: Scene) -> None:
    for change, number in (("ALTER USER member ACCOUNT LOCK", ACCOUNT_LOCKED), ("DROP USER member", CONNECTION_KILLED)):
        scene.operator.rows("ALTER USER member ACCOUNT UNLOCK")
        states = [[], ["SET NAMES latin1"], ["SET @a = 1"], ["BEGIN", "INSERT INTO changes.t VALUES (1)"], ["DO GET_LOCK('held', 0)"]]
        sessions = [scene.session("member", *state) for state in states]
        scene.operator.rows(change)
        for state, client in zip(states, sessions, strict=True):
            errors = [client.run(sql).error for sql in ("COMMIT", "SELECT 1")]
            require(errors == [number, CONNECTION_LOST], f"after {change}, a session with {state} gets {errors}")
        require(scene.operator.value(READ) == "0", f"a transaction has committed after {change}")


def check_revoke(scene: Scene) -> None:
    """A server leaves a session the global privileges of its login."""
    carried, other = scene.session("member", "SET NAMES latin1", "SET @a = 7", READ), scene.session("other", READ)
    kept = scene.session("member", "CREATE TEMPORARY TABLE changes.own (n INT)", READ)
    thread = scene.thread_of(other)
    scene.operator.rows("REVOKE SELECT ON *.* FROM member")
    require((error := carried.run(READ).error) == TABLE_DENIED, f"after a revoke, a session gets {error}")
    require((state := carried.rows("SELECT @a, @@character_set_client")) == (("7", "latin1"),), f"after a revoke, a session has {state}")
    kept.rows("SELECT * FROM changes.own")
    kept.rows(READ)
    require(scene.thread_of(other) == thread, "a revoke has taken the connection of another account's session")


def check_password(scene: Scene) -> None:
    sessions = [scene.session("member", *state) for state in ([], ["SET NAMES latin1", READ], ["BEGIN", READ])]
    sessions[1].reset()
    scene.operator.rows("SET PASSWORD FOR member = PASSWORD('another')")
    require(scene.login_error("member", PASSWORD) == ACCESS_DENIED, "the former password still logs in")
    for client in sessions:
        client.rows(READ)
        require(not (reply := client.reset()).error, f"after a change of password, a reset gets {reply}")
        client.rows(READ)


def check_logins(scene: Scene) -> None:
    native = "mysql_native_password USING PASSWORD"
    for plugins in (f"unix_socket OR {native}('{PASSWORD}')", f"{native}('other') OR {native}('{PASSWORD}')"):
        scene.operator.rows(f"ALTER USER member IDENTIFIED VIA {plugins}")
        errors = [scene.login_error("member", password) for password in (PASSWORD, "wrong")]
        require(errors == [0, ACCESS_DENIED], f"the logins to an account with {plugins} get {errors}")
    # The server refuses an unknown user in the way of an account that the name's hash selects.
    scene.operator.rows("ALTER USER other IDENTIFIED VIA ed25519 USING PASSWORD('x')")
    for number in range(8):
        require((error := scene.login_error(f"nobody{number}", "x")) == ACCESS_DENIED, f"the unknown user nobody{number} gets {error}")


def check_connection_id(scene: Scene) -> None:
    client = scene.session("member")
    for token in ("NULL", "''", "UNHEX(SHA1(1))"):
        error = client.run(f"CALL ddbnode.set_connection_id(1, {token})").error
        require(error == ONLY_THE_NODE, f"a client that sets its ID with the token {token} gets {error}")
    require(client.run(f"DO 1; KILL {client.id}; SELECT 1").error == CONNECTION_KILLED, "KILL in a request does not find its own session")
    for form in KILLS:
        killer, victim = scene.session("member"), scene.session("member", "DO GET_LOCK('victim', 10)")
        for harmless in (f"IF 0 THEN {form}; END IF", "PREPARE k FROM 'KILL {}'", "PREPARE k FROM 'SELECT missing'", "EXECUTE k"):
            killer.run(harmless.format(victim.id))
        killer.rows(READ)
        victim.rows("SELECT 1")
        require(not (reply := killer.run(form.format(victim.id))).error, f"{form} gets {reply}")
        require(str(victim.id) not in str(conditions := killer.rows("SHOW WARNINGS")), f"{form} leaves {conditions}")
        require(killer.value("SELECT GET_LOCK('victim', 10)") == "1", f"{form} has not ended the session")
        killer.close()


def check_requirement(scene: Scene) -> None:
    """These changes concern only later logins."""
    for clause in ("REQUIRE SUBJECT 'nobody'", "PASSWORD EXPIRE"):
        scene.operator.rows("ALTER USER member REQUIRE NONE")
        client = scene.session("member", READ)
        scene.operator.rows(f"ALTER USER member {clause}")
        client.rows(READ)


CHECKS: list[Callable[[Scene], None]] = [check_end, check_revoke, check_password, check_requirement, check_logins, check_connection_id]


def check(address: Address, operator: Client, master: Node) -> None:
    for one in CHECKS:
        for sql in ("CREATE OR REPLACE DATABASE changes", "CREATE TABLE changes.t (n INT)"):
            operator.rows(sql)
        for user in ("member", "other"):
            operator.rows(f"CREATE OR REPLACE USER {user} IDENTIFIED BY '{PASSWORD}'")
            operator.rows(f"GRANT SELECT, INSERT, CREATE TEMPORARY TABLES ON *.* TO {user}")
        one(Scene(address, operator, master))
