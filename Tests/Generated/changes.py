"""Generates the DDL and the account changes that a source gets while it is imported."""

from collections.abc import Callable
from random import Random

# A statement, and the character set of the session that sends it.
Change = tuple[str, str]

COLUMNS = [
    "INT DEFAULT 5", "BIGINT UNSIGNED NOT NULL DEFAULT 0 COMMENT 'check partition'", "VARCHAR(9) DEFAULT 'é'",
    "FLOAT NOT NULL DEFAULT 1.2345678", "VARBINARY(16) NOT NULL DEFAULT 0xC0A800FF", "BINARY(2) DEFAULT 0xFF00",
    "ENUM('👍', '?', 'é') DEFAULT '👍'", "SET('😀', 'x') DEFAULT '😀,x'", "VARCHAR(9) NOT NULL DEFAULT '😀'", "CHAR(3) CHARSET utf8",
    "VARCHAR(4) CHARSET utf16 DEFAULT 'é'", "VARCHAR(5) CHARSET latin1", "INT INVISIBLE", "TIMESTAMP",
    "TIMESTAMP NULL DEFAULT '2020-06-01 12:00:00'", "DATETIME(6) DEFAULT NOW(6)", "BIT(3) DEFAULT 5",
    "DECIMAL(6, 2) CHECK (id <> 0)",
]
ENGINES = ["", "", "", "", " ENGINE=InnoDB", " ENGINE=MyISAM", " ENGINE=MyISAM KEY_BLOCK_SIZE=2048", " ENGINE=Aria", " ENGINE=MEMORY"]
SESSIONS = [
    "sql_mode = ''", "sql_mode = 'ANSI_QUOTES,PIPES_AS_CONCAT'", "sql_mode = DEFAULT", "time_zone = '+05:30'",
    "time_zone = DEFAULT", "explicit_defaults_for_timestamp = 0", "explicit_defaults_for_timestamp = 1",
    "default_storage_engine = MyISAM", "default_storage_engine = InnoDB", "default_storage_engine = InnoDB",
    "collation_server = latin1_german1_ci", "foreign_key_checks = 0", "foreign_key_checks = 1", "foreign_key_checks = 1",
]
PRIVILEGES = [
    "SELECT ON *.*", "PROCESS, RELOAD ON *.*", "ALL ON {database}.*", "INSERT, UPDATE ON {database}.*",
    "SELECT ON `{database}\\_%`.*", "SELECT, DELETE ON {database}.{table}", "SELECT (k, v), UPDATE (v) ON {database}.t0",
    "EXECUTE ON PROCEDURE {database}.p0", "r0", "r1",
]
LOGINS = [
    "", "IDENTIFIED BY 'pässword'", "IDENTIFIED BY 'x' REQUIRE SSL", "WITH MAX_USER_CONNECTIONS 3", "ACCOUNT LOCK",
    "ACCOUNT UNLOCK", "PASSWORD EXPIRE", "PASSWORD EXPIRE INTERVAL 90 DAY",
]


