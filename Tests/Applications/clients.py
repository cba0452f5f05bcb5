"""Clients that behave as applications do. They never repeat a statement, and connect again only after their connection has ended."""

import itertools
import random
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from Generated.client import CONNECTION_LOST, Client, LoginError, Reply
from ScriptHarness.checks import wait

from .history import ACCOUNTS, BALANCE, History, Outcome, Table, Write, clock

DATABASE = "shop"
SCHEMA = [
    "CREATE TABLE parents (tag BIGINT NOT NULL, id BIGINT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE TABLE children (tag BIGINT NOT NULL, parent BIGINT NOT NULL, id BIGINT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE TABLE jobs (tag BIGINT NOT NULL, id BIGINT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE TABLE done (tag BIGINT NOT NULL, job BIGINT NOT NULL, id BIGINT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE TABLE ledger (tag BIGINT NOT NULL, amount INT, source INT, target INT, id BIGINT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE TABLE notes (tag BIGINT NOT NULL, id BIGINT AUTO_INCREMENT PRIMARY KEY, KEY (tag))",
    f"CREATE TABLE accounts (id INT PRIMARY KEY, balance BIGINT) SELECT seq AS id, {BALANCE} AS balance FROM seq_0_to_{ACCOUNTS - 1}",
    "CREATE SEQUENCE numbers CACHE 10",
    "CREATE TABLE guards (id INT PRIMARY KEY) SELECT 1 AS id",
    "CREATE TABLE tickets (guard INT, number INT, id BIGINT AUTO_INCREMENT PRIMARY KEY, KEY (guard, number))",
    "CREATE TABLE visits (id BIGINT AUTO_INCREMENT PRIMARY KEY)",
    "CREATE TRIGGER visited AFTER INSERT ON visits FOR EACH ROW SELECT @visits + 1 INTO @visits",
]
COLUMNS = {"parents": "tag, id", "children": "tag, parent", "jobs": "tag, id", "done": "tag, job", "ledger": "tag, amount, source, target",
           "notes": "tag, id", "accounts": "id, balance"}
ROLLED_BACK = 1213
# A table or a column exists already, or is missing.
SCHEMA_ERRORS = {1050, 1051, 1054, 1060, 1146}
# The longest hold outlasts the time that a switchover gives to open transactions.
HOLD_SECONDS = [0, 0.02, 0.2, 1.5]
# No fault lasts this long, so a reply that takes longer is a hang.
REPLY_SECONDS = 120


class StatementError(Exception):
    def __init__(self, reply: Reply) -> None:
        super().__init__(str(reply))
        self.number = reply.error


class Session:
    def __init__(self, address: Path, dice: random.Random) -> None:
        self.address, self.dice = address, dice
        self.client: Client | None = None

    def run(self, sql: str, *values: int) -> Reply:
        """Sends the statement as text or as a prepared one."""
        if self.client is None:
            self.client = Client(self.address, DATABASE, REPLY_SECONDS, "app")
        reply = self.client.execute(sql, values) if values and self.dice.random() < 0.5 else self.client.run(sql.replace("?", "{}").format(*values))
        if reply.error:
            raise StatementError(reply)
        return reply

    def number(self, sql: str, *values: int) -> int:
        return int(self.run(sql, *values).rows[0][0] or 0)

    def recover(self) -> None:
        """Does what an application's error handler does."""
        if self.client and CONNECTION_LOST in (self.client.run("ROLLBACK").error, self.client.run("DO RELEASE_ALL_LOCKS()").error):
            self.client.close()
            self.client = None


