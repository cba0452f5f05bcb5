"""Compares the slaves with the master after a test file. It reads each node's database through its socket, and shares no code with the product."""

import re
import time
from collections.abc import Sequence

from Generated.client import Client
from ScriptHarness.checks import CheckError, require
from ScriptHarness.cluster import Node
from ScriptHarness.processes import attempt

# A slave scans a table without a key for each changed row, which can take minutes.
SECONDS_MAX = 300
# A file may have changed the global values.
SESSION = """SET NAMES utf8mb4, sql_mode = '', time_zone = '+00:00', autocommit = 1, sql_quote_show_create = 1, sql_big_selects = 1,
    sql_select_limit = 18446744073709551615, max_statement_time = 0, lock_wait_timeout = 60, system_versioning_asof = DEFAULT"""
OWN_DATABASES = "('information_schema', 'performance_schema', 'mysql', 'sys', 'ddbnode')"
# Each query gives a name and its attributes. The sql_mode of stored programs is left out, because a slave adds NO_DIR_IN_CREATE, and so is the
# status of events, because they run only on the master.
OBJECTS = {
    "database": f"""SELECT schema_name, default_collation_name, schema_comment FROM information_schema.schemata
        WHERE schema_name NOT IN {OWN_DATABASES}""",
    "view": f"""SELECT CONCAT(table_schema, '.', table_name), view_definition, check_option, definer, security_type, algorithm
        FROM information_schema.views WHERE table_schema NOT IN {OWN_DATABASES}""",
    "trigger": f"""SELECT CONCAT(trigger_schema, '.', trigger_name), action_timing, event_manipulation, event_object_table, action_order,
        action_statement, definer FROM information_schema.triggers WHERE trigger_schema NOT IN {OWN_DATABASES}""",
    "routine": f"""SELECT CONCAT(db, '.', name, ' ', type), param_list, returns, body, definer, security_type, is_deterministic, comment
        FROM mysql.proc WHERE db NOT IN {OWN_DATABASES}""",
    "event": "SELECT CONCAT(db, '.', name), body, definer, execute_at, interval_value, interval_field, starts, ends FROM mysql.event",
}
# Each node has its own passwords for its own accounts.
ACCOUNTS = """SELECT IF(Host = '', QUOTE(User), CONCAT(QUOTE(User), '@', QUOTE(Host))), Host = '' FROM mysql.global_priv
    WHERE User NOT LIKE 'ddbnode%' AND User <> 'PUBLIC'"""
TABLES = f"""SELECT table_schema, table_name, table_type FROM information_schema.tables
    WHERE table_schema NOT IN {OWN_DATABASES} AND table_type <> 'VIEW'"""

# The description of each object, by its kind and name.
Contents = dict[str, str]


class Slaves:
    """The slaves of one cluster, whose master does not change."""

    def __init__(self, master: Node, slaves: Sequence[Node]) -> None:
        self.master = master
        self.slaves = slaves
        self.first_snapshots = {slave.number: snapshot_mentions(slave) for slave in slaves}

    def problems(self) -> list[str]:
        """Describes each way in which a slave has stopped or differs."""
        try:
            return self.settled_differences() or self.verify()
        except (CheckError, OSError) as error:
            return [str(error)]

    def settled_differences(self) -> list[str]:
        """An event or an abandoned statement may still write, so a difference counts only if the master has committed nothing meanwhile."""
        deadline = time.monotonic() + SECONDS_MAX
        while True:
            position = self.position()
            for slave in self.slaves:
                self.wait_for(slave, position, deadline)
            expected = read_contents(self.master)
            found = [f"node {slave.number}: {line}" for slave in self.slaves for line in differences(expected, read_contents(slave))]
            if not found or self.position() == position:
                return found
            require(time.monotonic() < deadline, f"the master still writes after {SECONDS_MAX} s, and {found[0]}")

    def position(self) -> str:
        with connect(self.master) as client:
            return client.value("SELECT @@gtid_binlog_pos")

    def wait_for(self, slave: Node, position: str, deadline: float) -> None:
        with connect(slave) as client:
            while client.value(f"SELECT MASTER_GTID_WAIT('{position}', 1)") != "0":
                applier = slave.status().get("applier", "absent")
                may_catch_up = not applier.startswith("failed") and time.monotonic() < deadline
                require(may_catch_up, f"node {slave.number} has not applied {position}; its applier is {applier}")
        # A slave that has repaired itself would otherwise pass.
        require(snapshot_mentions(slave) == self.first_snapshots[slave.number], f"node {slave.number} was rebuilt from a snapshot")

    def verify(self) -> list[str]:
        """The nodes are equal by now, so this tests that the product's own comparison raises no false alarm."""
        code, printed = attempt(self.master.binary, "verify", self.master.data)
        return [] if code == 0 else [f"ddbnode verify exited with {code}: {printed.strip()[-1500:]}"]


