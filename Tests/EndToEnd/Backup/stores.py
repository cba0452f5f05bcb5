"""usage: stores.py [access | outage | idle | day]

Checks a node against a store on loopback. Without an argument: a private CA, virtual hosts, encryption headers, expiring credentials, a
bucket that refuses deletions, and a restore that continues after a failure.
"""

import contextlib
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

from ScriptHarness.checks import exit_on_failure, require, wait
from ScriptHarness.cluster import Cluster, Node, cluster
from ScriptHarness.store import BUCKET, Reply, Request, Store, error

BINARY = os.environ["DDBNODE"]
KEYS = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
DAY_SECONDS = 86_400
GTID_EVENT = 162


@contextlib.contextmanager
def archiving(store: Store | None, variables: dict[str, str], nodes: int = 1, **backup: Any) -> Iterator[Cluster]:
    """A cluster with a table and a base backup. It and the tools get no other variables of Amazon's."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(variables, no_proxy="*")
    location = {"repository": f"s3://{BUCKET}/p", "endpoint": store.endpoint} if store else {}
    with cluster({"backup": location | backup}) as found:
        for _ in range(nodes):
            found.add(BINARY)
        found.master().run("CREATE DATABASE d", "CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, body LONGBLOB)")
        wait("the first backup is drilled", lambda: found.master().status()["backup.last_drill"] != "-")
        yield found


def tool(nodes: Cluster, *arguments: object) -> subprocess.CompletedProcess[str]:
    environment = os.environ | {"DDBNODE_CONFIG": str(nodes.nodes[0].data.with_suffix(".json"))}
    return subprocess.run([BINARY, *map(str, arguments)], capture_output=True, text=True, timeout=900, check=False, env=environment)


def succeed(nodes: Cluster, *arguments: object) -> str:
    result = tool(nodes, *arguments)
    require(result.returncode == 0, f"{arguments}: {result.stderr[-500:]}")
    return result.stdout


def archive_a_row(node: Node) -> None:
    node.run("INSERT INTO d.t VALUES (NULL, '')")
    wait("the row is archived", lambda: (status := node.status())["backup.archived"] == status["applied"])


def add_megabytes(node: Node, count: int) -> None:
    node.run("USE d", f"INSERT INTO t SELECT NULL, RANDOM_BYTES(1000) FROM seq_1_to_{count}000")


def private_store(home: Path) -> None:
    """The store takes only virtual-host requests that ask for its encryption, and deletes nothing."""
    certificate, name = home / "store.pem", f"{BUCKET}.localhost"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=store", "-addext",
                    f"subjectAltName=DNS:{name}", "-keyout", certificate, "-out", home / "ca.pem"], check=True, capture_output=True)
    certificate.write_text(certificate.read_text() + (home / "ca.pem").read_text())

    def rule(request: Request) -> Reply | None:
        encryption = [request.headers[f"x-amz-server-side-encryption{suffix}"] for suffix in ("", "-aws-kms-key-id")]
        is_allowed = request.method == "GET" or request.method == "PUT" and encryption == ["aws:kms", "alias/backup"]
        return None if is_allowed and request.headers["Host"].startswith(name) else error(403, "AccessDenied")

    with Store(certificate) as store:
        store.rule = rule
        with archiving(store, KEYS, endpoint=f"https://localhost:{store.server_port}", caFile=str(home / "ca.pem"), addressing="virtual-host",
                       kmsKeyId="alias/backup", keep="1s") as nodes:
            node = nodes.master()
            succeed(nodes, "backup", "create", node.address)
            wait("status reports the refused deletion", lambda: "does not let expired" in tool(nodes, "status", node.address).stdout, interval=1)
            require("ackups" not in node.status()["health"], node.status()["health"])
            refusal = tool(nodes, "backup", "list", "--ca-file", home / "missing.pem").stderr
            require("backup.caFile" in refusal, refusal)


def expiring_credentials(home: Path) -> None:
    """Each token is valid for four seconds, and the provider wants the current contents of a file."""
    proof, shared, expiries = home / "proof", home / "credentials", dict[str, float]()

    def issue(shown: str | None) -> dict[str, str]:
        token = f"token{len(expiries)}"
        expiries[token] = time.time() + 4 if shown == proof.read_text().strip() else 0
        expiry = datetime.fromtimestamp(time.time() + 4, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        return {"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": token, "SessionToken": token, "Expiration": expiry}

    def rule(request: Request) -> Reply | None:
        if request.key == "credentials":
            return 200, json.dumps(issue(request.headers["Authorization"])).encode()
        if request.method == "POST":
            fields = issue(dict(parse_qsl(request.body.decode())).get("WebIdentityToken"))
            return 200, "".join(f"<{name}>{value}</{name}>" for name, value in fields.items()).encode()
        return None if expiries.get(request.headers["x-amz-security-token"], 0) > time.time() else error(400, "ExpiredToken")

    def rotate(number: int) -> None:
        for path, text in ((proof, f"proof+{number}\n"),
                           (shared, f"[backup]\naws_access_key_id = id\naws_secret_access_key = s\naws_session_token = shared{number}\n")):
            path.with_suffix(".new").write_text(text)
            path.with_suffix(".new").replace(path)
        expiries.update({f"shared{number}": float("inf"), f"shared{number - 1}": 0})

    for source in ("container", "web identity", "shared file"):
        with Store() as store:
            store.rule = rule
            rotate(1)
            variables = {
                "container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{store.endpoint}/credentials",
                              "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(proof)},
                "web identity": {"AWS_WEB_IDENTITY_TOKEN_FILE": str(proof), "AWS_ROLE_ARN": "arn:role", "AWS_ENDPOINT_URL_STS": store.endpoint},
                "shared file": {"AWS_SHARED_CREDENTIALS_FILE": str(shared), "AWS_PROFILE": "backup"}}[source]
            with archiving(store, variables) as nodes:
                rotate(2)
                expired = time.time() + 5
                while time.time() < expired:
                    archive_a_row(nodes.master())
                require("cannot be used" not in nodes.master().log.read_text(), f"the credentials from the {source} were not renewed in time")


def changed_access(home: Path) -> None:
    """The bucket is in the profile's region, and takes a KMS key only with that kind of encryption."""
    encryptions: list[str | None] = []

    def rule(request: Request) -> Reply | None:
        if "/eu-west-1/s3/" not in request.headers["Authorization"]:
            return 400, b"<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>"
        encryption, key = (request.headers[f"x-amz-server-side-encryption{suffix}"] for suffix in ("", "-aws-kms-key-id"))
        encryptions.extend([encryption] * (request.method == "PUT"))
        return error(400, "InvalidArgument") if key and encryption != "aws:kms" else None

    (home / "profile").write_text("[default]\nregion = eu-west-1\n")
    with Store() as store, cluster({}) as nodes:
        store.rule = rule
        node = nodes.add(BINARY)
        os.environ.update(KEYS, AWS_ENDPOINT_URL=store.endpoint)
        enable = ["backup", "enable", node.address, "--repository", f"s3://{BUCKET}/p", "--key-file", home / "key"]
        refusal = tool(nodes, *enable).stderr
        require("eu-west-1" in refusal, refusal)
        os.environ["AWS_CONFIG_FILE"] = str(home / "profile")
        for option, value, expected in (("--kms-key-id", "alias/backup", "aws:kms"), ("--server-side-encryption", "AES256", "AES256"),
                                        ("--server-side-encryption", "none", None)):
            succeed(nodes, *enable, option, value)
            succeed(nodes, "backup", "create", node.address)
            require(encryptions[-1] == expected, f"after {option} {value}, an object has the encryption {encryptions[-1]}")


