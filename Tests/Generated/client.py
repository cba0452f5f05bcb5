"""A small client of the MySQL protocol. Unlike common Python drivers, it has binary prepared statements and exposes every status flag."""

from __future__ import annotations

import contextlib
import hashlib
import socket
import struct
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from ScriptHarness.checks import CheckError, require

Address = tuple[str, int] | Path
Value = int | str | None
Row = tuple[str | None, ...]

IN_TRANS, AUTOCOMMIT, MORE_RESULTS = 1, 2, 8
# The number that client libraries report for a connection that broke.
CONNECTION_LOST = 2013
# LONG_PASSWORD, LONG_FLAG, CONNECT_WITH_DB, PROTOCOL_41, TRANSACTIONS, SECURE_CONNECTION, MULTI_STATEMENTS, MULTI_RESULTS, PS_MULTI_RESULTS and
# PLUGIN_AUTH.
CAPABILITIES = 0x1 | 0x4 | 0x8 | 0x200 | 0x2000 | 0x8000 | 0x10000 | 0x20000 | 0x40000 | 0x80000
UTF8MB4_GENERAL_CI = 45
# The binary protocol's column types that are not sent as strings.
NUMBER_FORMATS = {1: "<b", 2: "<h", 3: "<i", 4: "<f", 5: "<d", 8: "<q", 9: "<i", 13: "<h"}
TIME_TYPES = {7, 10, 12}


@dataclass
class Reply:
    """The answer to one request, which is its last result."""

    error: int = 0
    message: str = ""
    rows: tuple[Row, ...] = ()
    affected: int = 0
    insert_id: int = 0
    warnings: int = 0
    status: int = 0
    earlier: tuple[Reply, ...] = ()

    @property
    def results(self) -> tuple[Reply, ...]:
        return *self.earlier, self

    def __str__(self) -> str:
        return " | ".join(result.describe() for result in self.results)

    def describe(self) -> str:
        if self.error:
            return f"error {self.error}: {self.message[:200]}"
        rows = f" rows={list(self.rows)}" if self.rows else ""
        return f"affected={self.affected} id={self.insert_id} warnings={self.warnings} status={self.status & (IN_TRANS | AUTOCOMMIT)}{rows}"[:500]


class Packet:
    def __init__(self, data: bytes, offset: int = 0) -> None:
        self.data, self.offset = data, offset

    def read(self, count: int) -> bytes:
        self.offset += count
        return self.data[self.offset - count:self.offset]

    def integer(self, size: int) -> int:
        return int.from_bytes(self.read(size), "little")

    def length(self) -> int:
        first = self.integer(1)
        return first if first < 251 else self.integer({252: 2, 253: 3, 254: 8}[first])

    def text(self) -> str | None:
        if self.data[self.offset] == 251:
            self.offset += 1
            return None
        return self.read(self.length()).decode(errors="backslashreplace")

    def binary(self, column_type: int) -> str | None:
        if layout := NUMBER_FORMATS.get(column_type):
            return str(struct.unpack(layout, self.read(struct.calcsize(layout)))[0])
        if column_type in TIME_TYPES:
            fields = struct.unpack("<HBBBBBI", self.read(self.integer(1)).ljust(11, b"\0"))
            return "{:04}-{:02}-{:02} {:02}:{:02}:{:02}.{:06}".format(*fields)
        return self.text()


