"""Local stand-ins for the services that get a cluster's alarms."""

import json
import socketserver
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple


class Request(NamedTuple):
    path: str
    headers: dict[str, str]
    body: str


class Webhook:
    """Records the requests that it accepts. It serves until the process ends."""

    def __init__(self, host: str = "127.0.0.1") -> None:
        self.requests: list[Request] = []
        self.is_failing = False
        self.refused_count = 0
        receiver = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
                if is_failing := receiver.is_failing:
                    receiver.refused_count += 1
                else:
                    receiver.requests.append(Request(self.path, dict(self.headers), body))
                self.send_response(503 if is_failing else 200)
                self.end_headers()

            def do_GET(self) -> None:
                self.do_POST()

            def log_message(self, *_: object) -> None:
                pass

        server = ThreadingHTTPServer((host, 0), Handler)
        self.url = f"http://{host}:{server.server_address[1]}"
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def events(self, name: str) -> list[dict[str, Any]]:
        """Returns the details of the events with this name that have come in the format json."""
        events = [json.loads(request.body) for request in self.requests if request.body.startswith('{"time"')]
        return [event["details"] | {"severity": event["severity"]} for event in events if event["event"] == name]


class MailServer:
    def __init__(self) -> None:
        self.messages: list[str] = []
        messages = self.messages

        class Handler(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                self.wfile.write(b"220 ready\r\n")
                while (line := self.rfile.readline()) and not line.startswith(b"QUIT"):
                    if line.startswith(b"DATA"):
                        self.wfile.write(b"354 go on\r\n")
                        messages.append(b"".join(iter(lambda: self.rfile.readline() or b".\r\n", b".\r\n")).decode())
                    self.wfile.write(b"250 ok\r\n")
                self.wfile.write(b"221 bye\r\n")

        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
        self.url = f"smtp://127.0.0.1:{server.server_address[1]}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
