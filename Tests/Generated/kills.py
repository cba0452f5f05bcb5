"""Measures the share of plain transactions that continue when the master is killed under concurrent clients."""

import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from random import Random

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node

from .client import Client, Reply
from .testbed import PATIENCE_SECONDS, Testbed, connect, database_socket, testbed
from .trial import FATAL, check_status_flags, is_interruption

CLIENTS = 6
SHARE_MIN = 0.95
# An application computes between its statements, so a kill finds some transactions idle and others running.
THINKING_SECONDS_MAX = 0.004
SCHEMA = [
    "CREATE DATABASE shop",
    "CREATE TABLE shop.orders (id BIGINT AUTO_INCREMENT PRIMARY KEY, client INT, label VARCHAR(40))",
    "CREATE TABLE shop.items (id BIGINT AUTO_INCREMENT PRIMARY KEY, order_id BIGINT)",
    f"CREATE TABLE shop.clients (id INT PRIMARY KEY, orders INT) SELECT seq AS id, 0 AS orders FROM shop.seq_1_to_{CLIENTS}",
]


class Customer:
    """Places orders through one node. All customers share the tables, but no customer reads another's rows."""

    def __init__(self, number: int, node: Node, kill: int) -> None:
        self.number, self.node, self.kill = number, node, kill
        self.dice = Random(f"kills {kill} {number}")
        # Each committed order has its label and its reported ID.
        self.committed: dict[str, int] = {}
        self.unknown: set[str] = set()
        # Each transaction has its start, its end and the error that ended it, if any.
        self.spans: list[tuple[float, float, int]] = []

    def run(self, is_over: threading.Event) -> None:
        with connect(self.node, "shop") as client:
            while not is_over.is_set():
                label = f"{self.kill} {self.number} {len(self.spans)}"
                start, reply = time.monotonic(), self.place_order(client, label)
                self.spans.append((start, time.monotonic(), reply.error))
                if reply.error:
                    require(is_interruption(reply), f"a plain transaction got {reply}")
                    check_status_flags(client, reply)
                if reply.error in FATAL:
                    return self.unknown.add(label)

    def place_order(self, client: Client, label: str) -> Reply:
        order = 0
        for sql in ["BEGIN", f"INSERT INTO orders (client, label) VALUES ({self.number}, '{label}')",
                    "INSERT INTO items (order_id) VALUES ({order}), ({order})", f"UPDATE clients SET orders = orders + 1 WHERE id = {self.number}",
                    "SELECT id, label FROM orders WHERE id = {order}", "COMMIT"]:
            time.sleep(self.dice.uniform(0, THINKING_SECONDS_MAX))
            if (reply := client.run(sql.format(order=order))).error:
                return reply
            order = order or reply.insert_id
        self.committed[label] = order
        return reply


def kill_once(bed: Testbed, kill: int) -> tuple[list[Customer], float]:
    """Returns the customers, and the time at which the master was dead."""
    master, slaves, is_over = bed.master(), bed.slaves(), threading.Event()
    customers = [Customer(number, slaves[number % 2], kill) for number in range(1, CLIENTS + 1)]
    with ThreadPoolExecutor(CLIENTS) as pool:
        futures = [pool.submit(customer.run, is_over) for customer in customers]
        try:
            wait("each client commits", lambda: all(len(customer.spans) > 3 for customer in customers), PATIENCE_SECONDS, 0.01)
            master.power_off()
            killed = time.monotonic()
            bed.master()
        finally:
            is_over.set()
        for future in futures:
            future.result()
    bed.revive(master)
    return customers, killed


def check_orders(node: Node, customers: list[Customer]) -> None:
    """Each committed order exists once, under its reported ID and with its items, and no failed order exists."""
    committed = {(label, str(order), "2") for customer in customers for label, order in customer.committed.items()}
    unknown = {label for customer in customers for label in customer.unknown}
    with Client(database_socket(node), "shop") as client:
        stored = client.rows("SELECT label, id, n FROM orders LEFT JOIN (SELECT order_id, COUNT(*) n FROM items GROUP BY 1) i ON order_id = id")
        wrong = {row for row in stored if row[0] not in unknown} ^ committed
        require(not wrong, f"node {node.number} disagrees with the replies about the orders {list(wrong)[:6]}")
        counts = client.rows("SELECT SUM(orders), (SELECT COUNT(*) DIV 2 FROM items) FROM clients")[0]
        require(counts == (str(len(stored)),) * 2, f"node {node.number} has {len(stored)} orders, but its other tables count {counts}")


def run(binary: str, kills: int) -> str:
    everyone: list[Customer] = []
    outcomes: Counter[int] = Counter()
    with testbed(binary, {"failover": {"clientWaitMs": 60000, "databaseTimeoutMs": 60000}}) as bed:
        with connect(bed.master()) as client:
            for sql in SCHEMA:
                client.rows(sql)
        for kill in range(kills):
            bed.catch_up()
            customers, killed = kill_once(bed, kill)
            everyone += customers
            # A success counts only if the transaction was open at the kill, and a failure always counts.
            outcomes.update(error for customer in customers for start, end, error in customer.spans if error or start < killed < end)
        bed.catch_up()
        for node in bed.nodes:
            check_orders(node, everyone)
    total, replayed = outcomes.total(), outcomes.pop(0, 0)
    share = replayed / max(1, total)
    result = f"{replayed} of {total} open transactions continued ({share:.1%}); the errors were {dict(outcomes)}"
    require(share >= SHARE_MIN, f"fewer than {SHARE_MIN:.0%} continued: {result}")
    return result
