"""Generates schemas.

Every table has the same base columns, so that any statement fits any table. Each AUTO_INCREMENT counter and each sequence counts in a
range of its own, and all other numbers are smaller than RANGE. A stored number therefore shows which counter it came from.
"""

from dataclasses import dataclass, field
from enum import Enum, auto
from random import Random

RANGE = 1_000_000
# Sequences count from here on. The ranges below belong to AUTO_INCREMENT counters.
SEQUENCES = 20 * RANGE
# Explicit values of id, k and parent are 1 to KEYS, so that statements collide often.
KEYS = 12
# A new table has the rows with k from 1 to FIRST_KEYS.
FIRST_KEYS = 6


class Key(Enum):
    AUTO_INCREMENT = auto()
    NATURAL = auto()
    SEQUENCE = auto()
    NONE = auto()


@dataclass(frozen=True)
class Profile:
    """Limits what is generated to what an oracle can judge."""

    tables: tuple[int, int] = (3, 5)
    # Only plain tables, and BEGIN, INSERT, UPDATE, DELETE, SELECT and COMMIT.
    is_plain: bool = False
    # Only tables with keys, most of them with foreign keys and with indexes that a cascade must maintain.
    is_relational: bool = False
    # A slave accepts every statement, and the results depend on nothing but the session's statements and the counters.
    is_comparable: bool = False
    # MyISAM and Aria tables are not crash-safe, so a test that kills databases at any moment leaves them out.
    has_nontransactional: bool = True
    # A prepared INSERT that uses a NEXTVAL default may crash a plain server too. Only an oracle that can give up its seed should send one.
    prepares_sequence_defaults: bool = True
    bulk_rows: int = 1500


@dataclass
class Table:
    name: str
    key: Key
    base: int
    definition: str = ""
    is_versioned: bool = False
    has_versioned_ancestor: bool = False
    # A foreign key between that ancestor and this table has different rules for DELETE and UPDATE.
    is_below_mixed_rules: bool = False
    has_computed_index: bool = False
    is_partitioned: bool = False
    has_fulltext: bool = False
    has_view: bool = False
    is_changed_by_trigger: bool = False


@dataclass
class Schema:
    tables: list[Table] = field(default_factory=list)
    # The names of the optional objects in OBJECTS that this schema has.
    objects: set[str] = field(default_factory=set)
    statements: list[str] = field(default_factory=list)


# Each optional object has the objects that it needs, and its DDL.
OBJECTS = {
    "audit": ((), f"CREATE TABLE audit (id BIGINT AUTO_INCREMENT PRIMARY KEY, what VARCHAR(20), k INT, ref BIGINT) AUTO_INCREMENT={8 * RANGE + 1}"),
    "totals": ((), "CREATE TABLE totals (id BIGINT AUTO_INCREMENT PRIMARY KEY, k INT UNIQUE, n INT) "
                   f"AUTO_INCREMENT={9 * RANGE + 1} SELECT seq AS k, 0 AS n FROM seq_1_to_4"),
    "journal": ((), "CREATE TABLE journal (k INT, what VARCHAR(20)) ENGINE={engine}"),
    "journal_view": (("journal",), "CREATE VIEW journal_view AS SELECT k, what FROM journal"),
    "outside": ((), "CREATE TABLE outside (n INT)"),
    "tickets": ((), f"CREATE SEQUENCE tickets START {SEQUENCES + 1} {{cache}}"),
    "numbers": ((), f"CREATE SEQUENCE numbers START {SEQUENCES + RANGE + 1} {{cache}}"),
    "audited": (("audit",), "CREATE FUNCTION audited(x INT) RETURNS INT MODIFIES SQL DATA "
                            "BEGIN INSERT INTO audit (what, k) VALUES ('function', x); RETURN x; END"),
    "counted": (("totals",), "CREATE FUNCTION counted(x INT) RETURNS INT MODIFIES SQL DATA "
                             "BEGIN INSERT INTO totals (k, n) VALUES (x % 6, 1) ON DUPLICATE KEY UPDATE n = n + 1; RETURN x; END"),
    "journaled": (("journal",), "CREATE FUNCTION journaled(x INT) RETURNS INT MODIFIES SQL DATA "
                                "BEGIN INSERT INTO journal VALUES (x, 'function'); RETURN x; END"),
    "record": (("audit",), "CREATE PROCEDURE record(x INT) BEGIN INSERT INTO audit (what, k) VALUES ('procedure', x); "
                           "UPDATE {first} SET v = v + 1, ref = LAST_INSERT_ID() WHERE k = x; SELECT k, v FROM {first} WHERE k = x; END"),
}
NONTRANSACTIONAL = {"journal", "journal_view", "journaled"}

