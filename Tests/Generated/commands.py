"""The second part of the oracle `housekeeping`: with limits switched on, a gateway answers each protocol command as the master's own port does."""

import contextlib
import re
import select
import struct
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from ScriptHarness.checks import wait
from ScriptHarness.cluster import cluster

from .client import UTF8MB4_GENERAL_CI, Address, Client, encode_parameters
from .logins import PASSWORD, create_operator
from .testbed import SETTINGS

LINE_BYTES = 1 << 16
ALL_BYTES = 1 << 22
LIMITS = {"idleMs": 5000, "lineBytes": LINE_BYTES, "pipelinedRequests": 4, "outputBufferBytes": 1 << 16, "connectionsMax": 200,
          "allRequestBytes": ALL_BYTES, "allOutputBytes": ALL_BYTES}
# These have no effect on a gateway.
NODE_LIMITS = {"statementMs": 2000, "diskFreeBytesMin": 0}
STATISTICS, PROCESS_INFO, CHANGE_USER, BINLOG_DUMP = 0x09, 0x0a, 0x11, 0x12
# These are COM_STMT_SEND_LONG_DATA and COM_STMT_CLOSE.
WITHOUT_REPLY = (0x18, 0x19)
SENTINEL = b"\x03SELECT CONCAT('the ', 'end'), @@in_transaction, DATABASE()"
CLOSED = "the connection is closed"
HANDLE = struct.pack("<I", 1)
PREPARE = b"\x16SELECT id, LENGTH(?) FROM t ORDER BY id"
ROWS = "SELECT REPEAT('x', 1000) FROM seq_1_to_500"
Case = Callable[[Address], list[str]]


def query(sql: str) -> bytes:
    return b"\3" + sql.encode()


def execute(*values: int | str, cursor: int = 0) -> bytes:
    return b"\x17" + HANDLE + struct.pack("<BI", cursor, 1) + encode_parameters(values)


def long_data(size: int) -> bytes:
    return b"\x18" + HANDLE + b"\0\0" + b"x" * size


EXECUTE_LONG_DATA, FETCH = execute("")[:-3], b"\x1c" + HANDLE + struct.pack("<I", 2)
SCRIPTS = {
    "COM_INIT_DB": [b"\x02mysql", b"\x02missing", b"\x02shop"],
    "COM_QUERY": [query(sql) for sql in ("SELECT * FROM t", "DO 1/0; SHOW WARNINGS", "SELEKT", " ", "SELECT 1; SELECT * FROM missing; DO 1")],
    "COM_FIELD_LIST": [b"\x04t\0", b"\x04t\0i%", b"\x04missing\0"],
    "COM_CREATE_DB and COM_DROP_DB": [b"\x05unused", b"\x06unused"],
    "COM_REFRESH": [b"\x07" + bytes([bits]) for bits in (0, 1, 8, 16, 17)],
    "COM_PROCESS_KILL": [b"\x0c" + struct.pack("<I", 0x7ffffff0)],
    "COM_REGISTER_SLAVE": [b"\x15" + struct.pack("<I3xHII", 77, 0, 0, 0)],
    "COM_STMT_PREPARE": [PREPARE, b"\x16SELEKT", b"\x16SELECT * FROM missing", b"\x16DO 1"],
    "COM_STMT_EXECUTE and COM_STMT_CLOSE": [PREPARE, execute(1), execute("text"), b"\x19" + HANDLE, execute(1)],
    "COM_STMT_SEND_LONG_DATA": [PREPARE, long_data(100), long_data(100), EXECUTE_LONG_DATA, long_data(5), b"\x1a" + HANDLE, execute("x")],
    "COM_STMT_FETCH": [PREPARE, FETCH, execute(1, cursor=1), FETCH, FETCH, FETCH],
    "COM_STMT_RESET of a cursor": [PREPARE, execute(1, cursor=1), b"\x1a" + HANDLE, FETCH],
    "COM_STMT_BULK_EXECUTE": [b"\x16DELETE FROM t WHERE id = ?", b"\xfa" + HANDLE + struct.pack("<H2sxqxq", 128, b"\x08", 100, 101)],
    "COM_SET_OPTION": [b"\x1b\1\0", query("DO 1; DO 2"), b"\x1b\0\0", query("DO 1; DO 2"), b"\x1b\7\0"],
    "COM_RESET_CONNECTION": [PREPARE, b"\x1f", execute(1)],
    "a result beyond limits.outputBufferBytes": [query(ROWS)],
    **{f"a query of limits.lineBytes {extra:+}": [query("DO 1".ljust(LINE_BYTES + extra - 1))] for extra in (0, 1, LINE_BYTES)},
    "an execution beyond limits.lineBytes": [PREPARE, execute("x" * (LINE_BYTES - 1))],
    "long data beyond limits.lineBytes": [PREPARE, long_data(LINE_BYTES), long_data(LINE_BYTES), EXECUTE_LONG_DATA],
    "a query beyond limits.statementMs": [query("SELECT SLEEP(30)")],
    "an execution beyond limits.statementMs": [b"\x16SELECT SLEEP(?)", execute(30)],
    "a query beyond both timeouts with its own max_statement_time": [query("SET max_statement_time = 60"), query("SELECT SLEEP(6)")],
    "limits.statementMs after a reset": [query("SET max_statement_time = 60"), b"\x1f", query("SELECT @@max_statement_time")],
}


