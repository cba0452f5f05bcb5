"""Arranges statements into the transactions and other blocks of one session."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum
from random import Random

from .client import Client, Reply, Value
from .schema import Key, Profile, Schema
from .statements import StatementGenerator

LITERAL = re.compile("«(.*?)»")
# This stands for the ID of an XA transaction, which must be unique among all sessions of a server.
XID = "<xid>"


class Channel(Enum):
    TEXT = ""
    PREPARE = "[binary prepare] "
    EXECUTE = "[binary execute] "
    # Another client runs the statement, with autocommit.
    OTHER = "[another client] "


@dataclass(frozen=True)
class Step:
    sql: str
    channel: Channel = Channel.TEXT
    parameters: tuple[Value, ...] = ()
    # A bundle has these statements, between the two texts of its form.
    parts: tuple[str, ...] = ()
    form: tuple[str, str] = ("", "")

    @staticmethod
    def joining(parts: Sequence[str], form: tuple[str, str] = ("", "")) -> "Step":
        return Step("; ".join(parts).join(form), parts=tuple(parts), form=form)

    @property
    def statements(self) -> tuple[str, ...]:
        return self.parts or (self.sql,)

    def first(self, count: int) -> "Step":
        """The step as far as it has run if it ends after this many statements."""
        return Step.joining(self.parts[:count], self.form) if self.parts else self

    def __str__(self) -> str:
        return f"{self.channel.value}{self.sql}" + (f" with {list(self.parameters)}" if self.parameters else "")

    def run(self, client: Client, xid: str) -> Reply:
        if self.channel is Channel.PREPARE:
            return client.prepare(self.sql)
        if self.channel is Channel.EXECUTE:
            return client.execute(self.sql, self.parameters)
        return client.run(self.sql.replace(XID, f"'{xid}'"))


def text(*statements: str) -> list[Step]:
    return [Step(LITERAL.sub(r"\1", sql)) for sql in statements]


def parameter(literal: str) -> Value:
    return None if literal == "NULL" else literal.strip("'") if literal.startswith("'") else int(literal)


class WorkloadGenerator:
    def __init__(self, dice: Random, schema: Schema, profile: Profile) -> None:
        self.dice, self.schema, self.profile = dice, schema, profile
        self.statements = StatementGenerator(dice, schema, profile)

    def block(self) -> list[Step]:
        """Some steps, after which the session has no open transaction."""
        if self.profile.is_plain:
            return self.transaction()
        choices: list[tuple[int, Callable[[], list[Step]]]] = [
            (10, self.transaction), (2, self.implicit_transaction), (1, self.xa), (2, self.setting), (1, self.snapshot)]
        if self.profile.is_comparable:
            choices += [(5, self.action), (1, self.ddl)]
        else:
            # Only runs of small transactions without DDL between them are merged.
            choices = [(weight * 4, form) for weight, form in choices] + [(160, self.action), (3, self.ddl), (2, self.bulk_change)]
        weights, forms = zip(*choices, strict=True)
        form: Callable[[], list[Step]] = self.dice.choices(forms, weights)[0]
        return form()

    def session(self, length: int) -> list[Step]:
        """Whole blocks with at least this many steps."""
        steps: list[Step] = []
        while len(steps) < length:
            steps += self.block()
        return steps

    def send(self, sql: str) -> list[Step]:
        """Sends a statement as text, as a binary prepared statement or as an SQL prepared statement."""
        literals, marked, way = LITERAL.findall(sql), LITERAL.sub("?", sql), self.dice.random()
        if not self.profile.prepares_sequence_defaults and self.may_use_sequence_default(sql):
            return text(sql)
        if way < 0.15:
            return [Step(marked, Channel.PREPARE), Step(marked, Channel.EXECUTE, tuple(map(parameter, literals)))]
        if way < 0.2 and not self.profile.is_plain:
            quoted, name = marked.replace("'", "''"), f"p{self.statements.next_serial()}"
            return text(f"PREPARE {name} FROM '{quoted}'", f"EXECUTE {name}" + (f" USING {', '.join(literals)}" if literals else ""))
        return text(sql)

    def may_use_sequence_default(self, sql: str) -> bool:
        return sql.startswith(("INSERT", "REPLACE")) and any(table.name in sql and "NEXTVAL" in table.definition for table in self.schema.tables)

    def action(self) -> list[Step]:
        """A write, a read, or a use of a value that an earlier statement left in the session."""
        kind = self.dice.random()
        if kind < 0.15:
            return self.send(self.statements.read())
        if kind < 0.8 or self.profile.is_plain:
            return self.send(self.statements.write())
        table, key = self.statements.table().name, self.statements.key()

        def use(value: str) -> str:
            return self.dice.choice([f"SELECT {value}", f"UPDATE {table} SET ref = {value} WHERE k <= 2 ORDER BY k, v"])

        return text(*self.dice.choice([
            [self.statements.write(), use("ROW_COUNT()")],
            [self.statements.write(), use("LAST_INSERT_ID()")],
            [f"SELECT SQL_CALC_FOUND_ROWS k FROM {table} ORDER BY k LIMIT 1", use("FOUND_ROWS()")],
            [self.dice.choice(["SET @kept = LAST_INSERT_ID()", f"SELECT SUM(v) INTO @kept FROM {table}", f"SELECT @kept := {key}"]), use("@kept")],
            ["SELECT NEXTVAL(tickets)", use("LASTVAL(tickets)")] if "tickets" in self.schema.objects else [use("LAST_INSERT_ID()")]]))

    def actions(self) -> list[Step]:
        steps = [step for _ in range(self.dice.randint(1, 3)) for step in self.action()]
        if self.dice.random() < 0.2 and not self.profile.is_plain:
            steps += text("SAVEPOINT s") + self.action() + text(self.dice.choice(["ROLLBACK TO s", "ROLLBACK TO s", "RELEASE SAVEPOINT s"]))
        return steps

    def ending(self) -> str:
        return "ROLLBACK" if self.dice.random() < 0.15 and not self.profile.is_plain else "COMMIT"

    def isolation(self) -> str:
        return self.dice.choice(["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])

    def transaction(self) -> list[Step]:
        level = [f"SET TRANSACTION ISOLATION LEVEL {self.isolation()}"] if self.dice.random() < 0.1 and not self.profile.is_plain else []
        return text(*level, self.dice.choice(["BEGIN", "START TRANSACTION"])) + self.actions() + text(self.ending())

    def implicit_transaction(self) -> list[Step]:
        return text("SET autocommit = 0") + self.actions() + text(self.ending(), "SET autocommit = 1")

    def xa(self, body: list[Step] | None = None) -> list[Step]:
        ending = self.dice.choice([[f"XA COMMIT {XID} ONE PHASE"], [f"XA PREPARE {XID}", f"XA ROLLBACK {XID}"],
                                   *[[f"XA PREPARE {XID}", f"XA COMMIT {XID}"]] * 2])
        return text(f"XA START {XID}") + (body or self.actions()) + text(f"XA END {XID}", *ending)

    def setting(self) -> list[Step]:
        zone = f"SET time_zone = '{self.dice.choice(['+00:00', '+13:00', '-08:00', '+05:30'])}'"
        return text(self.dice.choice([zone, zone, f"SET SESSION TRANSACTION ISOLATION LEVEL {self.isolation()}", "SET @kept = 41"]))

    def snapshot(self) -> list[Step]:
        """A consistent snapshot, which must not show the row that another client commits after its start."""
        if "outside" not in self.schema.objects:
            return self.transaction()
        mode = self.dice.choice(["", ", READ ONLY", ", READ WRITE"])
        level = f"SET {self.dice.choice(['', 'SESSION '])}TRANSACTION ISOLATION LEVEL REPEATABLE READ"
        last = self.statements.write() if "WRITE" in mode else self.statements.read(may_lock=False)
        return [*text(level, f"START TRANSACTION WITH CONSISTENT SNAPSHOT{mode}"), Step("INSERT INTO outside VALUES (1)", Channel.OTHER),
                *text("SELECT COUNT(*) FROM outside", last, "COMMIT")]

    def ddl(self) -> list[Step]:
        return text(self.statements.ddl())

    def bulk_change(self) -> list[Step]:
        """Fills a table, preferably one without a key, updates the new rows in one transaction, and deletes most of them."""
        keyless = [table for table in self.schema.tables if table.key is Key.NONE]
        name, last = self.dice.choice(keyless or self.schema.tables).name, 50_000 + self.dice.choice([40, self.profile.bulk_rows])
        change = text(f"UPDATE {name} SET v = 101 WHERE k > 50000")
        return [*text(f"INSERT IGNORE INTO {name} (id, k, v) SELECT seq, seq, 100 FROM seq_50001_to_{last}"),
                *(self.xa(change) if self.dice.random() < 0.4 else change), *text(f"DELETE FROM {name} WHERE k > 50003")]
