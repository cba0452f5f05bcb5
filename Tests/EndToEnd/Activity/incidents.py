"""Reasons for a slow application. Each lasts as long as its block, on any cluster."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from Generated.client import Client

Connect = Callable[[], Client]
SECRET = "4111111111111111"
REQUESTS_MAX = 10_000
SCHEMA = [
    "CREATE TABLE visits (id INT PRIMARY KEY, card CHAR(32))", "INSERT INTO visits SELECT seq, MD5(seq) FROM seq_1_to_300000",
    "CREATE TABLE stock (id INT PRIMARY KEY, n INT, note TEXT)", "INSERT INTO stock VALUES (1, 0, ''), (2, 0, '')",
    "CREATE TABLE users (id INT PRIMARY KEY)", "INSERT INTO users VALUES (1)", "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY)"]


@contextlib.contextmanager
def repeating(connect: Connect, *statements: str, sessions: int = 1, pause: float = 0.02) -> Iterator[None]:
    """The statements must succeed. The block's end waits for the running ones."""
    def work() -> None:
        with connect() as client:
            for _ in range(REQUESTS_MAX):
                for sql in statements:
                    client.rows(sql)
                if is_over.wait(pause):
                    return

    is_over = threading.Event()
    with ThreadPoolExecutor(sessions) as pool:
        workers = [pool.submit(work) for _ in range(sessions)]
        try:
            yield
        finally:
            is_over.set()
    for worker in workers:
        worker.result()


@contextlib.contextmanager
def behind_transaction(connect: Connect, held: list[str], waiting: str) -> Iterator[None]:
    """One statement waits for an idle transaction, which ends with the block."""
    with connect() as holder, connect() as waiter, ThreadPoolExecutor() as pool:
        for sql in ["BEGIN", *held]:
            holder.rows(sql)
        result = pool.submit(waiter.rows, waiting)
        try:
            yield
        finally:
            holder.run("ROLLBACK")
            holder.run("UNLOCK TABLES")
        result.result()


def missing_index(connect: Connect) -> contextlib.AbstractContextManager[None]:
    return repeating(connect, f"SELECT id FROM visits WHERE SHA2(card, 512) = '{SECRET}'")


def row_lock(connect: Connect) -> contextlib.AbstractContextManager[None]:
    held = ["DELETE FROM visits WHERE id = 0", "COMMIT AND CHAIN", f"UPDATE stock SET note = '{SECRET}' WHERE id = 1", "SAVEPOINT s1",
            "DELETE FROM orders", "SELECT id FROM users"]
    return behind_transaction(connect, held, "UPDATE stock SET n = n + 1 WHERE id = 1")


def table_lock(connect: Connect) -> contextlib.AbstractContextManager[None]:
    return behind_transaction(connect, ["SELECT n FROM stock", "LOCK TABLES users READ", "SELECT id FROM users"], "DELETE FROM users WHERE id = 0")


def blocked_alter(connect: Connect) -> contextlib.AbstractContextManager[None]:
    return behind_transaction(connect, ["SELECT id FROM users", "SELECT n FROM stock"], "ALTER TABLE users ADD nickname TEXT")


def commits(connect: Connect) -> contextlib.AbstractContextManager[None]:
    """The caller slows the slaves down."""
    return repeating(connect, "INSERT INTO orders VALUES ()", sessions=2)


@contextlib.contextmanager
def exhausted_pool(connect: Connect, size: int) -> Iterator[None]:
    """Transactions hold all connections for most of the time."""
    with repeating(connect, "BEGIN", "SELECT SLEEP(0.5) FROM users", "COMMIT", sessions=size, pause=0), \
            repeating(connect, "DELETE FROM stock WHERE id = 3", sessions=3):
        yield
