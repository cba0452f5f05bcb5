"""usage: readers.py KILLS SWITCHOVERS

Readers of the binlog at a gateway get every row once and in order, or an error.
"""

import contextlib
import getpass
import itertools
import logging
import os
import re
import signal
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql  # type: ignore
from pymysqlreplication import BinLogStreamReader, row_event  # type: ignore
from ScriptHarness.checks import CheckError, exit_on_failure, require, wait
from ScriptHarness.cluster import PORTS, Cluster, Node, cluster
from ScriptHarness.network import free_port
from ScriptHarness.processes import attempt, output, spawn, stop
from ScriptHarness.server import install_database, server_command

BINARY = os.environ["DDBNODE"]
ROWS_MAX = 500_000
# The first reader and the replica have the IDs of nodes.
SERVER_IDS = itertools.chain([2], itertools.count(900))
ACCOUNTS = ["CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY, pad LONGTEXT)", "CREATE USER app@localhost",
            "GRANT ALL ON d.* TO app@localhost", "CREATE USER reader@localhost IDENTIFIED BY 'secret'",
            "GRANT SELECT, REPLICATION SLAVE, BINLOG MONITOR ON *.* TO reader@localhost"]


def query(port: int, *statements: str, user: str = "reader") -> list[tuple[Any, ...]]:
    password = "secret" if user == "reader" else ""
    try:
        with pymysql.connect(host="127.0.0.1", port=port, user=user, password=password, autocommit=True, read_timeout=120) as connection:
            cursor = connection.cursor()
            for sql in statements:
                cursor.execute(sql)
            return list(cursor.fetchall())
    except pymysql.MySQLError as error:
        raise CheckError(f"{statements[-1][:80]}: {error}") from error


def position(gateway: Node) -> str:
    return str(query(gateway.mysql_port, "SELECT @@gtid_binlog_pos")[0][0])


def inserted_ids(gateway: Node, user: str = "reader", **start: object) -> Iterator[int]:
    login = {"host": "127.0.0.1", "port": gateway.mysql_port, "user": user, "password": "secret" if user == "reader" else ""}
    stream = BinLogStreamReader(login, next(SERVER_IDS), only_events=[row_event.WriteRowsEvent], **start)
    with contextlib.closing(stream):
        for event in stream:
            yield from (next(iter(row["values"].values())) for row in event.rows)


def by_gtid(gateway: Node, after: str, blocking: bool = True) -> Iterator[int]:
    return inserted_ids(gateway, is_mariadb=True, auto_position=after, blocking=blocking)


def read_to_end(ids: Iterator[int], into: list[int]) -> int | None:
    """Returns the number of the error that has ended the stream."""
    try:
        for found in ids:
            into.append(found)
    except pymysql.MySQLError as error:
        return int(error.args[0])
    return None


def change_master(nodes: Cluster, by_kill: bool) -> None:
    master = nodes.master()
    if by_kill:
        master.power_off()
        nodes.master()
        master.start()
    else:
        output(BINARY, "switchover", master.data, "--yes")
    nodes.wait_until_well()


@contextlib.contextmanager
def stock_replica(home: Path, gateway: Node) -> Iterator[int]:
    """Yields its port."""
    data, port = home / "replica", free_port(PORTS, (0,))
    install_database(data, "--auth-root-authentication-method=normal")
    options = {"datadir": data, "tmpdir": data, "socket": home / "replica.sock", "user": getpass.getuser(), "server_id": 3}
    server = spawn(home / "replica.log", server_command(port, (), **options, gtid_strict_mode=1, slave_compressed_protocol=1))
    try:
        wait("the replica starts", lambda: query(port, "SELECT 1", user="root"))
        source = f"master_host='127.0.0.1', master_port={gateway.mysql_port}, master_user='reader', master_password='secret'"
        query(port, *ACCOUNTS[:2], f"SET GLOBAL gtid_slave_pos='{position(gateway)}'",
              f"CHANGE MASTER TO {source}, master_use_gtid=slave_pos, master_heartbeat_period=0.2, master_connect_retry=1",
              "START SLAVE", user="root")
        yield port
    finally:
        stop([server], signal.SIGKILL)


def write(gateway: Node, is_over: threading.Event) -> None:
    """Each transaction has several statements, so that a change of master often meets one in its middle."""
    with pymysql.connect(host="127.0.0.1", port=gateway.mysql_port, user="app") as connection:
        for first in range(0, ROWS_MAX, 10):
            for start in (first, first + 5):
                connection.cursor().execute(f"INSERT INTO d.t SELECT seq, REPEAT('x', 3000) FROM d.seq_{start}_to_{start + 4}")
            connection.commit()
            if is_over.wait(0.02):
                return


def await_further(rows: list[int]) -> None:
    before = len(rows)
    wait("the reader gets further rows", lambda: len(rows) > before + 100)


