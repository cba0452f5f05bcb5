"""Compares operations on a large database with the same on a tenth of it. It requires equal counts and no client error, and prints the times."""

import contextlib
import itertools
import os
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from Generated.client import Client
from ScriptHarness.checks import require, wait
from ScriptHarness.processes import output
from ScriptHarness.rig import ADMIN_PASSWORD, GATEWAY, Rig, Service

from .faults import kill_node

IDS_PER_DATABASE, WRITES_MAX, REPETITIONS, SECONDS_MAX = 1000, 100_000, 5, 3600
SOURCE = "/srv/source"
# These may take 12 times as long at ten times the size, and all others 1.5 times.
LINEAR = {"import", "restart", "doctor", "verify", "backup", "restore"}
Figures = dict[str, float]


def definitions(number: int) -> list[str]:
    """Ten tables with two foreign keys, a trigger, a view, a routine and an account. The first three databases have a sequence."""
    work = "".join(f"UPDATE t1 SET v = v + {step} WHERE parent = p AND name = 'open'; " for step in range(30))
    key = "DEFAULT NEXTVAL(s)" if number < 3 else "AUTO_INCREMENT"
    columns = "parent INT, v INT, name VARCHAR(40), changed TIMESTAMP"
    links = [", FOREIGN KEY (parent) REFERENCES t0 (id) ON DELETE CASCADE" * (table < 3) for table in range(10)]
    return [f"CREATE DATABASE d{number}", f"USE d{number}", *["CREATE SEQUENCE s"] * (number < 3),
            f"CREATE TABLE t0 (id INT PRIMARY KEY {key}, {columns})",
            *(f"CREATE TABLE t{table} (id INT PRIMARY KEY, {columns}{links[table]})" for table in range(1, 10)),
            "INSERT INTO t0 (v) SELECT seq FROM seq_1_to_10", "CREATE TRIGGER named BEFORE INSERT ON t0 FOR EACH ROW SET NEW.name = 'open'",
            "CREATE VIEW totals AS SELECT SUM(v) AS total FROM t0",
            f"CREATE PROCEDURE step(p INT) IF p THEN {work}{'CREATE TEMPORARY TABLE report (i INT); ' * (number % 3 == 2)}END IF",
            f"CREATE USER u{number} IDENTIFIED BY '{ADMIN_PASSWORD}'", f"GRANT ALL ON d{number}.* TO u{number}"]


@contextlib.contextmanager
def source(rig: Rig, databases: int) -> Iterator[None]:
    machine = rig.spare
    machine.power_on()
    options = ["--no-defaults", "--user=root", f"--datadir={SOURCE}"]
    machine.run("mariadb-install-db", *options, "--skip-test-db", "--skip-name-resolve", "--auth-root-authentication-method=normal")
    machine.run("systemd-run", "/usr/sbin/mariadbd", *options, f"--socket={SOURCE}/socket", "--log-bin=log", "--binlog-format=ROW",
                "--skip-name-resolve", "--innodb-flush-log-at-trx-commit=0", "--sync-frm=0")
    with wait("the source serves", lambda: Client(machine.path(f"{SOURCE}/socket"))) as root:
        mover = [f"CREATE USER mover IDENTIFIED BY '{ADMIN_PASSWORD}'", "GRANT ALL ON *.* TO mover WITH GRANT OPTION"]
        for sql in itertools.chain(mover, *map(definitions, range(databases))):
            root.rows(sql)
    yield
    machine.power_off()
    output("rm", "-r", machine.path(SOURCE))


def connect(user: str = "u0", database: str = "d0") -> Client:
    return Client(GATEWAY, database, user=user, password=ADMIN_PASSWORD)


def timed(work: Callable[[], object]) -> float:
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def command(service: Service, *arguments: object) -> str:
    return output(*service.machine.entering(), "ddbnode", *arguments, seconds=SECONDS_MAX)


def run_as_root(service: Service, sql: str) -> None:
    service.machine.run("mariadb", "--no-defaults", "-S", f"{service.directory}/mariadb.sock", "-e", sql)


def opened_files(service: Service) -> int:
    return int(service.run("SHOW GLOBAL STATUS LIKE 'Opened_files'")[0][1])


def longest_pause(rig: Rig, change: Callable[[Service], object]) -> tuple[float, int]:
    """Returns how long a client's transactions have paused, and the most files that a database which kept running has opened."""
    def write() -> float:
        with connect() as client:
            def commit() -> None:
                for sql in ["BEGIN", "UPDATE t0 SET v = v + 1 WHERE id = 1", "COMMIT"]:
                    client.rows(sql)

            return max(timed(commit) for _ in itertools.takewhile(lambda _: not is_over.wait(0.01), range(WRITES_MAX)))

    old, is_over = rig.master_service(), threading.Event()
    # After an import or a database's start, the comparison of all definitions opens files in the background.
    wait("the definitions are compared", lambda: old.status()["verify.definitions"] == "current", SECONDS_MAX, 1)
    # That comparison leaves a small database in the server's caches, and evicts the system tables beside a large one.
    # So both begin with empty caches.
    for service in rig.services:
        run_as_root(service, "FLUSH LOCAL TABLES")
    before = {service: opened_files(service) for service in rig.services if service is not old}
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            time.sleep(1)
            change(old)
            wait("another node is master", lambda: any(service.status()["role"] == "master" for service in before))
            time.sleep(1)
        finally:
            is_over.set()
    opened = max(opened_files(service) - count for service, count in before.items())
    rig.wait_until_well()
    return writer.result(), opened