class Load:
    def __init__(self, gateways: Sequence[Path], seed: int) -> None:
        self.gateways, self.seed = gateways, seed
        self.history = History()
        self.tags = itertools.count(1)
        self.is_over = threading.Event()
        # The time at which the last successful unit of work began, for each thread.
        self.succeeded: dict[int, float] = {}
        units = [self.family, self.family, self.draw, self.draw, self.produce, self.consume, self.transfer, self.read_after_write,
                 self.guard_by_row, self.guard_by_name, self.count_in_variable]
        work = [(unit, gateway) for gateway in range(len(gateways)) for unit in units] + [(self.migrate, 0)]
        self.threads = [threading.Thread(target=self.work, args=(number, *pair), daemon=True) for number, pair in enumerate(work)]

    def start(self) -> None:
        for thread in self.threads:
            thread.start()

    def stop(self) -> None:
        self.is_over.set()
        for thread in self.threads:
            thread.join(REPLY_SECONDS + 10)

    def wait_until_all_work(self) -> None:
        now = time.monotonic()
        wait("every client works again", lambda: all(self.succeeded.get(number, 0) > now for number in range(len(self.threads))), REPLY_SECONDS + 10)

    def work(self, number: int, unit: Callable[[Session, Session], None], gateway: int) -> None:
        dice = random.Random(self.seed * 100 + number)
        own, other = Session(self.gateways[gateway], dice), Session(self.gateways[gateway - 1], dice)
        while not self.is_over.wait(dice.random() * 0.04):
            began = time.monotonic()
            try:
                try:
                    unit(own, other)
                    self.succeeded[number] = began
                except (StatementError, LoginError, ConnectionError, FileNotFoundError):
                    own.recover()
                    other.recover()
                    time.sleep(0.05)
            except TimeoutError:
                self.history.wrong_reads.append(f"hang: {unit.__name__} had no reply for {REPLY_SECONDS} s at {clock(time.time())}")
                return

    def write(self, table: str, tag: int = 0, key: int | None = None) -> Write:
        """Records a write that is not yet sent, or is sent within a transaction that no COMMIT has followed."""
        write = Write(table, tag or next(self.tags), Outcome.REFUSED, key)
        self.history.writes.append(write)
        return write

    @staticmethod
    def commit(session: Session, writes: Sequence[Write], sql: str = "COMMIT", *values: int) -> Reply:
        """Runs the statement that makes the writes permanent."""
        outcome, note = Outcome.UNKNOWN, ""
        try:
            reply = session.run(sql, *values)
            outcome = Outcome.DONE
            return reply
        except StatementError as error:
            outcome, note = Outcome.REFUSED if error.number == ROLLED_BACK else Outcome.UNKNOWN, str(error)
            raise
        finally:
            for write in writes:
                write.outcome, write.note = outcome, note

    def family(self, session: Session, _: Session) -> None:
        parent = self.write("parents")
        child = self.write("children", parent.tag)
        parent_sql, child_sql = "INSERT INTO parents (tag) VALUES (?)", "INSERT INTO children (tag, parent) VALUES (?, LAST_INSERT_ID())"
        if session.dice.random() < 0.7:
            parent.key = self.commit(session, [parent], parent_sql, parent.tag).insert_id
            self.commit(session, [child], child_sql, child.tag)
            return
        session.run("BEGIN")
        parent.key = session.run(parent_sql, parent.tag).insert_id
        session.run(child_sql, child.tag)
        self.commit(session, [parent, child])

    def draw(self, session: Session, _: Session) -> None:
        self.history.drawn.append((session.number("SELECT NEXTVAL(numbers)"), time.time()))

    def produce(self, session: Session, _: Session) -> None:
        job, sql = self.write("jobs"), "INSERT INTO jobs (tag) VALUES (?)"
        if session.dice.random() < 0.5:
            job.key = self.commit(session, [job], sql, job.tag).insert_id
            return
        session.run("BEGIN")
        job.key = session.run(sql, job.tag).insert_id
        # A transaction that idles through a failover is replayed after other jobs have come and gone.
        time.sleep(session.dice.choice([0, 0, 0.05, 0.3]))
        self.commit(session, [job])

    def consume(self, session: Session, _: Session) -> None:
        session.run("BEGIN")
        writes = []
        for tag, key in session.run("SELECT tag, id FROM jobs ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED").rows:
            writes.append(write := self.write("done", int(tag or 0), int(key or 0)))
            session.run("DELETE FROM jobs WHERE id = ?", write.key or 0)
            session.run("INSERT INTO done (tag, job) VALUES (?, ?)", write.tag, write.key or 0)
        self.commit(session, writes)

    def transfer(self, session: Session, _: Session) -> None:
        (source, target), amount = session.dice.sample(range(ACCOUNTS), 2), session.dice.randint(1, 50)
        entry = self.write("ledger", key=amount)
        session.run("BEGIN")
        for account, change in sorted([(source, -amount), (target, amount)]):
            balance = session.number("SELECT balance FROM accounts WHERE id = ? FOR UPDATE", account)
            session.run("UPDATE accounts SET balance = ? WHERE id = ?", balance + change, account)
        session.run("INSERT INTO ledger (tag, amount, source, target) VALUES (?, ?, ?, ?)", entry.tag, amount, source, target)
        self.commit(session, [entry])
        self.history.read_count += 1
        if (total := session.number("SELECT SUM(balance) FROM accounts")) != ACCOUNTS * BALANCE:
            self.history.wrong_reads.append(f"wrong-sum: a read at {clock(time.time())} found a total of {total}")

    def read_after_write(self, session: Session, other: Session) -> None:
        note = self.write("notes")
        note.key = self.commit(session, [note], "INSERT INTO notes (tag) VALUES (?)", note.tag).insert_id
        self.history.read_count += 1
        if other.number("SELECT COUNT(*) FROM notes WHERE tag = ?", note.tag) != 1:
            self.history.wrong_reads.append(f"stale: a read at {clock(time.time())} through the other gateway missed {note}")

    @staticmethod
    def take_number(session: Session, guard: int) -> int:
        """Only the caller's lock keeps two clients from taking one number."""
        number = session.number("SELECT MAX(number) FROM tickets WHERE guard = ?", guard) + 1
        time.sleep(session.dice.choice(HOLD_SECONDS))
        session.run("INSERT INTO tickets (guard, number) VALUES (?, ?)", guard, number)
        return number

    def guard_by_row(self, session: Session, other: Session) -> None:
        session.run("BEGIN")
        # An earlier query makes the holder's replay slower than that of a waiter.
        session.run(f"SELECT SLEEP({session.dice.choice([0, 0.2])})")
        session.run("SELECT id FROM guards WHERE id = 1 FOR UPDATE")
        number = self.take_number(other, 1)
        session.run("COMMIT")
        self.history.guarded["row-lock"].append((number, time.time()))

    def guard_by_name(self, session: Session, other: Session) -> None:
        if session.number("SELECT GET_LOCK('guard', 5)"):
            number = self.take_number(other, 2)
            if session.number("SELECT RELEASE_LOCK('guard')"):
                self.history.guarded["named-lock"].append((number, time.time()))

    def count_in_variable(self, session: Session, _: Session) -> None:
        session.run("SET @visits = ?", count := next(self.tags))
        is_transaction = session.dice.random() < 0.4
        session.run("BEGIN" if is_transaction else "DO 0")
        for _step in range(5):
            session.run(session.dice.choice(["INSERT INTO visits VALUES ()", "SET @visits = @visits + 1"]))
            count += 1
            time.sleep(session.dice.choice([0, 0, 0.1]))
        session.run(session.dice.choice(["COMMIT", "ROLLBACK"]))
        self.history.read_count += 1
        if (found := session.number("SELECT @visits")) != count:
            self.history.wrong_reads.append(f"variable: a read at {clock(time.time())} found {found} instead of {count}")

    def migrate(self, session: Session, _: Session) -> None:
        table = f"migration{next(self.tags)}"
        for sql in (f"CREATE TABLE {table} (id INT PRIMARY KEY)", f"ALTER TABLE {table} ADD added INT", f"RENAME TABLE {table} TO {table}_new",
                    f"SELECT added FROM {table}_new", f"DROP TABLE {table}_new"):
            try:
                session.run(sql)
            except StatementError as error:
                if error.number in SCHEMA_ERRORS:
                    self.history.wrong_reads.append(f"migration: at {clock(time.time())}, {sql} got {error}")
                raise
            time.sleep(session.dice.uniform(0, 0.2))


def read_tables(address: Path) -> dict[str, Table]:
    with Client(address, DATABASE, user="app") as client:
        return {name: [[int(value or 0) for value in row] for row in client.rows(f"SELECT {columns} FROM {name}")]
                for name, columns in COLUMNS.items()}
