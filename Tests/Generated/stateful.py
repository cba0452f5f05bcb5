"""Generates routines, triggers, views and defaults that write and read their session's state, and programs of several sessions that use them."""

import re
from dataclasses import dataclass, field
from enum import Enum
from random import Random

SESSIONS = "abc"
LOCKS = ("first", "second")
OBJECTS, STEPS = 10, 60
NAMES_OBJECT = re.compile(r"FROM |INTO [a-z]|TABLE|VAL\(s\)|o\d")
TABLES = [
    "CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, seen TEXT)",
    "CREATE TABLE numbered (id INT AUTO_INCREMENT PRIMARY KEY, v INT)",
    "CREATE TABLE context (id BIGINT UNSIGNED PRIMARY KEY, v INT)",
    "CREATE TABLE items (id INT PRIMARY KEY)",
    "INSERT INTO items VALUES (1), (2), (3), (4), (5), (6), (7), (8), (9)",
    "CREATE TABLE hidden (n INT)",
    "CREATE SEQUENCE s",
    # No program calls it, so it must not affect CONNECTION_ID().
    "CREATE PROCEDURE unused() SELECT id FROM information_schema.PROCESSLIST",
]


@dataclass(frozen=True)
class State:
    """One kind of state. In an effect, {v} stands for a small number."""

    effects: list[str]
    readers: list[str]
    # The readers that a view or a column's default may contain.
    stored: list[str] = field(default_factory=list)


def temporary(table: str) -> str:
    return f"BEGIN NOT ATOMIC CREATE TEMPORARY TABLE IF NOT EXISTS {table} (n INT); INSERT INTO {table} VALUES ({{v}}); END"


USER_VARIABLES = State(
    ["SET @a = {v}", "SELECT {v} / 4 INTO @b", "DO @c := REPEAT('x', {v})", "SET @a = IFNULL(@a, 0) + {v}",
     "SELECT {v} * 1e0, UNHEX('61') INTO @b, @c", "SELECT id FROM items WHERE id = {v} INTO @a",
     "SELECT {v} INTO @`d {v}`", "SET /* '@' */ @E.x$ = CAST({v} AS UNSIGNED)", "DO @\"f\" := CONVERT({v} USING latin1) + CAST('1x' AS SIGNED)"],
    ["@a", "@b / 3", "CONCAT(@c, COLLATION(@c))"])