def connect(address: Address, *statements: str) -> Client:
    client = Client(address, "shop", user="operator", password=PASSWORD)
    for sql in statements:
        client.rows(sql)
    return client


def read_to_sentinel(client: Client, packets: list[str]) -> None:
    is_last = False
    while True:
        packet = client.receive()
        packets.append(f"{client.sequence - 1}: {packet!r}")
        if is_last:
            return
        is_last = packet.startswith(b"\7the end")


def exchange(payloads: list[bytes], statements: list[str], address: Address) -> list[str]:
    """Returns each packet with its sequence number. A query follows the first packet of each reply, and shows where that reply ends."""
    packets: list[str] = []
    with connect(address, *statements) as client:
        try:
            for payload in payloads:
                # An error may arrive, and the connection may close, before a long request has been sent.
                with contextlib.suppress(ConnectionError):
                    client.send(payload, 0)
                if payload[0] not in WITHOUT_REPLY:
                    first = client.receive()
                    packets.append(f"{client.sequence - 1}: {re.sub(rb'[0-9.]+', b'0', first) if payload[0] == STATISTICS else first!r}")
                client.send(SENTINEL, 0)
                read_to_sentinel(client, packets)
        except ConnectionError:
            packets.append(CLOSED)
    # The rows of the process list change, so only its nine columns and the following query count.
    return packets[:11] + packets[-7:] if payloads[0][0] == PROCESS_INFO else packets


def pipeline(statements: list[str], address: Address) -> list[str]:
    packets: list[str] = []
    with connect(address, *statements) as client:
        for payload in [b"\x0e", query("SELECT * FROM t"), PREPARE, b"\x02shop", query("SELEKT")] * 5 + [SENTINEL]:
            client.send(payload, 0)
        read_to_sentinel(client, packets)
    return packets


def change_user(statements: list[str], address: Address) -> list[str]:
    with connect(address, *statements) as client:
        client.change_user("operator", PASSWORD, "mysql", UTF8MB4_GENERAL_CI)
        return [str(client.run("SELECT DATABASE(), @@in_transaction, @@max_statement_time"))]


def stay_silent(statements: list[str], address: Address) -> list[str]:
    with connect(address, *statements) as client:
        try:
            return [repr(client.receive())]
        except ConnectionError:
            return [CLOSED]


