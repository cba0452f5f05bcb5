"""The requests that drivers, pools and ORMs send around an application's queries, and the session states in which they send them.

A source in parentheses was read. All others were recorded by a relay in front of a plain server: PyMySQL, mysqlclient, Connector/Python with its
pool, SQLAlchemy, Django, mysqli and PDO (both persistent), DBD::MariaDB, DBD::mysql, ActiveRecord with mysql2, MariaDB Connector/J with its own pool
and with HikariCP, and mysql for Node.js. The source "application" marks a variant that none of them sends by itself.
"""

from typing import NamedTuple

READ = "SELECT v FROM shop.t WHERE id = {row}"
WRITE = "UPDATE shop.t SET v = CONCAT(v, 'w') WHERE id = {row}"
INSERT, DUPLICATE = "INSERT INTO shop.log VALUES ()", "INSERT INTO shop.t VALUES ({row}, '')"
# Each state has the statements that lead to it.
STATES = {
    "new": [],
    "used": [READ, WRITE, INSERT],
    "autocommit off": ["SET autocommit=0"],
    "autocommit off, committed": ["SET autocommit=0", WRITE, INSERT, "COMMIT"],
    "autocommit off, rolled back": ["SET autocommit=0", DUPLICATE, "ROLLBACK"],
    "autocommit off, failed": ["SET autocommit=0", DUPLICATE],
    "begun, failed": ["BEGIN", WRITE, DUPLICATE],
    "autocommit off, read": ["SET autocommit=0", READ],
    "autocommit off, written": ["SET autocommit=0", WRITE],
    "begun, read": ["BEGIN", READ],
    "begun, written": ["BEGIN", WRITE],
}
NEW, IDLE, OFF = ("new",), ("used", "autocommit off, committed"), ("autocommit off",)
HAS_READ, HAS_WRITTEN = ("autocommit off, read", "begun, read"), ("autocommit off, written", "begun, written")
FAILED, ROLLED_BACK = ("autocommit off, failed", "begun, failed"), ("autocommit off, rolled back",)
OPEN = HAS_READ + HAS_WRITTEN
# With autocommit off, any query leaves a transaction open, of which the application is often unaware.
IMPLICIT = ("autocommit off, read", "autocommit off, written")


class Request(NamedTuple):
    """A text is SQL, or the name of a command with its argument. `before` and `after` are the requests that belong to it."""

    text: str
    states: tuple[str, ...]
    sources: str
    before: tuple[str, ...] = ()
    after: tuple[str, ...] = ()


PREPARE, EXECUTE = f"COM_STMT_PREPARE {WRITE}", f"COM_STMT_EXECUTE {WRITE}"
NEXT_LEVEL = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
# No variable shows the level of one transaction, but a write shows its access mode.
NEXT_READ_ONLY = "SET TRANSACTION READ ONLY"
SAVED = ("SAVEPOINT `s`", WRITE)