STATES = [
    USER_VARIABLES,
    State([f"DO {call}('{lock}'{wait})" for lock in LOCKS for call, wait in (("GET_LOCK", ", 0"), ("RELEASE_LOCK", ""))],
          [f"IS_FREE_LOCK('{lock}')" for lock in LOCKS]),
    State([temporary("scratch"), temporary("hidden"), "DROP TEMPORARY TABLE IF EXISTS scratch, hidden"],
          ["(SELECT SUM(n) FROM scratch)", "(SELECT COUNT(*) FROM hidden)"]),
    State(["SET lock_wait_timeout = 100 + {v}", "SET time_zone = CONCAT('+0', {v}, ':00')", "SET lc_time_names = 'de_DE'"],
          ["@@lock_wait_timeout", "FROM_UNIXTIME(1000)", "MONTHNAME('2020-03-01')"], ["FROM_UNIXTIME(1000)"]),
    State([f"SET optimizer_switch = '{flag}={value}'" for flag in ("mrr", "semijoin") for value in ("on", "off")], ["MD5(@@optimizer_switch)"]),
    State(["DO NEXTVAL(s)"], ["LASTVAL(s)"], ["LASTVAL(s)", "NEXTVAL(s)"]),
    State(["INSERT INTO numbered (v) VALUES ({v})", "DO LAST_INSERT_ID({v})"], ["LAST_INSERT_ID()"], ["LAST_INSERT_ID()"]),
    State(["REPLACE INTO context VALUES (CONNECTION_ID(), {v})"], ["(SELECT v FROM context WHERE id = CONNECTION_ID())"],
          ["(SELECT v FROM context WHERE id = CONNECTION_ID())"]),
    State(["SELECT COUNT(*) FROM items WHERE id < {v} INTO @a", "INSERT IGNORE INTO numbered (v) SELECT CONCAT(id, 'x') FROM items WHERE id < {v}"],
          ["FOUND_ROWS()", "ROW_COUNT()", "@@warning_count"], ["FOUND_ROWS()", "ROW_COUNT()"]),
]
PLAIN = [
    "BEGIN", "COMMIT", "COMMIT", "ROLLBACK", "SET autocommit = 0", "SET autocommit = 1",
    "SHOW WARNINGS", "SHOW ERRORS", "SHOW COUNT(*) WARNINGS", "SELECT 1",
    "SELECT SQL_CALC_FOUND_ROWS id FROM items WHERE id > {v} ORDER BY id LIMIT 1", "SELECT id / 0 FROM items WHERE id < {v}",
    "SELECT missing FROM items", "SELECT FOUND_ROWS(), ROW_COUNT()", "INSERT INTO log (seen) VALUES ('{who}')", "SELECT CONNECTION_ID() = {id}",
    "SELECT `connection_id`() = {id}", "SELECT GET_LOCK('first', 0)", "SELECT RELEASE_LOCK('first')",
    "SET NAMES latin1", "SET ROLE clerk", "SELECT CURRENT_ROLE(), DATABASE(), @@character_set_client",
]
# A variable that is NULL behaves as one that was never assigned.
ALL_VARIABLES = "* FROM information_schema.USER_VARIABLES WHERE VARIABLE_VALUE IS NOT NULL ORDER BY VARIABLE_NAME"
DYNAMIC = ["EXECUTE IMMEDIATE '{text}'", "PREPARE p FROM '{text}'; EXECUTE p; DROP PREPARE p"]


class Action(Enum):
    TEXT, PREPARED, PING, RESET, CHANGE_USER, QUIT = range(6)


@dataclass(frozen=True)
class Step:
    who: str
    action: Action
    # Here {id} stands for the ID in the session's greeting.
    sql: str = ""

    def __str__(self) -> str:
        return f"{self.who}: {self.action.name} {self.sql}"