def encode_parameters(values: Sequence[Value]) -> bytes:
    """Encodes the parameters of COM_STMT_EXECUTE. A string has fewer than 65,536 bytes."""
    nulls, types, data = 0, b"", b""
    for index, value in enumerate(values):
        types += b"\x08\0" if isinstance(value, int) else b"\xfd\0"
        if value is None:
            nulls |= 1 << index
        elif isinstance(value, int):
            data += struct.pack("<q", value)
        else:
            data += struct.pack("<BH", 252, len(value.encode())) + value.encode()
    return nulls.to_bytes((len(values) + 7) // 8, "little") + b"\1" + types + data if values else b""


def scramble(password: str, salt: bytes) -> bytes:
    """The response of mysql_native_password."""
    once = hashlib.sha1(password.encode()).digest()
    mask = hashlib.sha1(salt[:20] + hashlib.sha1(once).digest()).digest()
    return bytes(left ^ right for left, right in zip(once, mask, strict=True)) if password else b""


def encoded(name: str | bytes) -> bytes:
    return name if isinstance(name, bytes) else name.encode()


class LoginError(CheckError):
    def __init__(self, reply: Reply) -> None:
        super().__init__(f"the login failed: {reply}")
        self.number = reply.error


class Client:
    """One session."""

    def __init__(self, address: Address, database: str | bytes = "", seconds: float = 120, user: str | bytes = "root", password: str = "",
                 collation: int = UTF8MB4_GENERAL_CI, interactive: bool = False) -> None:
        self.capabilities = CAPABILITIES | (1 << 10 if interactive else 0)
        self.socket = socket.socket(socket.AF_UNIX if isinstance(address, Path) else socket.AF_INET)
        self.socket.settimeout(seconds)
        if not isinstance(address, Path):
            # Otherwise a request after one without a reply waits for a delayed acknowledgement.
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.sequence, self.salt, self.id = 0, b"", 0
        self.handles: dict[str, int] = {}
        # The packets that have described the last prepared statement, without its ID.
        self.description: list[bytes] = []
        try:
            self.socket.connect(str(address) if isinstance(address, Path) else address)
            self.log_in(user, password, database, collation)
        except Exception:
            self.close()
            raise

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self.send(b"\1", 0)
        self.input.close()
        self.socket.close()

    def run(self, sql: str) -> Reply:
        return self.request(b"\3" + sql.encode())

    def rows(self, sql: str) -> tuple[Row, ...]:
        """Runs a statement that must succeed."""
        reply = self.run(sql)
        require(not reply.error, f"{sql[:200]}: {reply}")
        return reply.rows

    def value(self, sql: str) -> str:
        rows = self.rows(sql)
        return rows[0][0] or "" if rows else ""

    def ping(self) -> Reply:
        return self.request(b"\x0e")

    def reset(self) -> Reply:
        self.handles.clear()
        return self.request(b"\x1f")

    def prepare(self, sql: str) -> Reply:
        try:
            self.send(b"\x16" + sql.encode(), 0)
            first = self.receive()
            if first[0] == 255:
                return self.error(first)
            self.handles[sql], columns, parameters = struct.unpack_from("<IHH", first, 1)
            self.description = [first[5:], *(self.receive() for _ in range(columns + bool(columns) + parameters + bool(parameters)))]
            return Reply()
        except ConnectionError as error:
            return Reply(CONNECTION_LOST, str(error))

    def unprepare(self, sql: str) -> None:
        self.send(struct.pack("<BI", 0x19, self.handles.pop(sql)), 0)

    def execute(self, sql: str, parameters: Sequence[Value]) -> Reply:
        """Runs a statement through the binary protocol, and prepares it first if necessary."""
        if sql not in self.handles and (reply := self.prepare(sql)).error:
            return reply
        return self.request(struct.pack("<BIBI", 0x17, self.handles[sql], 0, 1) + encode_parameters(parameters), is_binary=True)

    def log_in(self, user: str | bytes, password: str, database: str | bytes, collation: int) -> None:
        greeting = self.receive()
        if greeting[0] == 255:
            raise LoginError(self.error(greeting))
        after_version = greeting.index(b"\0", 1) + 1
        self.id, rest = int.from_bytes(greeting[after_version:after_version + 4], "little"), greeting[after_version + 4:]
        self.salt = rest[:8] + rest[27:39]
        header = struct.pack("<IIB23x", self.capabilities, 1 << 24, collation)
        self.authenticate(header + self.credentials(user, password, database), password, self.sequence)

    def change_user(self, user: str | bytes, password: str, database: str | bytes, collation: int) -> None:
        self.handles.clear()
        self.authenticate(b"\x11" + self.credentials(user, password, database) + struct.pack("<H", collation), password, 0)

    def credentials(self, user: str | bytes, password: str, database: str | bytes) -> bytes:
        response = scramble(password, self.salt)
        return encoded(user) + bytes([0, len(response)]) + response + encoded(database) + b"\0"

    def authenticate(self, request: bytes, password: str, sequence: int) -> None:
        self.send(request + b"mysql_native_password\0", sequence)
        while (packet := self.receive())[0] == 254:
            self.salt = packet.partition(b"\0")[2]
            self.send(scramble(password, self.salt), self.sequence)
        if packet[0] != 0:
            raise LoginError(self.error(packet))

    def send(self, payload: bytes, sequence: int) -> None:
        self.socket.sendall(len(payload).to_bytes(3, "little") + bytes([sequence % 256]) + payload)

    def receive(self) -> bytes:
        header = self.input.read(4)
        size = int.from_bytes(header[:3], "little")
        if len(header) < 4 or len(payload := self.input.read(size)) < size:
            raise ConnectionResetError("the server closed the connection")
        self.sequence = header[3] + 1
        return payload

    @staticmethod
    def error(packet: bytes) -> Reply:
        return Reply(int.from_bytes(packet[1:3], "little"), packet[9:].decode(errors="replace"))

    def request(self, payload: bytes, is_binary: bool = False) -> Reply:
        results: list[Reply] = []
        try:
            self.send(payload, 0)
            while not results or results[-1].status & MORE_RESULTS:
                results.append(self.read_result(is_binary))
        except ConnectionError as error:
            results.append(Reply(CONNECTION_LOST, str(error)))
        return replace(results[-1], earlier=tuple(results[:-1]))

    def read_result(self, is_binary: bool) -> Reply:
        reply, last = Reply(), self.receive()
        if last[0] not in (0, 255):
            last = self.read_rows(Packet(last).length(), reply, is_binary)
        if last[0] == 255:
            return self.error(last)
        packet = Packet(last, 1)
        if last[0] == 0:
            reply.affected, reply.insert_id = packet.length(), packet.length()
            reply.status, reply.warnings = packet.integer(2), packet.integer(2)
        else:
            reply.warnings, reply.status = packet.integer(2), packet.integer(2)
        return reply

    def read_rows(self, columns: int, reply: Reply, is_binary: bool) -> bytes:
        """Puts one result's rows into the reply, and returns the packet that ended it."""
        types = [self.receive()[-6] for _ in range(columns)]
        self.receive()
        rows: list[Row] = []
        while (data := self.receive())[0] != 255 and not (data[0] == 254 and len(data) < 9):
            packet = Packet(data, int(is_binary))
            if is_binary:
                nulls = packet.integer((columns + 9) // 8) >> 2
                rows.append(tuple(None if nulls >> index & 1 else packet.binary(kind) for index, kind in enumerate(types)))
            else:
                rows.append(tuple(packet.text() for _ in types))
        reply.rows = tuple(rows)
        return data
