"""A small name server for the rig. It answers from a table, and can fall silent."""

import socket
import struct
import threading

DOMAIN = "example.test"
ADDRESS_RECORD, POINTER_RECORD, NO_SUCH_NAME = 1, 12, 3


def encode(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


class NameServer:
    def __init__(self, address: str, hosts: dict[str, str]) -> None:
        """`hosts` has the addresses by short name, and may change later."""
        self.address, self.hosts, self.is_silent = address, hosts, False
        # The address of each client, with the name that it has asked for.
        self.queries: list[tuple[str, bytes]] = []
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            query, sender = self.socket.recvfrom(512)
            name = query[12:query.index(b"\0", 12) + 1]
            self.queries.append((sender[0], name))
            if not self.is_silent:
                self.socket.sendto(self.answer(query[:2], name, query[12 + len(name):16 + len(name)]), sender)

    def answer(self, identifier: bytes, name: bytes, type_and_class: bytes) -> bytes:
        records: dict[bytes, tuple[int, bytes]] = {}
        for host, address in list(self.hosts.items()):
            records[encode(f"{host}.{DOMAIN}")] = ADDRESS_RECORD, socket.inet_aton(address)
            records[encode(".".join([*reversed(address.split(".")), "in-addr.arpa"]))] = POINTER_RECORD, encode(f"{host}.{DOMAIN}")
        kind, data = records.get(name.lower(), (0, b""))
        has_record = kind == int.from_bytes(type_and_class[:2])
        header = struct.pack(">5H", 0x8580 | (0 if kind else NO_SUCH_NAME), 1, has_record, 0, 0)
        record = name + type_and_class + struct.pack(">IH", 60, len(data)) + data
        return identifier + header + name + type_and_class + record * has_record