class Program:
    """No statement waits for another session's, so the steps can run one at a time."""

    def __init__(self, dice: Random, database: str, states: list[State] | None = None) -> None:
        self.dice, self.database = dice, database
        self.schema = list(TABLES)
        self.states = states or dice.sample(STATES, dice.randint(1, 3))
        # Each new definition may use the effects and readers of the earlier ones.
        self.effects = [effect for state in self.states for effect in state.effects]
        self.readers = [reader for state in self.states for reader in state.readers]
        self.statements = self.effects + [f"SELECT {reader}" for reader in self.readers]
        self.stored = [reader for state in self.states for reader in state.stored]
        for number in range(OBJECTS):
            dice.choice([self.add_function, self.add_procedure, self.add_trigger, self.add_view, self.add_default])(f"o{number}")
        self.steps = [self.step() for _ in range(STEPS)]
        self.locks = [f"{database} {lock}" for lock in LOCKS]
        self.schema = [self.with_own_locks(sql) for sql in self.schema]

    def with_own_locks(self, sql: str) -> str:
        return sql.replace("LOCK('", f"LOCK('{self.database} ")

    def probes(self) -> list[str]:
        """Queries that show a session its state, but nothing of other sessions."""
        readers = [reader for state in self.states for reader in state.readers if "LOCK" not in reader]
        readers += [f"IS_USED_LOCK('{lock}') <=> CONNECTION_ID()" for lock in self.locks]
        readers += ["CURRENT_ROLE(), @@character_set_client, @@autocommit", ALL_VARIABLES]
        return [f"SELECT {reader}" for reader in readers]

    def body(self, value: str) -> str:
        effects = [effect.replace("NOT ATOMIC ", "").replace("{v}", value) for effect in self.dice.sample(self.effects, self.dice.randint(0, 1))]
        return "".join(f"{effect}; " for effect in effects)

    def add_function(self, name: str) -> None:
        """A function is in the program's second database only if it names no object of the first."""
        body = f"{self.body('p')}RETURN {self.dice.choice(self.readers)};"
        if not NAMES_OBJECT.search(body) and self.dice.random() < 0.5:
            name = f"{self.database}_other.{name}"
        self.schema.append(f"CREATE FUNCTION {name}(p INT) RETURNS TEXT BEGIN {body} END")
        self.readers.append(f"{name}(2)")
        self.stored.append(f"{name}(2)")
        self.statements += [f"SELECT {name}({{v}})", f"DO {name}({{v}})", f"INSERT INTO log (seen) VALUES ({name}({{v}}))"]

    def add_procedure(self, name: str) -> None:
        body = f"{self.body('p')}INSERT INTO log (seen) VALUES ({self.dice.choice(self.readers)});"
        self.schema.append(f"CREATE PROCEDURE {name}(p INT) BEGIN {body} END")
        self.statements += [f"CALL {name}({{v}})"] * 2
        self.effects.append(f"CALL {name}({{v}})")

    def add_trigger(self, name: str) -> None:
        moment, event = self.dice.choice(["BEFORE", "AFTER"]), self.dice.choice(["INSERT", "UPDATE"])
        ending = self.dice.choice([f"INSERT INTO log (seen) VALUES ({self.dice.choice(self.readers)})"] * 4 + ["SIGNAL SQLSTATE '45000'"])
        self.schema += [
            f"CREATE TABLE {name} (who CHAR(1), v INT, KEY (who))", f"INSERT INTO {name} VALUES {', '.join(f'({who!r}, 0)' for who in SESSIONS)}",
            f"CREATE TRIGGER {name} {moment} {event} ON {name} FOR EACH ROW BEGIN {self.body('NEW.v')}{ending}; END"]
        self.statements.append(f"INSERT INTO {name} VALUES ('{{who}}', {{v}})" if event == "INSERT"
                               else f"UPDATE {name} FORCE INDEX (who) SET v = {{v}} WHERE who = '{{who}}'")

    def add_view(self, name: str) -> None:
        if self.stored:
            self.schema.append(f"CREATE VIEW {name} AS SELECT {self.dice.choice(self.stored)} AS seen")
            self.stored.append(f"(SELECT seen FROM {name})")
            self.statements += [f"SELECT * FROM {name}", f"INSERT INTO log (seen) SELECT seen FROM {name}"]

    def add_default(self, name: str) -> None:
        if allowed := [reader for reader in self.stored if reader.endswith("VAL(s)") or reader.startswith("FROM_")]:
            self.schema.append(f"CREATE TABLE {name} (v INT, seen VARCHAR(30) DEFAULT ({self.dice.choice(allowed)}))")
            self.statements.append(f"INSERT INTO {name} (v) VALUES ({{v}}) RETURNING seen")
        else:
            self.schema.append(f"CREATE TABLE {name} (v INT, id BIGINT UNSIGNED DEFAULT CONNECTION_ID())")
            self.statements.append(f"INSERT INTO {name} (v) VALUES ({{v}}) RETURNING id = {{id}}")

    def statement(self, who: str) -> str:
        text = self.with_own_locks(self.dice.choice(PLAIN if self.dice.random() < 0.3 else self.statements))
        if self.dice.random() < 0.1 and text.startswith(("SELECT", "INSERT", "UPDATE", "DO", "CALL")):
            text = self.dice.choice(DYNAMIC).replace("{text}", text.replace("'", "''"))
        return text.replace("{v}", str(self.dice.randint(1, 9))).replace("{who}", who)

    def step(self) -> Step:
        who = self.dice.choice(SESSIONS)
        action = self.dice.choices(list(Action), [75, 15, 2, 3, 2, 3])[0]
        if action not in (Action.TEXT, Action.PREPARED):
            return Step(who, action)
        sql = self.statement(who)
        if action is Action.TEXT and self.dice.random() < 0.1:
            sql += f"; {self.statement(who)}"
        return Step(who, action, sql)