def snapshot_mentions(node: Node) -> int:
    return node.log.read_bytes().count(b"receiving a snapshot")


def connect(node: Node) -> Client:
    return Client(node.data / "mariadb.sock")


def differences(expected: Contents, found: Contents) -> list[str]:
    names = sorted(expected.keys() | found.keys())
    return [f"{name}: {found.get(name)!r} instead of {expected.get(name)!r}" for name in names if found.get(name) != expected.get(name)]


def read_contents(node: Node) -> Contents:
    with connect(node) as client:
        client.rows(SESSION)
        contents = {f"{kind} {name}": str(attributes) for kind, sql in OBJECTS.items() for name, *attributes in client.rows(sql)}
        for account, is_role in client.rows(ACCOUNTS):
            contents[f"grants of {account}"] = answer(client, f"SHOW GRANTS FOR {account}")
            if is_role == "0":
                contents[f"account {account}"] = answer(client, f"SHOW CREATE USER {account}")
        for database, table, kind in client.rows(TABLES):
            contents |= read_table(client, f"{quoted(database)}.{quoted(table)}", kind)
        return contents


def read_table(client: Client, table: str, kind: str | None) -> Contents:
    # The values that a rollback used up are not replicated, and a slave ignores a table's directories.
    definition = re.sub(r" AUTO_INCREMENT=\d+| (DATA|INDEX) DIRECTORY ?= ?'[^']*'", "", answer(client, f"SHOW CREATE TABLE {table}"))
    contents = {f"table {table}": definition}
    # A sequence's row depends on the values that its server has cached.
    if kind != "SEQUENCE":
        columns = stored_columns(client, table)
        source = table
        if kind == "SYSTEM VERSIONED":
            columns += [] if "PERIOD FOR SYSTEM_TIME" in definition else ["row_start", "row_end"]
            source += " FOR SYSTEM_TIME ALL"
        values = ", ".join(["''", *(f"IFNULL(MD5({column}), 'NULL')" for column in columns)])
        digest = f"SUM(CAST(CONV(LEFT(MD5(CONCAT_WS(',', {values})), 15), 16, 10) AS UNSIGNED))"
        contents[f"rows of {table}"] = answer(client, f"SELECT CONCAT(COUNT(*), ' with the digest ', IFNULL({digest}, 0)) FROM {source}")
    return contents


def stored_columns(client: Client, table: str) -> list[str]:
    """A virtual column is left out, because it may depend on the time."""
    columns = client.run(f"SHOW COLUMNS FROM {table}").rows
    return [quoted(name) for name, *_, extra in columns if "VIRTUAL" not in (extra or "")]


def answer(client: Client, sql: str) -> str:
    """A file may leave an object that cannot be read, which must then fail alike on every node."""
    reply = client.run(sql)
    return f"error {reply.error}" if reply.error else "\n".join(sorted(row[-1] or "" for row in reply.rows))


def quoted(name: str | None) -> str:
    return "`" + (name or "").replace("`", "``") + "`"
