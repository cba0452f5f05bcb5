"""The oracle `failures`: after DDL and account statements that fail or are killed, all nodes must be equal, and none may need a rebuild."""

import contextlib
import re
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

from ScriptHarness.checks import require, wait

from .client import Client
from .contents import contents_at, differences
from .testbed import Testbed, connect, database_socket, testbed

DDL_STEPS, ACCOUNT_STEPS = 24, 80
PARENTS = {"b": "a", "c": "b", "e": "a"}
TABLES = ["a", *PARENTS]
ENDINGS = ["COMMIT", "KILL QUERY", "KILL QUERY", "KILL", "lock_wait_timeout", "max_statement_time"]
PRIVILEGES = ["SELECT", "INSERT", "PROCESS", "EXECUTE", "SELECT (id)", "UPDATE (id, n)", "SELECT (missing)"]
USERS, ROLES = ["u", "v@localhost", "`o'x`@'10.%'", "`größe`", "root@'127.0.0.1'"], ["r", "s"]


def creation() -> list[str]:
    statements = ["SET foreign_key_checks = 0"]
    for table in TABLES:
        key = f", FOREIGN KEY (id) REFERENCES {PARENTS[table]} (id)" if table in PARENTS else ""
        statements += [f"CREATE OR REPLACE TABLE {table} (id INT PRIMARY KEY, n INT, x INT, KEY x (x){key})",
                       f"INSERT INTO {table} VALUES (1, 300, 1), (2, 300, 2)"]
    return statements


class DDLStep:
    """DDL on a table, while a transaction holds a related one and other DDL may already wait for that."""

    def __init__(self, dice: Random) -> None:
        held = dice.choice(list(PARENTS))
        table = dice.choice([PARENTS[held]] * 3 + TABLES)
        alteration = dice.choice(["DROP x", "DROP n", "ADD y INT FIRST", "ADD KEY (n)", "ADD UNIQUE (n)", "FORCE", "MODIFY n TINYINT",
                                  "RENAME COLUMN n TO m", "DROP missing", "ALTER n SET DEFAULT 5"])
        self.ddl = dice.choice([
            *[f"ALTER TABLE {table} {alteration}", f"ALTER TABLE {table} WAIT 2 {alteration}"] * 4, f"DROP INDEX x ON {table}", f"TRUNCATE {table}",
            f"RENAME TABLE {table} TO z, z TO {table}", f"DROP TABLE {table}, missing", f"CREATE OR REPLACE TABLE {table} (id INT PRIMARY KEY)"])
        self.held = dice.choice([f"SELECT * FROM {held}", f"SELECT * FROM {held}", f"UPDATE {held} SET n = 1"])
        self.rival = dice.choice([f"CREATE TRIGGER g BEFORE INSERT ON {held} FOR EACH ROW DO 1"] * 3 + ["DO 0"])
        self.settings = [f"SET foreign_key_checks = {dice.randrange(2)}", dice.choice(["DO 0", "BEGIN", "SET autocommit = 0"])]
        self.ending, self.delay = dice.choice(ENDINGS), dice.choice([0, dice.uniform(0, 0.02), dice.uniform(0, 0.6)])

    def run(self, client: Callable[[], Client], watcher: Client) -> int:
        """Returns the statement's error."""
        with client() as holder, client() as rival, client() as migration, client() as killer, ThreadPoolExecutor() as pool:
            for sql in [*creation(), "BEGIN", self.held]:
                holder.rows(sql)
            waiting = pool.submit(rival.run, self.rival)
            wait("the other DDL waits", lambda: waiting.done() or is_running(watcher, "metadata lock"), interval=0.005)
            session = migration.value("SELECT CONNECTION_ID()")
            for sql in self.settings + ([f"SET {self.ending} = 1"] if self.ending.islower() else []):
                migration.rows(sql)
            result = pool.submit(migration.run, self.ddl)
            time.sleep(self.delay)
            if self.ending.startswith("KILL"):
                killer.run(f"{self.ending} {session}")
            # A timeout or a kill gets time to arrive while the statement is still blocked.
            with contextlib.suppress(TimeoutError):
                result.result(1.2 if self.ending.islower() else 0.2)
            holder.rows("COMMIT")
            waiting.result(60)
            error = result.result(60).error
        wait("the statement has ended", lambda: not is_running(watcher, ""), interval=0.01)
        return error


def is_running(watcher: Client, state: str) -> bool:
    return bool(watcher.rows(f"SELECT 1 FROM information_schema.processlist WHERE db = 'd' AND command = 'Query' AND state LIKE '%{state}'"))