def check_changes_of_master(nodes: Cluster, gateway: Node, kills: int, switchovers: int) -> int:
    """Returns the number of rows."""
    seen: list[int] = []
    is_over = threading.Event()
    with stock_replica(nodes.home, gateway) as replica:
        reader = threading.Thread(target=read_to_end, args=(by_gtid(gateway, position(gateway)), seen), daemon=True)
        writer = threading.Thread(target=write, args=(gateway, is_over), daemon=True)
        reader.start()
        writer.start()
        for by_kill in [True] * kills + [False] * switchovers:
            await_further(seen)
            change_master(nodes, by_kill)
        require(writer.is_alive(), "the writer has failed")
        is_over.set()
        writer.join()
        stored = [row[0] for row in query(gateway.mysql_port, "SELECT id FROM d.t ORDER BY id")]
        wait("the library has every row", lambda: len(seen) >= len(stored) or not reader.is_alive())
        require(seen == stored, f"the library has {len(seen)} rows instead of the {len(stored)} in their order")
        checksum = "SELECT COUNT(*), SUM(CRC32(CONCAT(id, pad))) FROM d.t"
        wait("the replica has every row", lambda: query(replica, checksum, user="root") == query(gateway.mysql_port, checksum))
        # A reader that reconnected would show here.
        require("reconnect" not in (nodes.home / "replica.log").read_text(), "the gateway has not kept the replica's connection")
    return len(stored)


def check_file_and_offset(nodes: Cluster, gateway: Node) -> None:
    def rows_after(file: str, offset: int) -> tuple[list[int], int | None]:
        rows: list[int] = []
        return rows, read_to_end(inserted_ids(gateway, log_file=file, log_pos=offset, resume_stream=True), rows)

    for row in (-1, -2, -3):
        file, offset = query(gateway.mysql_port, "SHOW MASTER STATUS")[0][:2]
        query(gateway.mysql_port, f"INSERT INTO d.t VALUES ({row}, '')", user="app")
        require(rows_after(file, offset) == ([row], None), f"{file}:{offset} gives {rows_after(file, offset)}")
        change_master(nodes, by_kill=row == -1)
        for start in (offset, 4):
            require(rows_after(file, start) == ([], 1236), f"another master has served {file}:{start}")
    require(rows_after("binlog.000001", 4) == ([], 1236), "a name that any node may have was served")


def check_unknown_gtid(gateway: Node) -> None:
    """The database may find out only after the dump has begun that an earlier master has written this sequence number."""
    writer = position(gateway).split("-")[1]
    require(writer != "1", "the master has not changed")
    require(read_to_end(by_gtid(gateway, f"0-{writer}-2", blocking=False), []) == 1236, "a GTID that has never existed gives no error")


def check_privilege(gateway: Node) -> None:
    login = ["--no-defaults", "-R", "-h127.0.0.1", f"-P{gateway.mysql_port}", query(gateway.mysql_port, "SHOW MASTER STATUS")[0][0]]
    output("mariadb-binlog", *login, "-ureader", "-psecret")
    code, printed = attempt("mariadb-binlog", *login, "-uapp")
    require(code != 0 and "REPLICATION SLAVE" in printed, f"an account without the privilege was told: {printed[-300:]}")


def resident_mib(node: Node) -> int:
    require(node.process, f"node {node.number} does not run")
    return int(re.findall(r"VmRSS:\s*(\d+)", Path(f"/proc/{node.process and node.process.pid}/status").read_text())[0]) >> 10


def check_large_transaction(nodes: Cluster, gateway: Node) -> None:
    """A reader that stalls within 100 MB takes little memory, and learns of a failover by an error."""
    # The restart ends earlier readers, whose buffers would be counted too.
    gateway.stop()
    gateway.start()
    before = wait("the gateway serves", lambda: position(gateway))
    seen: list[int] = []
    query(gateway.mysql_port, f"INSERT INTO d.t SELECT seq, REPEAT('y', 1 << 20) FROM d.seq_{ROWS_MAX}_to_{ROWS_MAX + 99}", user="app")
    nodes.wait_until_well()
    memory = resident_mib(gateway)
    ids = by_gtid(gateway, before)
    next(ids)
    for _ in range(20):
        query(gateway.mysql_port, "UPDATE d.t SET pad = CONCAT(pad, 'z') WHERE id = -1", user="app")
    require(resident_mib(gateway) - memory < 40, f"the gateway has grown by {resident_mib(gateway) - memory} MiB")
    change_master(nodes, by_kill=True)
    require(read_to_end(ids, seen) == 1236 and len(seen) < 99, f"the reader got no error after {len(seen)} rows")
    require(len(list(by_gtid(gateway, before, blocking=False))) == 100, "the next master does not serve that transaction")


def check_stop(gateway: Node) -> None:
    ids = by_gtid(gateway, position(gateway))
    query(gateway.mysql_port, "INSERT INTO d.t VALUES (-9, '')", user="app")
    require(next(ids) == -9, "the reader got another row")
    gateway.stop()
    require(read_to_end(ids, []) == 1053, "a gateway that stops has given its reader no error")


@exit_on_failure("readers")
def main(kills: int, switchovers: int) -> None:
    logging.disable(logging.WARNING)
    with cluster({"authentication": "accounts", "cluster": {"secret": "the secret of this test"}}) as nodes:
        for _ in range(3):
            nodes.add(BINARY)
        nodes.master().run(*ACCOUNTS)
        gateway = nodes.add_gateway(BINARY)
        nodes.wait_until_well()
        wait("the gateway serves", lambda: position(gateway))
        count = check_changes_of_master(nodes, gateway, kills, switchovers)
        check_file_and_offset(nodes, gateway)
        check_unknown_gtid(gateway)
        check_privilege(gateway)
        check_large_transaction(nodes, gateway)
        check_stop(gateway)
    print(f"ok readers: two readers got each of {count} rows once, through {kills} kills and {switchovers} switchovers")


main(*map(int, sys.argv[1:]))