# Each trigger has the object that it needs, its time and event, and its body.
TRIGGERS = [
    ("audit", "AFTER INSERT", "INSERT INTO audit (what, k, ref) VALUES ('insert', NEW.k, NEW.id)"),
    ("audit", "BEFORE INSERT", "INSERT INTO audit (what, k) VALUES ('before', NEW.k)"),
    ("audit", "AFTER UPDATE", "INSERT INTO audit (what, k, ref) VALUES ('update', NEW.k, OLD.id)"),
    ("audit", "AFTER DELETE", "INSERT INTO audit (what, k, ref) VALUES ('delete', OLD.k, OLD.id)"),
    ("totals", "AFTER INSERT", "INSERT INTO totals (k, n) VALUES (NEW.k % 6, 1) ON DUPLICATE KEY UPDATE n = n + 1"),
    ("totals", "BEFORE INSERT", "REPLACE INTO totals (k, n) VALUES (NEW.k % 6, NEW.v)"),
    ("counted", "BEFORE INSERT", "SET NEW.v = counted(NEW.k)"),
    ("journal", "AFTER INSERT", "INSERT INTO journal VALUES (NEW.k, 'insert')"),
    ("journal", "AFTER UPDATE", "INSERT INTO journal VALUES (NEW.k, 'update')"),
    ("numbers", "BEFORE INSERT", "SET NEW.ref = NEXTVAL(numbers)"),
    ("", "BEFORE UPDATE", "SET NEW.v = NEW.v + 1"),
]

# Each optional column or index has its probability.
COLUMNS = [
    (0.3, "doubled INT AS (v * 2) VIRTUAL, KEY (doubled)"),
    (0.15, "label VARCHAR(20) AS (CONCAT(k, ':', v)) STORED"),
    (0.1, "size INT AS (LENGTH(s)) VIRTUAL"),
    (0.1, "day DATE AS (DATE(ts)) {kept}"),
    (0.2, "hidden INT INVISIBLE DEFAULT 7"),
    (0.15, "changed TIMESTAMP(6) NOT NULL DEFAULT NOW(6) ON UPDATE NOW(6)"),
    (0.1, "amount DECIMAL(8, 2) DEFAULT 1.5, ratio DOUBLE DEFAULT 0.1, state ENUM('new', 'old') DEFAULT 'new', data BLOB DEFAULT x'00ff'"),
    (0.1, "CHECK (v <> 13)"),
    (0.2, "KEY (v)"),
]
TRANSACTION_PERIOD = "began BIGINT UNSIGNED AS ROW START INVISIBLE, ended BIGINT UNSIGNED AS ROW END INVISIBLE, PERIOD FOR SYSTEM_TIME (began, ended)"


