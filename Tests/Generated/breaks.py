"""Kills the master's database connections while clients insert. The node's own queries follow each INSERT, so some kills hit those."""

import contextlib
import itertools
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from random import Random

from ScriptHarness.checks import CheckError, require
from ScriptHarness.cluster import Node

from .client import Client
from .testbed import connect, database_socket, testbed

KILLS, SECONDS_MAX = 3000, 60
DUPLICATE_KEY, NO_SUCH_TABLE, ROLLED_BACK = 1062, 1146, 1213
SCHEMA = [
    "CREATE DATABASE breaks",
    "CREATE TABLE breaks.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v BIGINT, drawn BIGINT)",
    "CREATE TABLE breaks.aria (id BIGINT AUTO_INCREMENT PRIMARY KEY, v BIGINT) ENGINE=Aria",
    "CREATE TABLE breaks.taken (id INT PRIMARY KEY) SELECT 1 AS id",
    "CREATE SEQUENCE breaks.s NOCACHE",
    "CREATE PROCEDURE breaks.store(n BIGINT) INSERT INTO breaks.t (v) VALUES (n)",
]


def text(client: Client, value: int) -> None:
    # The server logs a draw from this sequence apart from the transaction.
    client.rows(f"INSERT INTO t (v, drawn) VALUES ({value}, {'NEXTVAL(s)' if value % 2 else 'NULL'})")


def prepared(client: Client, value: int) -> None:
    require(not (reply := client.execute("INSERT INTO t (v) VALUES (?)", [value])).error, str(reply))


def procedure(client: Client, value: int) -> None:
    client.rows(f"CALL store({value})")


def non_transactional(client: Client, value: int) -> None:
    client.rows(f"INSERT INTO aria (v) VALUES ({value})")


def explicit(client: Client, value: int) -> None:
    for sql in ("BEGIN", f"INSERT INTO t (v) VALUES ({value})", "COMMIT"):
        client.rows(sql)


def failing_text(client: Client, value: int) -> None:
    """One request opens a transaction and then fails. The error does not say that the transaction is open."""
    reply = client.run(f"BEGIN; INSERT INTO t (v) VALUES ({value}); INSERT INTO taken VALUES (1)")
    require(reply.error == DUPLICATE_KEY, str(reply))
    client.rows("COMMIT")


def failing_ddl(client: Client, value: int) -> None:
    """DDL commits the transaction even if it fails. The client repeats a transaction that is reported as rolled back."""
    for sql in ("BEGIN", f"INSERT INTO t (v) VALUES ({value})", "TRUNCATE missing", "COMMIT"):
        reply = client.run(sql)
        if reply.error == ROLLED_BACK:
            client.rows("ROLLBACK")
            return explicit(client, value)
        require(reply.error == (NO_SUCH_TABLE if sql.startswith("TRUNCATE") else 0), str(reply))
    return None


FORMS: list[Callable[[Client, int], None]] = [text, text, prepared, procedure, non_transactional, explicit, failing_text, failing_ddl]


def insert(node: Node, autocommit: int, values: "itertools.count[int]", is_over: threading.Event) -> dict[int, str]:
    """Returns the values whose commit was acknowledged, each with the way in which it was written. A session keeps to one way."""
    acknowledged, forms = {}, itertools.cycle(FORMS)
    while not is_over.is_set():
        form = next(forms)
        with contextlib.suppress(CheckError, OSError), connect(node, "breaks") as client:
            client.rows(f"SET autocommit = {autocommit}")
            for value in itertools.islice(values, 20):
                form(client, value)
                if not autocommit:
                    client.rows("COMMIT")
                acknowledged[value] = f"{form.__name__} with autocommit={autocommit} on node {node.number}"
    return acknowledged


def insert_with_ids(node: Node, values: "itertools.count[int]", is_over: threading.Event) -> dict[int, str]:
    """A client of the text protocol repeats each write under one transaction ID until it is acknowledged."""
    acknowledged, value = {}, next(values)
    while not is_over.is_set():
        write = f"INSERT INTO t (v) VALUES ({value})"
        try:
            node.run("USE breaks", f".id write-{value}", *([write] if value % 2 else ["BEGIN", write, "COMMIT"]))
        except (CheckError, OSError) as error:
            if "ID-COMMITTED" not in str(error):
                continue
        acknowledged[value], value = f"with_id on node {node.number}", next(values)
    return acknowledged


def run(binary: str, seed: int) -> str:
    dice, values, is_over, kills = Random(f"breaks {seed}"), itertools.count(1), threading.Event(), 0
    with testbed(binary) as bed, Client(database_socket(bed.master())) as root, ThreadPoolExecutor(9) as pool:
        with connect(bed.master()) as client:
            for sql in SCHEMA:
                client.rows(sql)
        bed.catch_up()
        writers = [pool.submit(insert, node, autocommit, values, is_over) for node in bed.nodes for autocommit in (0, 1)]
        writers += [pool.submit(insert_with_ids, node, values, is_over) for node in bed.nodes]
        deadline = time.monotonic() + SECONDS_MAX
        try:
            while kills < KILLS and time.monotonic() < deadline:
                for (number,) in root.rows("SELECT ID FROM information_schema.PROCESSLIST WHERE DB = 'breaks'"):
                    kills += not root.run(f"KILL {number}").error
                time.sleep(dice.uniform(0.01, 0.05))
        finally:
            is_over.set()
        acknowledged = {value: way for writer in writers for value, way in writer.result().items()}
        stored = [int(row[0] or 0) for row in root.rows("SELECT v FROM breaks.t UNION ALL SELECT v FROM breaks.aria")]
    lost = sorted(acknowledged[value] for value in acknowledged.keys() - set(stored))
    require(not lost, f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost: {', '.join(dict.fromkeys(lost))}")
    doubled = sorted(acknowledged.get(value, "without a reply") for value, count in Counter(stored).items() if count > 1)
    require(not doubled, f"{len(doubled)} writes are stored twice: {', '.join(dict.fromkeys(doubled))}")
    unused = {"with_id", *(form.__name__ for form in FORMS)} - {way.split()[0] for way in acknowledged.values()}
    require(kills and not unused, f"{kills} connections were killed, and these forms had no acknowledged write: {sorted(unused)}")
    return f"all {len(acknowledged)} acknowledged writes survived {kills} killed connections"
