"""Lets suites that drop their tables run through a slave, which refuses that.

A proxy before the slave turns what it refuses into calls of a procedure, which it forwards to the master.
"""
import re
import socket
import socketserver
import threading

# A statement: from the text's beginning, or a semicolon, to the next.
REFUSED = re.compile(
    rb"(?<![^;])\s*(/\*.*?\*/\s*)*(DROP|(CREATE|ALTER)\s+(OR\s+REPLACE\s+)?(DATABASE|SCHEMA|USER)|GRANT|REVOKE|ALTER\s+TABLE[^;]*\bDROP\b)\b[^;]*", re.I | re.S)
# For the client, with its own delimiter.
PROCEDURE = """CREATE DATABASE suite_drops;
DELIMITER //
CREATE PROCEDURE suite_drops.run(base TEXT, statement LONGTEXT) BEGIN
    IF base IS NOT NULL THEN EXECUTE IMMEDIATE CONCAT('USE `', base, '`'); END IF;
    EXECUTE IMMEDIATE statement;
END//"""
QUERY, PREPARE = b"\x03", b"\x16"
# Of the capabilities that a login begins with.
COMPRESS = 0x20
# Of the second byte of a greeting's.
TLS = 0x08


def on_master(statement):
    return b"CALL suite_drops.run(DATABASE(), CONVERT(x'%s' USING utf8mb4))" % statement[0].hex().encode()


def without_tls(greeting):
    """What is encrypted can't be rewritten."""
    if greeting[4:5] == b"\x0a":
        # The version ends with a zero; the connection's number and the salt's beginning stand between it and the capabilities.
        high = greeting.index(0, 5) + 15
        return greeting[:high] + bytes([greeting[high] & ~TLS]) + greeting[high + 1:]
    return greeting


def pass_on(source, target):
    try:
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        pass


class Client(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        if self.server.isBehind:
            self.server.isBehind = False
            self.server.catch_up()
        with socket.create_connection(("127.0.0.1", self.server.slave)) as slave:
            slave.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.request.sendall(without_tls(slave.recv(65536)))
            back = threading.Thread(target=pass_on, args=(slave, self.request), daemon=True)
            back.start()
            try:
                self.requests(slave)
                slave.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            back.join()

    def pass_on_compressed(self, slave):
        """As it comes: a DROP in it is refused."""
        while data := self.rfile.read1(65536):
            slave.sendall(data)

    def requests(self, slave):
        hasLoggedIn = False
        while len(header := self.rfile.read(4)) == 4:
            body = self.rfile.read(int.from_bytes(header[:3], "little"))
            if header[3] == 0 and body[:1] in (QUERY, PREPARE):
                text, refused = REFUSED.subn(on_master, body[1:])
                body = body[:1] + text
                header = len(body).to_bytes(3, "little") + b"\0"
                self.server.isBehind |= refused > 0
            slave.sendall(header + body)
            if not hasLoggedIn and body and body[0] & COMPRESS:
                return self.pass_on_compressed(slave)
            hasLoggedIn = True


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads, request_queue_size = True, 100

    def __init__(self, slave, catch_up):
        """`catch_up` waits until the slave has what the master has: connections that begin after a DROP find what came of it."""
        self.slave, self.catch_up, self.isBehind = slave, catch_up, False
        super().__init__(("127.0.0.1", 0), Client)
        threading.Thread(target=self.serve_forever, daemon=True).start()