class SchemaGenerator:
    def __init__(self, dice: Random, profile: Profile, prefix: str = "t") -> None:
        self.dice, self.profile, self.prefix, self.schema = dice, profile, prefix, Schema()
        # Some schemas consist mostly of foreign keys, because cascades need several related tables to do anything.
        self.foreign_key_chance = dice.choice([0.2, 0.9])

    def generate(self) -> Schema:
        for name in OBJECTS:
            if self.chance(0.6 if name in ("tickets", "outside") else 0.2) and self.allows(name):
                self.need(name)
        for number in range(self.dice.randint(*self.profile.tables)):
            self.add_table(number)
        return self.schema

    def chance(self, probability: float, if_relational: float = 0) -> bool:
        """Decides on a feature, which a plain schema never has."""
        probability = if_relational if self.profile.is_relational else probability
        return self.dice.random() < probability and not self.profile.is_plain

    def allows(self, name: str) -> bool:
        return self.profile.has_nontransactional or name not in NONTRANSACTIONAL

    def need(self, name: str) -> None:
        if name and name not in self.schema.objects:
            needs, ddl = OBJECTS[name]
            for other in needs:
                self.need(other)
            self.schema.objects.add(name)
            engine, cache = self.dice.choice(["MyISAM", "Aria"]), self.dice.choice(["CACHE 1000", "NOCACHE", "CACHE 3"])
            self.schema.statements.append(ddl.format(engine=engine, cache=cache, first=f"{self.prefix}0"))

    def add_table(self, number: int) -> None:
        unusual = [] if self.profile.is_plain or self.profile.is_relational else [Key.SEQUENCE, Key.NONE, Key.NONE]
        key = self.dice.choice([Key.AUTO_INCREMENT] * 4 + [Key.NATURAL] + unusual)
        table = Table(f"{self.prefix}{number}", key, (number + 1) * RANGE, is_versioned=self.chance(0.15), is_partitioned=self.chance(0.15))
        parts = self.columns(table) + self.keys(table)
        options = f" AUTO_INCREMENT={table.base + 1}" if key is Key.AUTO_INCREMENT else ""
        if table.is_versioned:
            options += " WITH SYSTEM VERSIONING"
            if not self.profile.is_comparable and not table.is_partitioned and self.chance(0.2):
                parts.append(TRANSACTION_PERIOD)
        if table.is_partitioned:
            options += self.dice.choice([
                " PARTITION BY HASH (k) PARTITIONS 2",
                " PARTITION BY RANGE (k) (PARTITION low VALUES LESS THAN (6), PARTITION high VALUES LESS THAN MAXVALUE)",
                *([" PARTITION BY SYSTEM_TIME (PARTITION past HISTORY, PARTITION present CURRENT)"] if table.is_versioned else [])])
        table.definition = f"CREATE TABLE {table.name} ({', '.join(parts)}){options}"
        self.schema.tables.append(table)
        self.schema.statements += [table.definition, self.first_rows(table)]
        self.add_dependents(table)

    def columns(self, table: Table) -> list[str]:
        identity = {Key.AUTO_INCREMENT: " NOT NULL AUTO_INCREMENT", Key.NATURAL: " NOT NULL", Key.SEQUENCE: " NOT NULL DEFAULT NEXTVAL(numbers)"}
        draws = self.chance(0.1)
        if draws or table.key is Key.SEQUENCE:
            self.need("numbers")
        base = [f"id BIGINT{identity.get(table.key, '')}", "k INT NOT NULL", "v INT", "s TEXT", "parent BIGINT",
                "ref BIGINT" + (" DEFAULT NEXTVAL(numbers)" if draws else ""), "note VARCHAR(60)", "ts TIMESTAMP NULL"]
        chosen = [column for probability, column in COLUMNS if self.chance(probability, if_relational=2 * probability * ("KEY" in column))]
        # A node refuses to store or index a value that depends on the time zone, and a session without its table would test little.
        kept = "VIRTUAL" if self.profile.is_comparable else "STORED" if len(chosen) % 2 else "VIRTUAL, KEY (day)"
        # Without a key, a replica looks for the row by its virtual columns too, which it computes in another time zone.
        may_depend_on_zone = table.key is not Key.NONE or not self.profile.is_comparable
        chosen = [column.format(kept=kept) for column in chosen if may_depend_on_zone or "DATE(ts)" not in column]
        table.has_computed_index = any("VIRTUAL, KEY" in column for column in chosen)
        return base + chosen

    def keys(self, table: Table) -> list[str]:
        keys = []
        if table.key is not Key.NONE:
            keys.append("PRIMARY KEY (id, k)" if table.is_partitioned else "PRIMARY KEY (id)")
            if self.dice.random() < 0.7:
                keys.append("UNIQUE (k)")
        if table.is_partitioned:
            return keys
        if self.chance(0.15):
            table.has_computed_index = True
            keys.append("UNIQUE (s)")
        if self.chance(0.25, if_relational=0.5):
            table.has_fulltext = True
            keys.append("FULLTEXT words (s)")
        parents = [other for other in self.schema.tables if other.key is not Key.NONE and not other.is_partitioned]
        if parents and self.chance(self.foreign_key_chance, if_relational=1):
            on_delete, on_update = (self.dice.choice(["CASCADE"] * 4 + ["SET NULL", "RESTRICT"]) for _ in range(2))
            parent = self.dice.choice(parents)
            table.has_versioned_ancestor = parent.is_versioned or parent.has_versioned_ancestor
            if table.is_versioned and self.profile.is_comparable:
                # A node refuses a cascade into a versioned table.
                on_delete = on_update = "RESTRICT"
            elif table.has_versioned_ancestor and self.profile.is_comparable:
                # With different rules, a DELETE may crash every replica.
                on_update = on_delete
            table.is_below_mixed_rules = parent.is_below_mixed_rules or (table.has_versioned_ancestor and on_delete != on_update)
            if table.is_below_mixed_rules and table.has_computed_index:
                # A DELETE that cascades into this index crashes a stock replica, so a node reports the table as unsafe. A cluster test covers that.
                on_delete = "RESTRICT"
            keys.append(f"FOREIGN KEY (parent) REFERENCES {parent.name} (id) ON DELETE {on_delete} ON UPDATE {on_update}")
        return keys

    def first_rows(self, table: Table) -> str:
        draws = table.key in (Key.AUTO_INCREMENT, Key.SEQUENCE)
        rows = [f"({'DEFAULT' if draws and k % 2 else k}, {k}, {k * 10}, 'first row{k}', {k + k % 2})" for k in range(1, FIRST_KEYS + 1)]
        return f"INSERT INTO {table.name} (id, k, v, s, parent) VALUES {', '.join(rows)}"

    def add_dependents(self, table: Table) -> None:
        if self.chance(0.25):
            table.has_view = True
            self.schema.statements.append(f"CREATE VIEW {table.name}_view AS SELECT id, k, v, s, parent, ref, note, ts FROM {table.name}")
        triggers = [trigger for trigger in TRIGGERS if self.allows(trigger[0])]
        for number, (needs, event, body) in enumerate(self.dice.sample(triggers, self.dice.randint(1, 2)) if self.chance(0.35) else []):
            self.need(needs)
            if (needs, event) == ("journal", "AFTER UPDATE") and table.has_versioned_ancestor and "ENGINE=Aria" in "".join(self.schema.statements):
                # A stock replica stops at a savepoint after a DELETE from the ancestor. A cluster test covers the rebuild that follows.
                continue
            table.is_changed_by_trigger |= event == "BEFORE UPDATE"
            self.schema.statements.append(f"CREATE TRIGGER {table.name}_trigger{number} {event} ON {table.name} FOR EACH ROW {body}")