def measure_sessions(rig: Rig, times: Figures, counts: Figures) -> None:
    times["first login"] = statistics.median(timed(lambda: connect(f"u{number}", f"d{number}").close()) for number in range(1, 41))  # noqa: B023
    times["login"] = statistics.median(timed(lambda: connect().close()) for _ in range(200))
    with connect() as client:
        times["CALL"] = statistics.mean(timed(lambda: client.rows("CALL step(0)")) for _ in range(2000))
        statements = {
            "CREATE TABLE": "CREATE TABLE n# (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES t0 (id) ON DELETE CASCADE)",
            "ALTER TABLE": "ALTER TABLE n# ADD v INT, ADD KEY (v)", "CREATE VIEW": "CREATE VIEW w# AS SELECT id FROM n#",
            "CREATE PROCEDURE and CALL": "CREATE PROCEDURE p#() CALL step(0); CALL p#()"}
        before = sum(map(opened_files, rig.services))
        for name, text in statements.items():
            times[name] = statistics.median(sum(timed(partial(client.rows, sql)) for sql in text.replace("#", str(number)).split(";"))
                                            for number in range(30))
        counts["files opened by DDL"] = sum(map(opened_files, rig.services)) - before
    rig.wait_until_well()
    times["status"] = statistics.median(timed(partial(rig.command, "status")) for _ in range(20))


def measure(rig: Rig, databases: int) -> tuple[Figures, Figures]:
    times: Figures = {}
    counts: Figures = {}
    first, last = rig.services[0], rig.services[-1]
    rig.destroy_cluster()
    rig.create_cluster()
    with source(rig, databases):
        times["import"] = timed(partial(command, first, "import", "start", "--from", "mysql://mover@db4:3306", "--password-file", "/root/password"))
        times["import"] += timed(partial(command, first, "import", "cutover", "--yes"))
    now = "ROUND(UNIX_TIMESTAMP(NOW(3)) * 1000)"
    run_as_root(rig.master_service(), f"""
        INSERT INTO ddbnode.outcomes SELECT CONCAT('ddbnode:', LOWER(HEX({now} + 1800000 | 1 << 48)), '-', LPAD(seq, 9, 0)), NULL, {now}
        FROM mysql.seq_1_to_{databases * IDS_PER_DATABASE}""")
    wait("the slaves have applied it", lambda: len({service.status()["applied"] for service in rig.services}) == 1, SECONDS_MAX, 1)
    times["backup"] = timed(partial(command, first, "backup", "create"))
    times["restore"] = timed(partial(command, first, "backup", "verify"))
    rig.wait_until_well()
    measure_sessions(rig, times, counts)
    changes: dict[str, Callable[[Service], object]] = {
        "switchover": lambda old: command(old, "switchover", "--yes"), "failover": lambda old: list(kill_node(rig, old))}
    for name, change in changes.items():
        pauses, files = zip(*(longest_pause(rig, change) for _ in range(REPETITIONS)), strict=True)
        print(f"{databases * 10} tables, files opened by each {name}:", *files)
        times[name], counts[f"files opened by a {name}"] = statistics.median(pauses), max(files)
    rig.make_master(first)
    times["restart"] = timed(last.stop) + timed(last.start) + timed(rig.status)
    times["doctor"] = timed(partial(first.machine.attempt, "ddbnode", "doctor"))
    times["verify"] = timed(partial(command, first, "verify", first.directory))
    return times, counts


def run(rig: Rig, _: bool) -> str:
    databases = int(os.environ.get("DATABASES", "1000"))
    (small, small_counts), (large, large_counts) = measure(rig, databases // 10), measure(rig, databases)
    lines = [f"{name:28} {small[name]:9.4f} s {large[name]:9.4f} s {large[name] / small[name]:6.2f} of {12 if name in LINEAR else 1.5}"
             for name in small]
    lines += [f"{name:28} {count:9.0f}   {large_counts[name]:9.0f}" for name, count in small_counts.items()]
    report = "\n".join([f"{databases} and {databases * 10} tables", *lines])
    require(all(large_counts[name] <= 1.5 * count for name, count in small_counts.items()), f"a count grows with the size: {report}")
    rig.destroy_cluster()
    rig.create_cluster()
    return report
