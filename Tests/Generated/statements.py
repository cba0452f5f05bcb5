"""Generates single statements for a schema.

A literal that may become a parameter is written between « and ». No statement computes with a generated ID or sorts by one, so a gap
in a counter changes nothing but the IDs themselves.
"""

from collections.abc import Callable
from random import Random

from .schema import FIRST_KEYS, KEYS, Key, Profile, Schema, Table

# An explicit ID above the counter is a multiple of this. No generated ID of a short session is.
JUMP = 1000


class StatementGenerator:
    def __init__(self, dice: Random, schema: Schema, profile: Profile) -> None:
        self.dice, self.schema, self.profile = dice, schema, profile
        self.serial = 0

    def next_serial(self) -> int:
        self.serial += 1
        return self.serial

    def pick(self, choices: list[tuple[int, Callable[[Table], str]]]) -> str:
        weights, forms = zip(*choices, strict=True)
        form: Callable[[Table], str] = self.dice.choices(forms, weights)[0]
        return form(self.table())

    def table(self) -> Table:
        return self.dice.choice(self.schema.tables)

    def target(self, table: Table) -> str:
        return f"{table.name}_view" if table.has_view and self.dice.random() < 0.4 else table.name

    def having(self, forms: dict[str, str]) -> list[str]:
        """The forms whose object the schema has."""
        return [form for name, form in forms.items() if name in self.schema.objects]

    # Values

    def key(self) -> str:
        return f"«{self.dice.randint(1, self.dice.choice([FIRST_KEYS, KEYS]))}»"

    def identity(self, table: Table) -> str:
        if table.key is Key.SEQUENCE and self.dice.random() < 0.6:
            return "DEFAULT"
        if table.key is Key.AUTO_INCREMENT and self.dice.random() < 0.7:
            return self.dice.choice(["«NULL»", "«NULL»", "«NULL»", "«0»", "DEFAULT", f"«{table.base + JUMP * (self.next_serial() % 900 + 1)}»"])
        return self.key()

    def amount(self) -> str:
        number = self.dice.randint(1, 99)
        calls = self.having({name: f"{name}({number})" for name in ("audited", "counted", "journaled")})
        return self.dice.choice(calls) if calls and self.dice.random() < 0.3 else f"«{number}»"

    def text(self) -> str:
        return f"«'word{self.dice.randint(1, KEYS)} {self.dice.choice(['alpha', 'beta', 'größe', 'delta'])}'»"

    def time(self) -> str:
        return f"«'2020-03-0{self.dice.randint(1, 3)} {self.dice.choice(['01', '12', '23'])}:30:00'»"

    def reference(self) -> str:
        """A value that belongs to the session."""
        sequence = ["NEXTVAL(tickets)", "LASTVAL(tickets)"] if "tickets" in self.schema.objects else []
        return self.dice.choice(["LAST_INSERT_ID()", "LAST_INSERT_ID()", "@kept", *sequence])

    def note(self) -> str:
        """A value that differs in each execution. Its prefix lets a comparison recognize it."""
        return self.dice.choice(["CONCAT('volatile:', UUID())", "CONCAT('volatile:', RAND())", "CONCAT('volatile:', NOW(6))"])

    def values(self, table: Table, rows: int, with_id: bool) -> str:
        columns: dict[str, Callable[[], str]] = {"k": self.key, "v": self.amount, "s": self.text}
        if with_id or table.key in (Key.NATURAL, Key.NONE):
            columns["id"] = lambda: self.identity(table)
        optional = [(0.6 if "FOREIGN KEY" in table.definition else 0, "parent", self.key), (0.4, "ts", self.time)]
        if not self.profile.is_plain:
            optional += [(0.25, "ref", self.reference), (0.15, "note", self.note)]
        columns |= {name: form for probability, name, form in optional if self.dice.random() < probability}
        return f"({', '.join(columns)}) VALUES " + ", ".join(f"({', '.join(form() for form in columns.values())})" for _ in range(rows))

    def some_values(self, table: Table) -> str:
        return self.values(table, self.dice.choice([1, 1, 2, 3]), self.dice.random() < 0.4)

    def returning(self) -> str:
        return " RETURNING id, k, v, ref, note" if self.dice.random() < 0.15 and not self.profile.is_plain else ""

    def condition(self) -> str:
        return self.dice.choice([f"k = {self.key()}", f"id = {self.key()}", f"k <= {self.key()}"])

    # Writes

    def write(self) -> str:
        if self.profile.is_plain:
            return self.pick([(5, self.fresh_insert), (3, self.update), (1, self.delete)])
        return self.pick([(4, self.fresh_insert), (4, self.insert), (5, self.upsert), (3, self.accumulate), (3, self.replace),
                          (2, self.insert_ignore), (2, self.copy), (4, self.update), (3, self.move), (1, self.joined_update), (3, self.delete),
                          (2, self.indirect_write)])

    def fresh_insert(self, table: Table) -> str:
        """An INSERT of new keys, which therefore succeeds."""
        keys = [100 + self.next_serial() for _ in range(self.dice.choice([1, 1, 3]))]
        draws = table.key in (Key.AUTO_INCREMENT, Key.SEQUENCE)
        rows = ", ".join(f"({'' if draws else f'«{key}», '}«{key}», {self.amount()}, «'fresh{key}'»)" for key in keys)
        return f"INSERT INTO {self.target(table)} ({'' if draws else 'id, '}k, v, s) VALUES {rows}"

    def insert(self, table: Table) -> str:
        return f"INSERT INTO {self.target(table)} {self.some_values(table)}{self.returning()}"

    def insert_ignore(self, table: Table) -> str:
        return f"INSERT IGNORE INTO {table.name} {self.some_values(table)}{self.returning()}"

    def replace(self, table: Table) -> str:
        values = self.some_values(table)
        # On 11.8, a REPLACE of a system-versioned row may skip the check of its foreign key, and a stock replica then stops.
        verb = "INSERT" if table.is_versioned and "parent" in values else "REPLACE"
        return f"{verb} INTO {table.name} {values}{self.returning()}"

    def upsert(self, table: Table) -> str:
        change = self.dice.choice(["v = v + VALUES(v)", "v = v + VALUES(v)", "v = v", "id = LAST_INSERT_ID(id), v = v + 1", "ts = VALUES(ts)"])
        values = self.values(table, self.dice.choice([1, 2, 3, 4]), self.dice.random() < 0.2)
        return f"INSERT INTO {table.name} {values} ON DUPLICATE KEY UPDATE {change}{self.returning()}"

    def accumulate(self, table: Table) -> str:
        """An upsert of several keys that probably all exist, as an application that maintains counters sends it."""
        draws = table.key in (Key.AUTO_INCREMENT, Key.SEQUENCE)
        rows = ", ".join(f"({'' if draws else f'«{key}», '}«{key}», {self.amount()})" for key in self.dice.sample(range(1, FIRST_KEYS + 1), 3))
        return f"INSERT INTO {table.name} ({'' if draws else 'id, '}k, v) VALUES {rows} ON DUPLICATE KEY UPDATE v = (v + VALUES(v)) % 1000"

    def copy(self, table: Table) -> str:
        shift = self.dice.choice([0, 3, 20])
        column, value = ("", "") if table.key in (Key.AUTO_INCREMENT, Key.SEQUENCE) else ("id, ", f"a.k + {shift}, ")
        upsert = ("INSERT", " ON DUPLICATE KEY UPDATE note = 'again'")
        verb, ending = self.dice.choice([("INSERT", ""), ("INSERT IGNORE", ""), ("REPLACE", ""), upsert])
        return (f"{verb} INTO {table.name} ({column}k, v) SELECT {value}a.k + {shift}, a.v FROM {self.table().name} a "
                f"WHERE a.k <= {self.key()} ORDER BY a.k, a.v LIMIT 3{ending}")

    def update(self, table: Table) -> str:
        changes = [f"v = (v + {self.amount()}) % 1000", f"ts = {self.time()}"]
        if not self.profile.is_plain:
            changes += [f"ref = {self.reference()}", f"note = {self.note()}"]
        return f"UPDATE {self.target(table)} SET {self.dice.choice(changes)} WHERE {self.condition()} ORDER BY k, v"

    def move(self, table: Table) -> str:
        """An UPDATE of a column that keys, foreign keys or partitions depend on."""
        change = self.dice.choice([f"id = {self.key()}", f"id = {self.key()}", f"k = {self.key()}", f"parent = {self.key()}", f"s = {self.text()}"])
        return f"UPDATE {table.name} SET {change} WHERE {self.dice.choice(['id', 'k'])} = {self.key()} ORDER BY k, v"

    def joined_update(self, table: Table) -> str:
        join = f" JOIN {self.table().name} b ON b.k = a.k + 1"
        # In a multi-table UPDATE, MariaDB computes generated columns before the trigger has run, so the master itself stores a wrong value.
        if table.is_changed_by_trigger and " AS (" in table.definition:
            join = ""
        return f"UPDATE {table.name} a{join} SET a.v = (a.v + 1) % 1000 WHERE a.k <= {self.key()}"

    def delete(self, table: Table) -> str:
        return f"DELETE FROM {table.name} WHERE {self.dice.choice(['id', 'k'])} = {self.key()} ORDER BY k, v{self.returning()}"

    def indirect_write(self, table: Table) -> str:
        """A write whose text does not name the table that it changes."""
        forms = self.having({
            "record": f"CALL record({self.key()})", "journal_view": f"INSERT INTO journal_view VALUES ({self.key()}, 'view')",
            "journaled": f"DO journaled({self.key()})", "audited": f"DO audited({self.key()})", "tickets": "SELECT NEXTVAL(tickets)",
            "counted": f"SELECT counted({self.key()}) FROM {table.name} LIMIT 1 FOR UPDATE"})
        return self.dice.choice(forms) if forms else self.insert(table)

    # Reads

    def read(self, may_lock: bool = True) -> str:
        table = self.table()
        forms = [f"SELECT * FROM {self.target(table)} WHERE {self.condition()}", f"SELECT COUNT(*), SUM(v) FROM {table.name}"]
        if may_lock:
            forms.append(f"SELECT id, v FROM {table.name} WHERE k = {self.key()} FOR UPDATE")
        if table.has_fulltext:
            forms.append(f"SELECT k FROM {table.name} WHERE MATCH (s) AGAINST ('alpha first' IN BOOLEAN MODE)")
        if table.is_versioned:
            forms.append(f"SELECT k, v FROM {table.name} FOR SYSTEM_TIME ALL")
        return self.dice.choice(forms)

    # DDL

    def ddl(self) -> str:
        table, serial = self.table(), self.next_serial()
        alter = ("SET STATEMENT system_versioning_alter_history = KEEP FOR " if table.is_versioned else "") + f"ALTER TABLE {table.name}"
        forms = [f"{alter} ADD COLUMN IF NOT EXISTS extra INT DEFAULT {serial}", f"{alter} ADD KEY IF NOT EXISTS pair (k, v)",
                 f"{alter} COMMENT 'change {serial}'", f"{alter} ADD COLUMN IF NOT EXISTS token VARCHAR(60) DEFAULT (CONCAT('volatile:', UUID()))"]
        if not self.profile.is_comparable:
            forms += [f"{alter} DROP COLUMN IF EXISTS extra", f"{alter} DROP KEY IF EXISTS pair", f"{alter} FORCE", f"TRUNCATE TABLE {table.name}",
                      f"{alter} MODIFY note VARCHAR({self.dice.choice([60, 300])})", f"{alter} ADD COLUMN IF NOT EXISTS added DATETIME DEFAULT NOW()",
                      f"{alter} ADD COLUMN IF NOT EXISTS hour INT AS (HOUR(ts)) STORED", f"ANALYZE TABLE {table.name}",
                      f"RENAME TABLE {table.name} TO moved, moved TO {table.name}",
                      f"CREATE OR REPLACE TABLE copied SELECT k, v, ts, UUID() AS token FROM {table.name}",
                      *([f"DELETE HISTORY FROM {table.name}"] if table.is_versioned else []),
                      *self.having({"tickets": f"ALTER SEQUENCE tickets CACHE {self.dice.randint(0, 5)}"})]
        return self.dice.choice(forms)
