"""Shortens a history that a stock replica applies wrongly. It runs on two plain servers, where an attempt takes a fraction of a second."""

import contextlib
import re
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from ScriptHarness.checks import CheckError

from .client import Client
from .control import StockReplica
from .testbed import crash_report, create, create_marks, plain_server, roll_back_prepared, write_mark
from .workload import Channel, Step

T = TypeVar("T")
# A step and the number of the session that runs it.
Turn = tuple[int, Step]
SECONDS_MAX = 90


def shorten(items: list[T], still_fails: Callable[[list[T]], bool]) -> list[T]:
    """Removes ever smaller runs of items while the failure remains."""
    size = len(items)
    while size > 1:
        size = (size + 1) // 2
        for start in reversed(range(0, len(items), size)):
            if still_fails(candidate := items[:start] + items[start + size:]):
                items = candidate
    return items


def symptoms(found: dict[str, str]) -> set[str]:
    """The objects that differ, or the reason for a stop without its names and numbers."""
    return {name or re.sub(r"\d+", "", description)[:25] for name, description in found.items()}


class Reducer:
    def __init__(self, home: Path, servers: contextlib.ExitStack) -> None:
        self.home, self.servers = home, servers
        self.attempts, self.deadline = 0, time.monotonic() + SECONDS_MAX
        self.wanted: set[str] = set()
        self.found: dict[str, str] = {}
        self.replace_servers()

    def replace_servers(self) -> None:
        self.servers.close()
        home = Path(self.servers.enter_context(tempfile.TemporaryDirectory(dir=self.home)))
        self.master = self.servers.enter_context(plain_server(home))
        with Client(self.master) as client:
            create_marks(client)
            self.replica = self.servers.enter_context(StockReplica(home, int(client.value("SELECT @@port")), "root", self.master))

    def fails(self, schema: list[str], turns: list[Turn]) -> bool:
        if time.monotonic() > self.deadline:
            return False
        try:
            found = self.attempt(schema, turns)
        except (CheckError, OSError):
            report = crash_report(self.master.with_suffix(".log"))
            found = {"": f"the master crashed: {report}"} if report else {}
            self.replace_servers()
        self.wanted = self.wanted or symptoms(found)
        if is_same := bool(symptoms(found) & self.wanted):
            self.found = found
        return is_same

    def attempt(self, schema: list[str], turns: list[Turn]) -> dict[str, str]:
        self.attempts += 1
        database = f"attempt{self.attempts}"
        with Client(self.master) as other, contextlib.ExitStack() as stack:
            # Without its COMMIT, a transaction blocks the other sessions.
            other.rows("SET GLOBAL innodb_lock_wait_timeout = 0, GLOBAL lock_wait_timeout = 0")
            create(other, database, schema)
            clients = {number: stack.enter_context(Client(self.master, database)) for number in {number for number, _ in turns}}
            for number, step in turns:
                step.run(other if step.channel is Channel.OTHER else clients[number], database)
            for client in clients.values():
                for sql in (f"XA END '{database}'", f"XA ROLLBACK '{database}'", "ROLLBACK"):
                    client.run(sql)
            roll_back_prepared(other)
            found = self.replica.differences(database, write_mark(other))
            other.run(f"DROP DATABASE {database}")
        if "" in found:
            self.replica.recover()
        return found


def is_sequence_default_crash(home: Path, report: str) -> bool:
    """Whether a plain server crashes with the same stack when a prepared INSERT meets another open instance of a table with a NEXTVAL default.

    Repeating a history does not show this crash, because the instance depends on other connections' timing. HANDLER makes it deterministic.
    """
    with tempfile.TemporaryDirectory(dir=home) as directory, plain_server(Path(directory)) as server:
        with contextlib.suppress(CheckError, OSError), Client(server) as client:
            create(client, "crash", [
                "CREATE SEQUENCE s", "CREATE TABLE t (id BIGINT DEFAULT NEXTVAL(s), k INT)", "CREATE TABLE u (k INT)",
                "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW INSERT INTO u VALUES (1)",
                "PREPARE p FROM 'INSERT INTO t (k) VALUES (1)'", "HANDLER t OPEN", "EXECUTE p"])
        own, other = (re.findall(r"_Z\w+", text)[:4] for text in (report, crash_report(server.with_suffix(".log"))))
        return bool(own) and own == other


def crashes_plain_server(home: Path, schema: list[str], blocks: list[list[Turn]]) -> bool:
    with contextlib.ExitStack() as servers:
        reducer = Reducer(home, servers)
        return reducer.fails(schema, [turn for block in blocks for turn in block]) and reducer.found.get("", "").startswith("the master crashed")


def reduce(home: Path, schema: list[str], blocks: list[list[Turn]]) -> str | None:
    """Describes a short history with the same symptom. The result is None if two plain servers replicate the whole history correctly."""
    def flat(chosen: list[list[Turn]]) -> list[Turn]:
        return [turn for block in chosen for turn in block]

    with contextlib.ExitStack() as servers:
        reducer = Reducer(home, servers)
        if not reducer.fails(schema, flat(blocks)):
            return None
        turns = flat(shorten(blocks, lambda fewer: reducer.fails(schema, flat(fewer))))
        turns = shorten(turns, lambda fewer: reducer.fails(schema, fewer))
        schema = shorten(schema, lambda fewer: reducer.fails(fewer, turns))
    return "\n".join([f"Two plain servers show it too: {'; '.join(reducer.found.values())[:600]}", "The reduced history:",
                      *(f"  {sql};" for sql in schema), *(f"  session {number}: {step}" for number, step in turns[-40:])])