REQUESTS = [
    # These follow a login.
    Request("SET NAMES utf8mb4", NEW + OFF, "PyMySQL, SQLAlchemy, Django, mysqli, DBD::MariaDB"),
    Request("SET NAMES 'utf8mb4' COLLATE 'utf8mb4_unicode_ci'", NEW, "Connector/Python"),
    Request("SET character_set_server = 'utf8mb4'", NEW, "DBD::MariaDB"),
    Request("SET collation_connection = 'utf8mb4_unicode_ci'", NEW, "DBD::MariaDB"),
    Request("SET NAMES utf8mb4,  @@SESSION.sql_mode = CONCAT(CONCAT(@@sql_mode, ',STRICT_ALL_TABLES'), ',NO_AUTO_VALUE_ON_ZERO'),  "
            "@@SESSION.sql_auto_is_null = 0, @@SESSION.wait_timeout = 2147483", NEW, "ActiveRecord"),
    Request("set autocommit=1, sql_mode = concat(@@sql_mode,',STRICT_TRANS_TABLES')", NEW, "Connector/J"),
    Request("set autocommit=0, sql_mode = concat(@@sql_mode,',STRICT_TRANS_TABLES')", NEW, "application"),
    Request("SET NAMES 'utf8mb4' COLLATE 'utf8mb4_unicode_ci', time_zone='+00:00', SESSION sql_mode='NO_ENGINE_SUBSTITUTION';", NEW, "(Laravel)"),
    Request("COM_STMT_EXECUTE SET time_zone='+00:00'", NEW, "application", ("COM_STMT_PREPARE SET time_zone='+00:00'",)),
    Request("SELECT @@SESSION.sql_mode", NEW + OFF, "SQLAlchemy, (WordPress)"),
    Request("SELECT @@max_allowed_packet,@@system_time_zone,@@time_zone,@@auto_increment_increment", NEW, "Connector/J, (go-sql-driver)"),
    Request("SELECT VERSION() IS NULL, @@sql_mode, @@default_storage_engine, @@sql_auto_is_null, @@lower_case_table_names, "
            "CONVERT_TZ('2001-01-01 01:00:00', 'UTC', 'UTC') IS NOT NULL", NEW, "Django"),
    Request("SELECT DATABASE()", NEW + OFF, "SQLAlchemy"),
    Request("SELECT CONNECTION_ID() > 0", NEW + OFF, "application"),
    # Pools send these when they lend, validate or take back a connection.
    Request("SELECT @@tx_isolation", IDLE + IMPLICIT, "SQLAlchemy, HikariCP"),
    Request("SELECT 1", IDLE + ROLLED_BACK + HAS_WRITTEN, "application"),
    Request("SHOW WARNINGS", IDLE + HAS_WRITTEN, "PyMySQL"),
    Request("SET AUTOCOMMIT = 0", NEW + IDLE + IMPLICIT, "PyMySQL, mysqlclient, Django, mysqli, DBI, Connector/J"),
    Request("SET @@session.autocommit = OFF", NEW, "Connector/Python"),
    Request("SET autocommit=1", NEW + OFF + IDLE + ROLLED_BACK + IMPLICIT, "PyMySQL, SQLAlchemy, Django, DBI, HikariCP"),
    Request("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", NEW + IDLE + IMPLICIT, "SQLAlchemy, Django, HikariCP, (Laravel)"),
    Request("SET SESSION TRANSACTION READ ONLY", IDLE, "application"),
    Request("COM_PING", IDLE + OPEN, "all pools"),
    Request("COM_INIT_DB other", NEW + IDLE + IMPLICIT, "PyMySQL, mysqlclient, mysqli, HikariCP"),
    Request("USE other", NEW + IDLE, "application"),
    Request("COM_STATISTICS", IDLE + HAS_WRITTEN, "mysqli"),
    Request("COM_SET_OPTION 1", IDLE + HAS_WRITTEN, "mysqli", after=("DO 1; DO 2",)),
    # These begin and end transactions.
    Request("BEGIN", NEW + IDLE + IMPLICIT, "PyMySQL, mysqlclient, ActiveRecord"),
    Request("START TRANSACTION", IDLE, "PDO, Connector/Python, Node.js"),
    Request("start transaction;", ("used",), "(MySqlConnector)", ("set session transaction isolation level read committed;",)),
    Request("START TRANSACTION READ WRITE", IDLE, "mysqli"),
    Request("START TRANSACTION READ ONLY", IDLE, "(MySqlConnector)"),
    Request("START TRANSACTION WITH CONSISTENT SNAPSHOT", IDLE, "(MySqlConnector)"),
    Request(NEXT_LEVEL, IDLE, "ActiveRecord, Connector/Python", after=("BEGIN",)),
    Request("BEGIN", IDLE, "ActiveRecord, Connector/Python", (NEXT_LEVEL,)),
    Request(NEXT_READ_ONLY, IDLE, "application", after=("BEGIN",)),
    Request("BEGIN", IDLE, "application", (NEXT_READ_ONLY,)),
    Request("COMMIT", IDLE + OFF + OPEN + FAILED + ROLLED_BACK, "all drivers"),
    Request("COMMIT", ("autocommit off, committed",), "SQLAlchemy", ("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",)),
    Request("ROLLBACK", IDLE + OFF + OPEN + FAILED + ROLLED_BACK, "all drivers"),
    *(Request(f"COM_STMT_EXECUTE {sql}", states, "application", (f"COM_STMT_PREPARE {sql}",))
      for sql, states in [("BEGIN", IDLE), ("COMMIT", HAS_WRITTEN), ("ROLLBACK", HAS_WRITTEN)]),
    Request("COMMIT AND CHAIN", OPEN, "application"),
    Request("COMMIT; BEGIN", HAS_READ, "application"),
    Request("ROLLBACK AND CHAIN", HAS_WRITTEN, "application"),
    Request("SAVEPOINT `s`", OFF + OPEN, "SQLAlchemy, Django, mysqli, ActiveRecord, Connector/J", after=(WRITE, "ROLLBACK TO SAVEPOINT `s`")),
    Request("RELEASE SAVEPOINT `s`", OPEN, "SQLAlchemy, Django, mysqli, ActiveRecord, Connector/J", SAVED, ("ROLLBACK TO SAVEPOINT `s`",)),
    Request("ROLLBACK TO SAVEPOINT `s`", OPEN, "SQLAlchemy, Django, ActiveRecord, Connector/J", SAVED, ("RELEASE SAVEPOINT `s`",)),
    Request("ROLLBACK TO SAVEPOINT `s`", HAS_WRITTEN, "Django", (*SAVED, DUPLICATE), ("RELEASE SAVEPOINT `s`",)),
    # These surround prepared statements.
    Request(PREPARE, IDLE + OPEN, "PDO, Connector/Python, Connector/J", after=(EXECUTE,)),
    Request(f"COM_STMT_RESET {WRITE}", IDLE + HAS_WRITTEN, "Connector/Python", (PREPARE,), (EXECUTE,)),
    Request(f"COM_STMT_CLOSE {WRITE}", IDLE + HAS_WRITTEN, "PDO, Connector/Python", (PREPARE, EXECUTE), (EXECUTE,)),
    # These come last, because they return connections to the gateway's pool, or take them from it.
    Request("COM_RESET_CONNECTION", IDLE + HAS_WRITTEN, "Connector/Python, Connector/J", ("SET time_zone='+01:00'",)),
    Request("COM_CHANGE_USER", IDLE + HAS_WRITTEN, "mysqli, Node.js"),
    Request("LOGIN", NEW, "all drivers"),
]
