"""An ALTER behind open transactions: the pauses of other clients, its completion, and the queue at the end of an online change."""

import json
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor

from Generated.client import Client, Reply
from Generated.testbed import Testbed, connect, database_socket, testbed
from ScriptHarness.checks import require, wait
from ScriptHarness.processes import attempt, output

from .incidents import Connect, repeating

PAUSE_SECONDS_MAX, COMPLETION_SECONDS_MAX = 0.3, 3
BLOCKED_SECONDS = 6


def has_state(bed: Testbed, pattern: str) -> bool:
    with Client(database_socket(bed.master())) as client:
        return bool(client.rows(f"SELECT 1 FROM information_schema.processlist WHERE state LIKE '{pattern}'"))


def is_waiting(bed: Testbed) -> bool:
    return has_state(bed, "%metadata lock")


def longest_pause(client: Connect, sql: str, is_over: threading.Event) -> float:
    times = [0.0]
    with client() as session:
        while not is_over.wait(0.005) and len(times) < 100_000:
            began = time.monotonic()
            session.rows(sql)
            times.append(time.monotonic() - began)
    return max(times)


def measure(bed: Testbed, client: Connect, column: str) -> tuple[float, float]:
    """Returns the longest pause of reads and writes while the ALTER is blocked, and its time after the transaction's end."""
    is_over = threading.Event()
    with client() as holder, client() as migration, ThreadPoolExecutor() as pool:
        holder.rows("BEGIN")
        holder.rows("SELECT * FROM t")
        alter = pool.submit(migration.rows, f"ALTER TABLE t ADD {column} INT")
        wait("the ALTER waits", lambda: is_waiting(bed), interval=0.01)
        pauses = [pool.submit(longest_pause, client, sql, is_over) for sql in ("SELECT n FROM t WHERE id = 1", "UPDATE t SET n = n + 1 WHERE id = 2")]
        with repeating(client, "BEGIN", "SELECT n FROM t", "DO SLEEP(0.02)", "COMMIT", sessions=3, pause=0):
            time.sleep(BLOCKED_SECONDS)
            is_over.set()
            require(not alter.done(), "the ALTER has not waited")
            holder.rows("COMMIT")
            ended = time.monotonic()
            alter.result(60)
            took = time.monotonic() - ended
        return max(pause.result() for pause in pauses), took


def check_overlapping_transactions(client: Connect) -> None:
    """One of them is always open, and each outlasts a short attempt."""
    with repeating(client, "BEGIN", "SELECT n FROM t", "DO SLEEP(0.6 + RAND() / 2)", "COMMIT", sessions=6, pause=0), client() as migration:
        migration.rows("SET lock_wait_timeout = 60")
        migration.rows("DO SLEEP(1)")
        migration.rows("ALTER TABLE t ADD late INT")


def check_order(bed: Testbed, client: Connect) -> None:
    """If the RENAME overtook the TRUNCATE, that would empty the other table."""
    with client() as holder, client() as first, client() as second, ThreadPoolExecutor() as pool:
        for sql in ("CREATE TABLE p (i INT)", "CREATE TABLE q (i INT)", "INSERT INTO q VALUES (9)", "BEGIN", "SELECT * FROM p"):
            holder.rows(sql)
        results = [pool.submit(first.rows, "TRUNCATE p")]
        wait("an attempt waits", lambda: is_waiting(bed), interval=0.01)
        wait("it steps aside", lambda: not is_waiting(bed), interval=0.01)
        results.append(pool.submit(second.rows, "RENAME TABLE p TO old, q TO p"))
        wait("the RENAME has arrived", lambda: "RENAME" in str(holder.rows("SHOW PROCESSLIST")), interval=0.01)
        holder.rows("COMMIT")
        for result in results:
            result.result(60)
        require(holder.value("SELECT i FROM p") == "9", "the statements have changed their order")


def check_queue_at_end(bed: Testbed, client: Connect) -> None:
    master = bed.master()

    def sessions() -> list[dict[str, object]]:
        rows: list[dict[str, object]] = json.loads(output(bed.binary, "top", master.data, "--json"))["sessions"]
        return rows

    with client() as holder, client() as bystander, client() as migration, ThreadPoolExecutor() as pool:
        migration.rows("CREATE TABLE big (id INT PRIMARY KEY, v CHAR(200))")
        migration.rows("INSERT INTO big SELECT seq, MD5(seq) FROM seq_1_to_400000")
        for session, sql in ((bystander, "BEGIN"), (bystander, "SELECT n AS big FROM t"), (holder, "BEGIN")):
            session.rows(sql)
        alter: Future[Reply] = pool.submit(migration.run, "ALTER TABLE big ADD KEY (v), ALGORITHM=COPY")
        # A reader that arrives after the probe blocks a copy only at its end.
        wait("the ALTER copies", lambda: has_state(bed, "copy to tmp table"), interval=0.01)
        holder.rows("SELECT v FROM big WHERE id = 1")
        wait("top shows the progress", lambda: any(row["progress_percent"] for row in sessions()), interval=0.01)
        wait("status names the blocker", lambda: "has blocked a statement" in attempt(bed.binary, "status", master.data)[1])
        require(is_waiting(bed) and not alter.done(), "the ALTER has given up its work, or the transaction was ended")
        output(bed.binary, "config", "set", master.data, "session.ddlGraceMs", "1000")
        require(not alter.result(60).error, f"the ALTER has failed: {alter.result()}")
        wait("top shows the change on a slave",
             lambda: any(row["user"] == "replication" and row["node"] != master.number for row in sessions()), interval=0.01)
        require(output(bed.binary, "history", master.data).count("blocked a schema change") == 1, "not exactly one transaction was ended")
        bystander.rows("COMMIT")
    output(bed.binary, "config", "unset", master.data, "session.ddlGraceMs")


def run(binary: str) -> str:
    with testbed(binary) as bed:
        gateway = bed.cluster.add_gateway(binary)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1"))
        gateway.run_by_driver("CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, n INT); INSERT INTO d.t VALUES (1, 0), (2, 0)")

        def client() -> Client:
            return connect(gateway, "d")

        # A busy machine delays statements too, so the best of three runs counts.
        for number in range(3):
            pause, took = measure(bed, client, f"c{number}")
            if pause <= PAUSE_SECONDS_MAX and took <= COMPLETION_SECONDS_MAX:
                break
        require(pause <= PAUSE_SECONDS_MAX and took <= COMPLETION_SECONDS_MAX, f"others paused for {pause:.2f} s, and the ALTER took {took:.2f} s")
        check_overlapping_transactions(client)
        check_order(bed, client)
        check_queue_at_end(bed, client)
        output(binary, "config", "set", bed.master().data, "session.ddlAttemptMs", "0")
        require(measure(bed, client, "plain")[0] > BLOCKED_SECONDS / 2, "the key does not turn the attempts off")
        bed.catch_up()
        bed.cluster.verify(binary)
    return f"others paused for at most {pause:.2f} s, and the ALTER ended {took:.2f} s after the transaction"
