"""A small S3-compatible store on loopback, with one bucket. It takes each object once, as a bucket with a retention rule does."""

import base64
import bisect
import hashlib
import html
import http.server
import ssl
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from email.message import Message
from pathlib import Path
from random import Random
from urllib.parse import parse_qsl, unquote, urlsplit

BUCKET = "bucket"
PAGE_NAMES = 1000
Reply = tuple[int, bytes]


@dataclass
class Request:
    method: str
    # It is empty for a listing.
    key: str
    query: dict[str, str]
    headers: Message
    body: bytes


def error(status: int, code: str) -> Reply:
    return status, f"<Error><Code>{code}</Code></Error>".encode()


class Store(http.server.ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, certificate: Path | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects: dict[str, bytes] = {}
        self.keys: list[str] = []
        self.lock = threading.Lock()
        self.counts: Counter[str] = Counter()
        # A rule may answer in the store's place. A reply with the status 0 closes the connection.
        self.rule: Callable[[Request], Reply | None] = lambda _: None
        self.latency_seconds = 0.0
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.endpoint = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, *_: object) -> None:
        """Killed nodes break their connections."""

    def matching(self, part: str) -> list[str]:
        with self.lock:
            return [key for key in self.keys if part in key]

    def load(self, objects: dict[str, bytes]) -> None:
        with self.lock:
            self.objects, self.keys = objects, sorted(objects)

    def answer(self, request: Request) -> Reply:
        with self.lock:
            if request.method == "PUT":
                return self.put(request)
            if request.method == "DELETE":
                if self.objects.pop(request.key, None) is not None:
                    del self.keys[bisect.bisect_left(self.keys, request.key)]
                    self.counts["deleted manifests"] += request.key.endswith("/manifest")
                return 204, b""
            if request.key:
                return (200, self.objects[request.key]) if request.key in self.objects else error(404, "NoSuchKey")
        return self.listing(request)

    def put(self, request: Request) -> Reply:
        if request.headers["Content-MD5"] != base64.b64encode(hashlib.md5(request.body).digest()).decode():
            return error(400, "InvalidRequest")
        if request.key in self.objects:
            self.counts["overwrites"] += self.objects[request.key] != request.body
            return error(403, "AccessDenied")
        self.objects[request.key] = request.body
        bisect.insort(self.keys, request.key)
        return 200, b""

    def listing(self, request: Request, omits: Callable[[], bool] = lambda: False) -> Reply:
        prefix, names = request.query["prefix"], list[str]()
        reached = max(prefix, request.query.get("continuation-token") or request.query.get("start-after", ""))
        with self.lock:
            while (index := bisect.bisect_right(self.keys, reached)) < len(self.keys) and self.keys[index].startswith(prefix):
                if len(names) == PAGE_NAMES:
                    end = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{html.escape(reached)}</NextContinuationToken>"
                    break
                name, slash, _ = self.keys[index][len(prefix):].partition("/")
                names.append(prefix + name + slash)
                reached = names[-1] + "~" * len(slash)
            else:
                end = "<IsTruncated>false</IsTruncated>"
        forms = {True: "<CommonPrefixes><Prefix>{}</Prefix></CommonPrefixes>", False: "<Contents><Key>{}</Key></Contents>"}
        rows = "".join(forms[name.endswith("/")].format(html.escape(name)) for name in names if not omits())
        return 200, f"<ListBucketResult>{end}{rows}</ListBucketResult>".encode()

    def fail_at_random(self, dice: Random, share: float) -> None:
        """Each kind of fault meets this share of the requests, except for the timeout, which takes long."""
        def rule(request: Request) -> Reply | None:
            kinds = ["error", "lost request", "lost reply", "plain 404", "false absence" if request.key else "short listing", "timeout"]
            kind = dice.choices([*kinds, "none"], [share] * 5 + [share / 40, 1 - 5 * share])[0]
            if kind == "none" or kind == "false absence" and request.method != "GET":
                return None
            self.counts[kind] += 1
            if kind == "short listing":
                return self.listing(request, lambda: dice.random() < 0.5)
            if kind == "timeout":
                time.sleep(12)
            if kind in ("lost reply", "timeout"):
                self.answer(request)
            replies = {"error": error(503, "SlowDown"), "plain 404": (404, b"page not found\n"), "false absence": error(404, "NoSuchKey")}
            return replies.get(kind, (0, b""))

        self.rule = rule


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, wbufsize, disable_nagle_algorithm = "HTTP/1.1", -1, True
    server: Store

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        url, length = urlsplit(self.path), int(self.headers.get("Content-Length", 0))
        path = unquote(url.path) if self.headers["Host"].startswith(f"{BUCKET}.") else unquote(url.path).removeprefix(f"/{BUCKET}")
        request = Request(self.command, path[1:], dict(parse_qsl(url.query)), self.headers, self.rfile.read(length))
        self.server.counts["requests"] += 1
        time.sleep(self.server.latency_seconds)
        status, body = self.server.rule(request) or self.server.answer(request)
        if not status:
            self.close_connection = True
            return
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_PUT = do_DELETE = do_POST = do_GET
