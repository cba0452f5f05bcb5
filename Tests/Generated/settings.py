"""Scenarios for global variables, and for the SQL statements with which an operator administers the server."""

from ScriptHarness.checks import require, wait

from .client import Client
from .scenarios import Operator
from .testbed import PATIENCE_SECONDS, connect, database_socket

# Each of these settings gets a value that differs from its default, as the server shows it.
CHANGES = {"long_query_time": "3.000000", "time_zone": "'+01:00'", "innodb_lock_wait_timeout": "77", "group_concat_max_len": "4096"}
STATEMENTS = [
    "CREATE USER reader IDENTIFIED BY 'a password'", "GRANT SELECT ON marks.* TO reader", "CREATE ROLE readers", "GRANT readers TO reader",
    "ALTER USER reader ACCOUNT LOCK", "DROP ROLE readers", "DROP USER reader", "FLUSH PRIVILEGES", "FLUSH TABLES", "FLUSH STATUS", "FLUSH LOGS",
    "ANALYZE TABLE marks.marks", "OPTIMIZE TABLE marks.marks", "CREATE EVENT marks.daily ON SCHEDULE EVERY 1 DAY DO DO 0",
    "ALTER EVENT marks.daily DISABLE", "DROP EVENT marks.daily"]


def assign(client: Client, values: list[tuple[str, str]]) -> dict[str, int]:
    """Returns the error number for each variable. One statement sets many, because each commit takes time; a refused statement is halved."""
    error = client.run("SET " + ", ".join(f"GLOBAL {name} = {value}" for name, value in values)).error
    if error and len(values) > 1:
        return assign(client, values[:len(values) // 2]) | assign(client, values[len(values) // 2:])
    return {name: error for name, _ in values}


def every_variable(operator: Operator) -> dict[str, str]:
    """Sets each global variable that the server lists as writable to its current value, and then removes the settings that this created."""
    values = []
    with connect(operator.master) as client, Client(database_socket(operator.master)) as database:
        for name, kind, value in database.rows("SELECT LOWER(variable_name), variable_type, global_value FROM information_schema.system_variables "
                                               "WHERE read_only = 'NO' AND variable_scope <> 'SESSION ONLY' ORDER BY 1"):
            is_number = "INT" in (kind or "") or kind == "DOUBLE"
            literal = "NULL" if value is None else value if is_number else "'" + value.replace("'", "''") + "'"
            values.append((name or "", literal))
        errors = assign(client, values)
        listed = operator.master.run(".settings")
        require(len(listed) > 100, f".settings lists only {len(listed)} variables")
        assign(client, [(name, "DEFAULT") for name, *_ in listed])
        require(not operator.master.run(".settings"), "DEFAULT did not remove every setting")
    return {f"SET GLOBAL {name}": f"error {error}" for name, error in errors.items()}


def changed_values(operator: Operator) -> dict[str, str]:
    """A new value must reach every node's database, and so must its removal."""
    def values() -> set[tuple[str | None, ...]]:
        found = set()
        for node in operator.bed.nodes:
            with Client(database_socket(node)) as database:
                found.add(database.rows("SELECT " + ", ".join(f"@@global.{name}" for name in CHANGES))[0])
        return found

    before, changed = values(), {tuple(value.strip("'") for value in CHANGES.values())}
    with connect(operator.master) as client:
        client.rows("SET " + ", ".join(f"GLOBAL {name} = {value}" for name, value in CHANGES.items()))
        wait("every database has the new values", lambda: values() == changed, PATIENCE_SECONDS)
        for name in CHANGES:
            client.rows(f"SET GLOBAL {name} = DEFAULT")
        wait("every database has its former values", lambda: values() == before, PATIENCE_SECONDS)
    return {}


def statements(operator: Operator) -> dict[str, str]:
    with connect(operator.master) as client:
        return {sql: f"error {client.run(sql).error}" for sql in STATEMENTS}
