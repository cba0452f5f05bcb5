"""Reads what a database holds, directly from its server, and describes how two such readings differ."""

import re
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from .client import Client, Row

STORED_PROGRAMS = [
    "SELECT table_name, view_definition FROM information_schema.views WHERE table_schema = DATABASE()",
    "SELECT trigger_name, CONCAT_WS(' ', action_timing, event_manipulation, event_object_table, action_order, action_statement) "
    "FROM information_schema.triggers WHERE trigger_schema = DATABASE()",
    "SELECT name, CONCAT_WS(' ', type, param_list, body) FROM mysql.proc WHERE db = DATABASE()",
]


@dataclass
class Contents:
    definitions: dict[str, str] = field(default_factory=dict)
    # These include history rows, and invisible and generated columns.
    rows: dict[str, list[Row]] = field(default_factory=dict)


def read_contents(client: Client, database: str, with_sequences: bool = True) -> Contents:
    """A definition omits its AUTO_INCREMENT counter, because the values that a rollback used up are not replicated."""
    contents = Contents()
    client.rows(f"USE {database}")
    client.rows("SET time_zone = '+00:00'")
    for name, kind in client.rows("SELECT table_name, table_type FROM information_schema.tables WHERE table_schema = DATABASE()"):
        if name is None or kind == "VIEW":
            continue
        definition = client.rows(f"SHOW CREATE TABLE {name}")[0][1] or ""
        contents.definitions[name] = re.sub(r" AUTO_INCREMENT=\d+", "", definition).replace(f"`{database}`.", "")
        if kind != "SEQUENCE" or with_sequences:
            contents.rows[name] = list(client.rows(query(name, definition)))
    for sql in STORED_PROGRAMS:
        contents.definitions |= {name or "": (body or "").replace(f"`{database}`.", "") for name, body in client.rows(sql)}
    return contents


def contents_at(socket: Path, database: str, with_sequences: bool = True) -> Contents:
    with Client(socket) as client:
        return read_contents(client, database, with_sequences)


def query(table: str, definition: str) -> str:
    # Each server has its own transaction IDs, so a period that consists of them is left out.
    columns = [f"`{name}`" for name, rest in re.findall(r"^  `(\w+)` (.*)", definition, re.MULTILINE) if not re.match("bigint.* AS ROW ", rest)]
    if "WITH SYSTEM VERSIONING" not in definition:
        return f"SELECT {', '.join(columns)} FROM {table}"
    period = [] if "PERIOD FOR SYSTEM_TIME" in definition else ["row_start", "row_end"]
    return f"SELECT {', '.join(columns + period)} FROM {table} FOR SYSTEM_TIME ALL"


def definition_differences(expected: Contents, found: Contents) -> dict[str, str]:
    names = sorted(expected.definitions.keys() | found.definitions.keys())
    return {name: f"{name} is defined as {found.definitions.get(name)!r} instead of {expected.definitions.get(name)!r}"
            for name in names if expected.definitions.get(name) != found.definitions.get(name)}


def differences(expected: Contents, found: Contents) -> dict[str, str]:
    """Describes each object that differs, by its name."""
    result = definition_differences(expected, found)
    for name in sorted(expected.rows.keys() - result.keys()):
        wanted, held = Counter(expected.rows[name]), Counter(found.rows[name])
        missing, extra = list((wanted - held).elements()), list((held - wanted).elements())
        if missing or extra:
            result[name] = f"{name} lacks {len(missing)} rows, such as {missing[:2]}, and has {len(extra)} others, such as {extra[:2]}"
    return result