def continued_restore(home: Path) -> None:
    with Store() as store, archiving(store, KEYS) as nodes:
        node, fetched = nodes.master(), list[str]()
        add_megabytes(node, 40)
        succeed(nodes, "backup", "create", node.address)
        archive_a_row(node)
        node.stop()
        store.rule = lambda request: error(403, "AccessDenied") if "/log/" in request.key else None
        failure = tool(nodes, "restore", "--data", home / "restored").stderr
        require("The same command continues" in failure, failure)
        refusal = tool(nodes, "--role", "master", "--data", home / "restored", "--no-console").stderr
        require("unfinished restore" in refusal, refusal)
        store.rule = lambda request: fetched.append(request.key)
        succeed(nodes, "restore", "--data", home / "restored")
        require(not [key for key in fetched if "/base/" in key and key.endswith(".zst")], "the base backup was downloaded again")
        require(sorted(path.name for path in (home / "restored").iterdir()) == ["mariadb", "restored"], "the restore has left files")


def outage(home: Path) -> None:
    """The store fails for 70 s in the middle of a base backup, and again in the middle of a restore."""
    with Store() as store, archiving(store, KEYS, nodes=2) as nodes:
        node = nodes.master()
        add_megabytes(node, 120)
        for command in (["backup", "create", node.address], ["restore", "--data", str(home / "restored")]):
            began: list[float] = []

            def rule(request: Request, began: list[float] = began) -> Reply | None:
                if request.key.endswith("/00000001.zst") and not began:
                    began.append(time.time())
                return error(503, "SlowDown") if began and time.time() < began[0] + 70 else None

            store.rule = rule
            succeed(nodes, *command)
            require(began and time.time() > began[0] + 70, "the command did not meet the outage")
        require("a base backup has failed" not in node.log.read_text(), "the base backup was begun again")
        nodes.wait_until_well()