class ChangeGenerator:
    """It does not track what exists, so some statements fail. Its tables are x0 to x3, beside those of the generated schema."""

    def __init__(self, dice: Random, database: str) -> None:
        self.dice, self.database = dice, database

    def name(self, prefix: str, count: int = 3) -> str:
        return f"{prefix}{self.dice.randrange(count)}"

    def table(self) -> str:
        return self.name("x", 4)

    def change(self) -> Change:
        kinds: list[Callable[[], str]] = [self.create, self.create, self.alter, self.alter, self.write, self.write, self.other, self.program,
                                          self.account, self.account, self.session]
        sql = self.dice.choice(kinds)()
        is_latin1 = max(sql) < "\u0100" and self.dice.random() < 0.25
        # A replica would garble the return type. See Docs/MariaDBBugs.md.
        return (sql.replace("RETURNS ENUM('é'", "RETURNS ENUM('e'"), "latin1") if is_latin1 else (sql, "utf8mb4")

    def session(self) -> str:
        return f"SET {self.dice.choice(SESSIONS)}"

    def create(self) -> str:
        columns = [f"c{number} {column}" for number, column in enumerate(self.dice.sample(COLUMNS, 3))]
        key = self.dice.choice(["KEY (p)", "UNIQUE (p, id) USING HASH", f"FOREIGN KEY (p) REFERENCES {self.table()} (id) ON DELETE CASCADE"])
        return (f"CREATE TABLE {self.table()} (id INT AUTO_INCREMENT PRIMARY KEY, p INT, {', '.join(columns)}, {key}) COMMENT 'größe'"
                f"{self.dice.choice(ENGINES)}")

    def alter(self) -> str:
        column = self.name("c", 5)
        return f"ALTER TABLE {self.table()} " + self.dice.choice([
            f"ADD {column} {self.dice.choice(COLUMNS)}", f"ADD {column} {self.dice.choice(COLUMNS)} AFTER id", f"DROP {column}",
            f"MODIFY {column} {self.dice.choice(COLUMNS)}", f"ADD KEY ({column})", "ADD `partition` INT, ADD CHECK (`partition` >= 0)",
            f"ADD FOREIGN KEY (p) REFERENCES {self.table()} (id)", "AUTO_INCREMENT = 500", f"FORCE{self.dice.choice(ENGINES).replace(' ', ', ', 1)}",
            "CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", f"RENAME TO {self.table()}", "PARTITION BY HASH (id) PARTITIONS 2"])

    def write(self) -> str:
        table = self.table()
        return self.dice.choice([
            f"INSERT INTO {table} (p) VALUES (NULL), (1), (NULL)", f"INSERT INTO {table} (p) VALUES (NULL), (NULL)", f"UPDATE {table} SET p = id",
            f"DELETE FROM {table} ORDER BY id LIMIT 1", f"INSERT INTO {table} (id) VALUES (NULL), (1)"])

    def other(self) -> str:
        first, second = self.dice.sample(range(4), 2)
        return self.dice.choice([
            f"DROP TABLE x{first}", f"TRUNCATE x{first}", f"RENAME TABLE x{first} TO spare, x{second} TO x{first}, spare TO x{second}",
            f"CREATE TABLE x{first} LIKE x{second}", f"CREATE TABLE x{first} SELECT * FROM x{second}", f"OPTIMIZE TABLE x{first}",
            f"ALTER DATABASE COLLATE {self.dice.choice(['utf8mb4_bin', 'utf8mb4_unicode_ci'])}", "CREATE OR REPLACE SEQUENCE q CACHE 2",
            "DO NEXTVAL(q)", "ALTER SEQUENCE q RESTART 7"])

    def program(self) -> str:
        text = self.dice.choice(["'é'", "'😀'", "1"])
        create = "CREATE OR REPLACE" + self.dice.choice(["", " DEFINER = mover@'127.0.0.1'"])
        return self.dice.choice([
            f"{create} PROCEDURE {self.name('p')}() COMMENT 'größe' SELECT {text}", f"DROP PROCEDURE {self.name('p')}",
            f"CREATE OR REPLACE FUNCTION {self.name('f')}(a ENUM('é')) RETURNS ENUM('é', 'b') DETERMINISTIC RETURN {text}",
            f"{create} VIEW {self.name('w')} AS SELECT id, {text} AS `é` FROM {self.dice.choice([self.table(), 't0', 'w0'])}",
            f"CREATE TRIGGER {self.name('g')} BEFORE INSERT ON {self.table()} FOR EACH ROW SET @seen = {text}", f"DROP TRIGGER {self.name('g')}",
            f"CREATE OR REPLACE EVENT {self.name('e')} ON SCHEDULE EVERY 1 DAY COMMENT 'é' DO SET @seen = {text}",
            f"ALTER EVENT {self.name('e')} {self.dice.choice(['DISABLE', 'ENABLE'])}", f"ALTER PROCEDURE {self.name('p')} SQL SECURITY INVOKER"])

    def account(self) -> str:
        user, role = f"{self.name('u')}@'{self.dice.choice(['%', '10.%'])}'", self.name("r", 2)
        privilege, grantee = self.dice.choice(PRIVILEGES).format(database=self.database, table=self.table()), self.dice.choice([user, user, role])
        option = self.dice.choice(["", " WITH GRANT OPTION" if " ON " in privilege else " WITH ADMIN OPTION"])
        return self.dice.choice([
            *[f"CREATE USER {user} {self.dice.choice(LOGINS)}", f"GRANT {privilege} TO {grantee}{option}", f"GRANT {privilege} TO {grantee}"] * 3,
            f"CREATE ROLE {role}", f"CREATE ROLE {role}", f"ALTER USER {user} {self.dice.choice(LOGINS[1:])}", f"REVOKE {privilege} FROM {grantee}",
            f"SET DEFAULT ROLE {role} FOR {user}", f"DROP USER {user}", f"DROP ROLE {role}", f"RENAME USER {user} TO {self.name('u')}",
            f"GRANT SELECT ON {self.database}.t0 TO PUBLIC"])
