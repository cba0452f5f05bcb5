"""The oracle `identified`: a gateway's autocommit writes are stored once under kills, and their IDs do not pile up."""

import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node

from .client import CONNECTION_LOST, Client, Reply
from .testbed import Testbed, connect, database_socket, metric, testbed

WRITERS, WRITES, KILLS_MAX = 4, 800, 1_000_000
INTERRUPTED, ROLLED_BACK = 1317, 1213
# The table has no unique key but its counter, so that a write that is repeated shows.
TABLE = "CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, mark INT, pad TEXT)"


def insert(client: Client, mark: int) -> Reply:
    """Returns the reply with the insert ID, unless a later one is an error."""
    match mark % 4:
        case 0:
            return client.execute("INSERT INTO t (mark) VALUES (?)", [mark])
        case 1:
            client.run("BEGIN")
            replies = [client.run(f"INSERT INTO t (mark) VALUES ({mark})")]
            replies.append(client.run("ROLLBACK" if replies[0].error else "COMMIT"))
            while replies[-1].error == INTERRUPTED:
                replies.append(client.run("ROLLBACK"))
            return next((reply for reply in replies if reply.error), replies[0])
        case _:
            return client.run(f"INSERT INTO t (mark, pad) VALUES ({mark}, '{'x' * (9000 if mark % 40 == 2 else 1)}')")


def write(gateway: Node, marks: Iterator[int]) -> dict[int, Reply]:
    replies: dict[int, Reply] = {}
    client = connect(gateway, "d")
    for mark in itertools.islice(marks, WRITES):
        replies[mark] = insert(client, mark)
        if replies[mark].error == CONNECTION_LOST:
            client.close()
            client = connect(gateway, "d")
    client.close()
    return replies


def write_beside(bed: Testbed, marks: Iterator[int], fault: Callable[[threading.Event], None]) -> dict[int, Reply]:
    """Every acknowledged write must be stored once with the ID that its client got, and no other more than once."""
    is_over = threading.Event()
    gateways = list(itertools.islice(itertools.cycle(bed.cluster.gateways), WRITERS))
    with ThreadPoolExecutor(WRITERS + 1) as pool:
        faulting = pool.submit(fault, is_over)
        try:
            replies = {mark: reply for part in pool.map(write, gateways, [marks] * WRITERS) for mark, reply in part.items()}
        finally:
            is_over.set()
        faulting.result()
    with connect(gateways[0], "d") as client:
        require(not (twice := client.rows("SELECT mark FROM t GROUP BY mark HAVING COUNT(*) > 1")), f"these writes are stored twice: {twice}")
        stored = {int(mark or 0): int(key or 0) for mark, key in client.rows("SELECT mark, id FROM t")}
    for mark, reply in replies.items():
        require(reply.error or stored.get(mark) == reply.insert_id, f"write {mark} was answered with {reply}, and has the ID {stored.get(mark)}")
        require(reply.error != ROLLED_BACK or mark not in stored, f"write {mark} is stored despite {reply}")
    bed.require_no_crash()
    return replies


def kill_queries(master: Node, is_over: threading.Event) -> None:
    """Some kills arrive between two statements of one of the node's requests."""
    with Client(database_socket(master)) as root:
        for _ in range(KILLS_MAX):
            for number, in root.rows("SELECT id FROM information_schema.PROCESSLIST WHERE db = 'd'"):
                root.run(f"KILL SOFT QUERY {number}")
            if is_over.is_set():
                return


def count_rows(node: Node, table: str) -> int:
    return int(node.run_in_database(f"SELECT COUNT(*) FROM {table}")[0])


def kill_master(bed: Testbed, is_over: threading.Event) -> None:
    """The master has deleted some IDs by then."""
    master = bed.master()
    before = count_rows(master, "d.t")
    wait("the writers are under way", lambda: is_over.is_set() or count_rows(master, "d.t") > before + 2 * WRITES)
    master.power_off()
    bed.master()
    bed.revive(master)


def write_through_failovers(bed: Testbed, marks: Iterator[int], gateway_binaries: list[str]) -> int:
    """Every node is the master that is killed once. Returns the number of writes."""
    bed.master().run("CREATE DATABASE d", TABLE)
    for binary in gateway_binaries:
        wait("the gateway serves", partial(connect, bed.cluster.add_gateway(binary, failover={"clientWaitMs": 60000}))).close()
    replies = write_beside(bed, marks, lambda _: None)
    direct = metric(bed.master(), "ddbnode_direct_statements_total")
    require(direct > len(replies), f"only {direct} statements of {len(replies)} transactions took the direct path")
    wait("the IDs are deleted", lambda: count_rows(bed.slaves()[0], "ddbnode.outcomes") < 1000)
    for node in bed.nodes:
        if node is not bed.master():
            bed.master().run(f".switchover {node.number}")
        replies |= write_beside(bed, marks, partial(kill_master, bed))
    errors = [f"{mark}: {reply}" for mark, reply in replies.items() if reply.error and (mark % 4 != 1 or reply.error != ROLLED_BACK)]
    require(not errors, f"these writes have failed: {errors[:5]}")
    return len(replies)


def run(binary: str, _: int) -> str:
    marks = itertools.count()
    with testbed(binary) as bed:
        count = write_through_failovers(bed, marks, [binary])
        killed = write_beside(bed, marks, partial(kill_queries, bed.master()))
    return f"{count} writes met three failovers, and {sum(bool(reply.error) for reply in killed.values())} of {len(killed)} were killed"