def idle(_: Path) -> None:
    """The window begins once the marks have reached their longest interval. BackupMachineTests counts the hourly reviews."""
    with Store() as store, archiving(store, KEYS, nodes=3) as nodes:
        time.sleep(75)
        before, seconds = store.counts["requests"], 300
        time.sleep(seconds)
        daily = (store.counts["requests"] - before) * DAY_SECONDS // seconds
        before = store.counts["requests"]
        archive_a_row(nodes.master())
        wait("the master reviews its history", lambda: store.counts["requests"] > before + 8)
        time.sleep(1)
        print(f"an idle cluster of three makes {daily} requests a day; a write and a review take {store.counts['requests'] - before}")
        require(daily <= 4000, "that leaves too few for the hourly reviews")
        nodes.wait_until_well()


def cut_into_seconds(level: Path) -> int:
    """Replaces the segments with one for each transaction, as Docs/Internals/Formats.md describes them."""
    count = 0
    for segment in sorted(level.iterdir()):
        words = segment.name.split(".")
        require(words[4] == "1", "a segment has several parts")
        binlog = subprocess.run(["zstd", "-dc", segment], capture_output=True, check=True).stdout
        offset, starts = 4, list[int]()
        while offset < len(binlog):
            starts += [offset] * (binlog[offset + 4] == GTID_EVENT)
            offset += struct.unpack_from("<I", binlog, offset + 9)[0]
        segment.unlink()
        for start, end in zip(starts, [*starts[1:], len(binlog)], strict=True):
            body, (server, sequence) = binlog[:starts[0]] + binlog[start:end], struct.unpack_from("<I10xQ", binlog, start + 5)
            # This is a zstd frame with one raw block.
            frame = struct.pack("<IBI", 0xFD2FB528, 0xA0, len(body)) + (len(body) << 3 | 1).to_bytes(3, "little") + body
            name = [f"{sequence:020}", f"0-{server}-{sequence}", f"{sequence:020}", words[3], "1", str(len(body)), *words[6:]]
            (level / ".".join(name)).write_bytes(frame)
            count += 1
    return count


def day(home: Path) -> None:
    """A node compacts a day of one-second segments. They are then restored from a directory and from a store with 50 ms of latency."""
    directory = home / "repository"
    with Store() as store, archiving(None, KEYS, repository=str(directory), verifySchedule="7d") as nodes:
        node = nodes.master()
        script = "INSERT INTO d.t VALUES (NULL, RANDOM_BYTES(200));\n" * DAY_SECONDS
        subprocess.run(["mariadb", "--no-defaults", "--skip-ssl", "-h127.0.0.1", f"-P{node.mysql_port}"], input=script, text=True, check=True)
        node.stop()
        level = next(directory.glob("*/*/log/level-0"))
        for merged in level.parent.glob("level-[12]/*"):
            merged.rename(level / merged.name)
        count = cut_into_seconds(level)

        def objects() -> dict[str, bytes]:
            return {f"p/{path.relative_to(directory)}": path.read_bytes() for path in directory.rglob("*") if path.is_file()}

        sources = objects()
        node.start().wait_until_serving()
        wait("the day is compacted", lambda: all(len(os.listdir(path)) < 64 for path in level.parent.glob("level-[01]")), 900, 2)
        node.stop()

        def timed(*source: object) -> float:
            shutil.rmtree(home / "restored", ignore_errors=True)
            start = time.monotonic()
            succeed(nodes, "restore", "--data", home / "restored", *source)
            return time.monotonic() - start

        store.latency_seconds = 0.05
        for name, contents in (("a bucket", objects()), ("a bucket that deletes nothing", sources | objects())):
            store.load(contents)
            store.counts.clear()
            pairs = [(timed(), timed("--repository", f"s3://{BUCKET}/p", "--endpoint", store.endpoint)) for _ in range(5)]
            local, remote = sorted(pairs, key=lambda pair: pair[1] / pair[0])[2]
            requests = store.counts["requests"] // len(pairs)
            print(f"{count} segments in {name}: {requests} requests and {remote:.1f} s, and {local:.1f} s from a directory ({remote / local:.2f})")
            require(requests <= 1000, "that is more than 1,000 requests")
            require(remote <= 1.3 * local, "that is more than 1.3 times as long")


PARTS: dict[str, list[Callable[[Path], None]]] = {
    "": [private_store, expiring_credentials, continued_restore], "access": [changed_access], "outage": [outage], "idle": [idle], "day": [day]}
with exit_on_failure("stores"), tempfile.TemporaryDirectory(prefix="ddbstores-") as scratch:
    for check in PARTS["".join(sys.argv[1:])]:
        check(Path(scratch))
