"""The oracle `ddl`: DDL among open transactions must answer as on a stock server, although the master lets a probe wait for its locks first."""

import contextlib
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from random import Random

from ScriptHarness.checks import require, wait

from .client import Client
from .contents import contents_at, differences
from .testbed import connect, database_socket, plain_server, testbed

STEPS = 40
TABLES = ["a", "b", "c"]
ENDINGS = ["COMMIT", "COMMIT", "ROLLBACK", "kill", "lock_wait_timeout", "max_statement_time"]
# The errors of lock_wait_timeout, of a kill and of max_statement_time.
INTERRUPTIONS = (1205, 1317, 1969)


def creation(table: str) -> list[str]:
    return [f"CREATE TABLE IF NOT EXISTS {table} (id INT PRIMARY KEY, n INT, s VARCHAR(20))",
            f"INSERT IGNORE INTO {table} (id, n) VALUES (1, 300), (2, 300)"]


def statement(dice: Random, table: str) -> str:
    other, column = dice.choice(TABLES), f"x{dice.randrange(3)}"
    alteration = dice.choice([
        f"ADD {column} INT DEFAULT 7", f"ADD IF NOT EXISTS {column} INT", f"DROP {column}", f"ADD KEY {column} (n)", "ADD UNIQUE (n)", "FORCE",
        "MODIFY n TINYINT", "MODIFY n BIGINT, ALGORITHM=COPY", f"ADD FOREIGN KEY (id) REFERENCES {other} (id)", "COMMENT 'nowait'"])
    return dice.choice([
        *[f"ALTER TABLE {table} {alteration}"] * 6, f"/* a migration */ alter table `{table}` {alteration}",
        f"ALTER IGNORE TABLE {table} MODIFY n TINYINT",
        f"ALTER TABLE {table} WAIT 1 {alteration}", f"CREATE INDEX {column} ON {table} (s)", f"DROP INDEX IF EXISTS {column} ON {table}",
        f"TRUNCATE {table}", f"RENAME TABLE {table} TO z, z TO {table}", f"DROP TABLE IF EXISTS {table}, missing"])


class Step:
    """One DDL statement behind one transaction. The same step runs on both sides."""

    def __init__(self, dice: Random) -> None:
        table = dice.choice(TABLES)
        self.ddl, self.ending = statement(dice, table), dice.choice(ENDINGS)
        if " WAIT " in self.ddl:
            self.ending = "lock_wait_timeout"
        self.held = dice.choice([f"SELECT * FROM {table}", f"UPDATE {table} SET s = 'held' WHERE id = 1", f"SELECT * FROM {dice.choice(TABLES)}"])
        self.setting = dice.choice(["DO 0", "DO 0", "SET autocommit = 0", "SET sql_mode = ''", "SET sql_select_limit = 0", "BEGIN"])
        self.is_prepared = dice.random() < 0.3
        # The transaction ends during an attempt, or between two.
        self.delay = dice.uniform(0, 1.1)
        self.stock_waits = Future[bool]()

    def run(self, client: Callable[[], Client], watcher: Client, is_stock: bool) -> str:
        """Returns the reply with its warnings."""
        with client() as holder, client() as migration, ThreadPoolExecutor() as pool:
            for sql in [sql for table in TABLES for sql in creation(table)] + ["BEGIN", self.held]:
                holder.run(sql)
            session = migration.value("SELECT CONNECTION_ID()")
            migration.rows(self.setting)
            if self.ending in ("lock_wait_timeout", "max_statement_time"):
                migration.rows(f"SET {self.ending} = 1")
            result = pool.submit(lambda: migration.execute(self.ddl, []) if self.is_prepared else migration.run(self.ddl))
            waiting = "SELECT 1 FROM information_schema.processlist WHERE state LIKE '%metadata lock'"
            wait("the statement waits or ends", lambda: result.done() or watcher.rows(waiting), interval=0.005)
            if is_stock:
                self.stock_waits.set_result(not result.done())
            if not self.stock_waits.result(60):
                # The probe also waits for DDL that the server refuses at once. The reply must be the same when the wait ends.
                holder.rows("ROLLBACK")
            elif not result.done():
                time.sleep(self.delay)
                if self.ending == "kill":
                    with client() as killer:
                        killer.rows(f"KILL QUERY {session}")
                elif self.ending in ("COMMIT", "ROLLBACK"):
                    holder.rows(self.ending)
            reply = result.result(60)
            holder.run("ROLLBACK")
            conditions = migration.run("SHOW WARNINGS LIMIT 9").rows
            if reply.error in INTERRUPTIONS:
                # A server may have copied the rows, with their warnings, before it waits. The node has not sent the statement yet.
                conditions = tuple(row for row in conditions if row[0] == "Error")
            return f"{reply}; {conditions}"


def run(binary: str, seed: int) -> str:
    dice, counts = Random(f"ddl {seed}"), Counter[str]()
    with testbed(binary) as bed, plain_server(bed.cluster.home) as plain, contextlib.ExitStack() as stack:
        master, gateway = bed.master(), bed.cluster.add_gateway(binary)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1"))
        gateway.run_by_driver("CREATE DATABASE d")
        stock_watcher, watcher = (stack.enter_context(Client(socket)) for socket in (plain, database_socket(master)))
        stock_watcher.rows("CREATE DATABASE d")
        for _ in range(STEPS):
            step, node = Step(dice), dice.choice([master, gateway])
            with ThreadPoolExecutor() as pool:
                stock = pool.submit(step.run, lambda: Client(plain, "d"), stock_watcher, is_stock=True)
                found = step.run(partial(connect, node, "d"), watcher, is_stock=False)
            expected = stock.result()
            require(found == expected, f"node {node.number}, {vars(step)}: {found} instead of {expected}")
            counts[step.ending if step.stock_waits.result() else "free"] += 1
        bed.catch_up()
        for node in bed.nodes:
            different = differences(contents_at(plain, "d"), contents_at(database_socket(node), "d"))
            require(not different, f"node {node.number} differs from the stock server: {different}")
    return f"{STEPS} statements got the stock server's replies; their waits ended by {dict(counts)}"