def account_statement(dice: Random) -> str:
    def grantees(password: bool = False) -> str:
        chosen = dice.sample([*USERS, *USERS, *ROLES, "nobody", "PUBLIC"], dice.choice([1, 1, 2, 3]))
        return ", ".join(name + (f" IDENTIFIED BY 'p{dice.randrange(9)}'" if password and dice.random() < 0.3 else "") for name in chosen)

    privileges = ", ".join(dice.sample(PRIVILEGES, dice.choice([1, 2])))
    level, role, user = dice.choice(["*.*", "d.*", "d.a", "d.missing", "PROCEDURE d.p"]), dice.choice(ROLES), dice.choice(USERS)
    return dice.choice([
        *[f"GRANT {privileges} ON {level} TO {grantees(True)}"] * 5, *[f"REVOKE {privileges} ON {level} FROM {grantees()}"] * 3,
        f"GRANT {role} TO {grantees()}", f"REVOKE {role} FROM {grantees()}", f"REVOKE ALL, GRANT OPTION FROM {grantees()}",
        f"CREATE USER {grantees(True)}", f"CREATE USER IF NOT EXISTS {user}", f"CREATE OR REPLACE USER {user} IDENTIFIED VIA missing",
        f"CREATE OR REPLACE USER {user} IDENTIFIED BY PASSWORD 'short'", f"ALTER USER {grantees(True)} ACCOUNT LOCK", f"DROP USER {grantees()}",
        f"RENAME USER {user} TO {dice.choice(USERS)}, nobody TO u", f"CREATE ROLE {role}", f"DROP ROLE {role}, nothing",
        f"SET DEFAULT ROLE {role} FOR {user}"])


def with_sorted_columns(grant: str) -> str:
    """The server lists the columns of a privilege in the order in which it has loaded them."""
    return re.sub(r"\((`[^)]*`)\)", lambda columns: str(sorted(columns[1].split(", "))), grant)


def accounts_at(socket: Path) -> dict[str, list[str]]:
    """What the server itself says of each account, which comes from its memory and not from its tables."""
    with Client(socket) as client:
        names = client.rows("SELECT QUOTE(User), QUOTE(Host), is_role FROM mysql.user WHERE User NOT LIKE 'ddbnode%' AND User <> 'mariadb.sys'")
        accounts = [f"{user}" if is_role == "Y" else f"{user}@{host}" for user, host, is_role in names]
        verbs = ["SHOW GRANTS FOR", "SHOW CREATE USER"]
        return {name: sorted(with_sorted_columns(str(row)) for verb in verbs for row in client.run(f"{verb} {name}").rows)
                for name in accounts if name != "'root'@'localhost'"}


def require_equal(bed: Testbed, after: str) -> None:
    bed.catch_up()
    master = database_socket(bed.master())
    for slave in bed.slaves():
        different = differences(contents_at(master, "d"), contents_at(database_socket(slave), "d"))
        expected, found = accounts_at(master), accounts_at(database_socket(slave))
        changed = [name for name in expected | found if expected.get(name) != found.get(name)]
        different |= {name: f"{found.get(name)} instead of {expected.get(name)}" for name in changed}
        require(not different, f"node {slave.number} differs after {after}: {different}")
    bed.require_no_rebuild()


def run_ddl(bed: Testbed, dice: Random, client: Callable[[], Client]) -> Counter[int]:
    errors = Counter[int]()
    with Client(database_socket(bed.master())) as watcher:
        for _ in range(DDL_STEPS):
            step = DDLStep(dice)
            errors[step.run(client, watcher)] += 1
            require_equal(bed, str(vars(step)))
    return errors


def run_accounts(bed: Testbed, dice: Random, client: Callable[[], Client]) -> int:
    """Returns the number of statements that have failed."""
    failed = 0
    with client() as session:
        for sql in [*creation(), "CREATE PROCEDURE p() DO 1", f"CREATE USER {', '.join(USERS)}", f"CREATE ROLE {', '.join(ROLES)}"]:
            session.rows(sql)
        for _ in range(ACCOUNT_STEPS):
            sql = account_statement(dice)
            if (session.execute(sql, []) if dice.random() < 0.2 else session.run(sql)).error:
                failed += 1
                require_equal(bed, sql)
    restarted = dice.choice(bed.slaves())
    restarted.stop()
    bed.revive(restarted)
    require_equal(bed, "a restart")
    return failed


def run(binary: str, seed: int) -> str:
    with testbed(binary) as bed:
        gateway = bed.cluster.add_gateway(binary)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1"))
        gateway.run_by_driver("CREATE DATABASE d")
        dice = Random(f"failures {seed}")

        def client() -> Client:
            return connect(dice.choice([bed.master(), gateway]), "d")

        # Each part comes first in half of the seeds, so that a fault of one does not always hide those of the other.
        failed = run_accounts(bed, dice, client) if seed % 2 else 0
        errors = run_ddl(bed, dice, client)
        failed = failed if seed % 2 else run_accounts(bed, dice, client)
        bed.wait_until_compared()
    return f"DDL ended with the errors {dict(errors)}, and {failed} of {ACCOUNT_STEPS} account statements failed"
