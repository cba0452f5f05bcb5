"""Kills the master's database connections while clients insert. The node's own queries follow each INSERT, so some kills hit those."""

import contextlib
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from random import Random

from Harness.checks import CheckError, require
from Harness.cluster import Node

from .client import Client
from .testbed import connect, database_socket, testbed

KILLS, SECONDS_MAX = 1500, 60


def insert(node: Node, autocommit: int, values: "itertools.count[int]", is_over: threading.Event) -> set[int]:
    """Returns the values whose commit was acknowledged."""
    acknowledged = set()
    while not is_over.is_set():
        with contextlib.suppress(CheckError, OSError), connect(node, "breaks") as client:
            client.rows(f"SET autocommit = {autocommit}")
            while not is_over.is_set():
                value = next(values)
                # The server logs a draw from this sequence apart from the transaction.
                client.rows(f"INSERT INTO t (v, drawn) VALUES ({value}, {'NEXTVAL(s)' if value % 2 else 'NULL'})")
                if not autocommit:
                    client.rows("COMMIT")
                acknowledged.add(value)
    return acknowledged


def run(binary: str, seed: int) -> str:
    dice, values, is_over, kills = Random(f"breaks {seed}"), itertools.count(1), threading.Event(), 0
    with testbed(binary) as bed, Client(database_socket(bed.master())) as root, ThreadPoolExecutor(6) as pool:
        with connect(bed.master()) as client:
            client.rows("CREATE DATABASE breaks")
            client.rows("CREATE TABLE breaks.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v BIGINT, drawn BIGINT)")
            client.rows("CREATE SEQUENCE breaks.s NOCACHE")
        bed.catch_up()
        writers = [pool.submit(insert, node, autocommit, values, is_over) for node in bed.nodes for autocommit in (0, 1)]
        deadline = time.monotonic() + SECONDS_MAX
        try:
            while kills < KILLS and time.monotonic() < deadline:
                for (number,) in root.rows("SELECT ID FROM information_schema.PROCESSLIST WHERE DB = 'breaks'"):
                    kills += not root.run(f"KILL {number}").error
                time.sleep(dice.uniform(0.01, 0.05))
        finally:
            is_over.set()
        acknowledged = {value for writer in writers for value in writer.result()}
        stored = [int(row[0] or 0) for row in root.rows("SELECT v FROM breaks.t")]
    require(kills and acknowledged, f"{kills} connections were killed and {len(acknowledged)} writes were acknowledged")
    require(not (lost := acknowledged - set(stored)), f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost")
    require(len(stored) == len(set(stored)), "a write is stored twice")
    return f"all {len(acknowledged)} acknowledged writes survived {kills} killed connections"