def keep_alive(statements: list[str], address: Address) -> list[str]:
    """Sends pings until the idle timeout has ended two silent sessions, one after the other."""
    with connect(address, *statements) as client:
        replies = set()

        def has_timed_out(silent: Client) -> bool:
            replies.add(str(client.ping()))
            return bool(select.select([silent.socket], [], [], 0)[0])

        for _ in range(2):
            with connect(address) as silent:
                wait("the silent session ends", partial(has_timed_out, silent), interval=0.25)
        return [*sorted(replies), str(client.run("SELECT @@in_transaction, @kept"))]


def cases() -> Iterator[tuple[str, Case]]:
    for state, statements in {"": [], " in a transaction": ["BEGIN", "SELECT * FROM t"]}.items():
        for title, payloads in SCRIPTS.items():
            yield title + state, partial(exchange, payloads, statements)
        yield f"requests beyond limits.pipelinedRequests{state}", partial(pipeline, statements)
        yield f"COM_CHANGE_USER{state}", partial(change_user, statements)
        yield f"silence beyond limits.idleMs{state}", partial(stay_silent, statements)
        yield f"pings beyond limits.idleMs{state}", partial(keep_alive, statements)
        yield f"pings beyond limits.idleMs with a user variable{state}", partial(keep_alive, [*statements, "SET @kept = 1"])
        yield f"pings beyond limits.idleMs with a named lock{state}", partial(keep_alive, [*statements, "DO GET_LOCK(CONCAT(UUID()), 0)"])
        yield f"pings beyond wait_timeout{state}", partial(keep_alive, ["SET wait_timeout = 3", *statements])
        # The second byte is zero, so a command that has an argument finds an empty or a short one.
        for code in range(256 if not statements else 32):
            for payload in [bytes([code])] + [bytes([code, 0])] * (code < 32):
                if code != BINLOG_DUMP:
                    yield f"the command {payload.hex()}{state}", partial(exchange, [payload], statements)


def difference(expected: list[str], found: list[str]) -> str:
    pairs = zip([*found, "nothing"], [*expected, "nothing"], strict=False)
    return next((f"gives {left[:200]} instead of {right[:200]}" for left, right in pairs if left != right), "")


def check(binary: str, settings: dict[str, Any]) -> tuple[str, list[str]]:
    """Returns a summary and the differences."""
    with cluster(SETTINGS | settings | {"limits": LIMITS | NODE_LIMITS}) as nodes:
        master = nodes.add(binary)
        gateway = nodes.add_gateway(binary, limits=LIMITS)
        create_operator(master)
        master.run("CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY)", "INSERT INTO shop.t VALUES (1), (2), (3)")
        addresses = [(node.host, node.mysql_port) for node in (master, gateway)]
        wait("the gateway serves", partial(connect, addresses[1])).close()
        with ThreadPoolExecutor(32) as workers:
            runs = [(title, [workers.submit(case, address) for address in addresses]) for title, case in cases()]
        results = [(title, difference(expected.result(), found.result())) for title, (expected, found) in runs]
        # This request runs alone, because it takes the memory of all clients.
        long_query = partial(exchange, [query("DO 1".ljust(2 * ALL_BYTES))], [])
        results.append(("a query beyond limits.allRequestBytes", difference(*map(long_query, addresses))))
        wrong = [f"  through a gateway, {title} {problem}" for title, problem in results if problem]
        # A server counts a ping as activity, so the master's port is no model if it loses the session too.
        wrong += [f"  at the master, {title} gives {expected.result()[-1]}" for title, (expected, _) in runs
                  if title.startswith("pings") and any(reply.startswith("error") for reply in expected.result())]
        # A gateway serves the binlog, so only a file that no master has is an error.
        for address in addresses:
            with connect(address) as client:
                if (reply := client.request(struct.pack("<BIHI", BINLOG_DUMP, 4, 1, 77) + b"missing.000001")).error != 1236:
                    wrong.append(f"  at port {address[1]}, COM_BINLOG_DUMP of a missing file gives {reply} instead of error 1236")
    return f"{len(results)} sequences of commands through a gateway", wrong
