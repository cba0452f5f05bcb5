"""One scenario for each admin command. A scenario returns the kind of reply, which must not depend on how the master became master."""

import itertools
import re
import signal
import socket
import subprocess
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Callable

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import PORTS, Node
from ScriptHarness.network import LOOPBACK, free_port

from .testbed import PATIENCE_SECONDS, Testbed, connect, write_mark

# These subcommands do not act on a running cluster. Each has the tier that tests it.
OFFLINE = {"ddbnode demo": "long", "ddbnode init": "long", "ddbnode join": "long", "ddbnode adopt": "migration", "ddbnode export": "migration",
           "ddbnode restore": "backup"}


class Operator:
    """Sends commands to a cluster. Subcommands go to a slave, which passes them on."""

    def __init__(self, bed: Testbed) -> None:
        self.bed = bed
        self.master, self.slave, self.other = bed.master(), *bed.slaves()
        self.serial = itertools.count(1)
        self.requested_rebuilds: Counter[int] = Counter()

    def find_roles(self) -> None:
        self.master, self.slave, self.other = self.bed.master(), *self.bed.slaves()

    def dot(self, node: Node, request: str) -> str:
        """Returns OK, ROWS or the error's code."""
        with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as connection, connection.makefile(errors="replace") as replies:
            connection.sendall(request.encode() + b"\n")
            first = line = replies.readline()
            while first.startswith("ROWS") and line and not line.startswith("\\. "):
                line = replies.readline()
        error = re.match(r"(?:\\\. )?(ERR \S+)", line)
        return error[1] if error else re.split(r"\W", first.lstrip('{"'))[0]

    def both(self, request: str) -> str:
        return f"{self.dot(self.master, request)} on the master, {self.dot(self.slave, request)} on a slave"

    def program(self, *words: object) -> subprocess.CompletedProcess[str]:
        command = [self.bed.binary, *map(str, words)]
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)

    def command(self, name: str, *words: object, codes: tuple[int, ...] = (0,)) -> str:
        result = self.program(*name.split(), self.slave.address, *words)
        require(result.returncode in codes, f"it exited with {result.returncode}: {(result.stdout + result.stderr)[-600:]}")
        return f"exit {result.returncode}"

    def post(self, node: Node, path: str) -> str:
        request = urllib.request.Request(f"http://{node.host}:{node.port + 200}{path}", b"")
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_SECONDS) as response:
                return f"HTTP {response.status}"
        except urllib.error.HTTPError as error:
            return f"HTTP {error.code}"

    def mark(self) -> str:
        """Writes, and returns the write's GTID."""
        with connect(self.master) as client:
            write_mark(client)
            return client.value("SELECT @@last_gtid")

    def transaction_id(self) -> str:
        name = f"admin-{next(self.serial)}"
        self.slave.run(f".id {name}", f"INSERT INTO marks.marks VALUES ({next(self.serial)})")
        return self.both(f".outcome {name}")

    def kill_session(self) -> str:
        with connect(self.other) as victim:
            kind = self.dot(self.master, f".kill {victim.value('SELECT CONNECTION_ID()')}")
            wait("the killed session ends", lambda: victim.ping().error)
        return kind

    def paused(self, pause: Callable[[], str], resume: Callable[[], str]) -> str:
        return f"{pause()}, then {resume()}"

    def reload(self, send: Callable[[], str]) -> str:
        self.master.settings["log"] = {"slowMs": 5000 + next(self.serial)}
        self.master.configure()
        return send()

    def configure(self) -> str:
        value = str(86_000_000 + next(self.serial))
        kind = self.command("config set", "limits.idleMs", value)
        for node in (self.master, self.slave, self.other):
            require(["limits.idleMs", value] in [list(row[:2]) for row in node.run(".config get")], f"node {node.number} lacks the value")
        return f"{kind}, {self.command('config diff', codes=(0, 1))}"

    def alarms(self) -> str:
        """Nothing listens at the webhook's address."""
        kind = self.command("alarms enable", "--force", "--webhook", f"http://{LOOPBACK.address}:{free_port(PORTS)}/")
        require("Alarms go to" in self.program("alarms", "status", self.other.address).stdout, "the webhook is not stored")
        return f"{kind}, {self.command('alarms test', codes=(1,))}, {self.command('alarms disable')}"

    def vote(self) -> str:
        def change(word: str) -> str:
            kind = self.command("vote", self.other.number, word, "--yes")
            members = self.master.status()["members"]
            require(bool(re.search(rf"\b{self.other.number}=voter", members)) == (word == "on"), f"after {word}, the members are {members}")
            return kind

        return f"{change('off')}, then {change('on')}"

    def token(self) -> str:
        return f"{self.both('.token create 60')}; {self.both('.token list')}; {self.both('.token revoke 0')}"

    def restore_table(self) -> str:
        gtid = self.mark()
        self.mark()
        wait("the write is archived", lambda: sequence_number(self.master.status()["backup.archived"]) > sequence_number(gtid), PATIENCE_SECONDS)
        return self.command("restore-table", "marks.marks", "--to-gtid", gtid, "--as", f"marks.restored{next(self.serial)}")

    def backup(self) -> str:
        repository = self.master.settings["backup"]["repository"]
        return f"{self.command('backup create')}, exit {self.program('backup', 'list', '--repository', repository).returncode}"

    def remove(self, send: Callable[[int], str]) -> str:
        """Adds a fourth node, stops it and removes it."""
        settings = self.bed.cluster.settings
        extra = Node(self.bed.cluster.home, 10 + next(self.serial), self.bed.binary, self.master, settings).start()
        try:
            wait("the node joins", lambda: re.search(rf"\b{extra.number}=", self.master.status()["members"]), PATIENCE_SECONDS)
        finally:
            extra.stop(signal.SIGTERM)
        return wait("the node is removed", lambda: "" if "NOT-READY" in (kind := send(extra.number)) else kind, PATIENCE_SECONDS, 0.5)

    def rebuild(self, send: Callable[[], str]) -> str:
        before = self.bed.rebuilds()[self.slave.number]
        kind = send()
        self.requested_rebuilds[self.slave.number] += 1
        wait("the slave is rebuilt", lambda: self.bed.rebuilds()[self.slave.number] > before and self.slave.run("SELECT 1"), PATIENCE_SECONDS)
        return kind

    def restart(self, send: Callable[[], str]) -> str:
        with connect(self.slave) as session:
            kind = send()
            wait("the node stops", lambda: session.ping().error, PATIENCE_SECONDS)
        self.slave.wait_until_serving()
        return kind

    def shutdown(self) -> str:
        kind = self.dot(self.slave, ".shutdown")
        wait("the node exits", lambda: not self.slave.is_running, PATIENCE_SECONDS)
        self.bed.revive(self.slave)
        return kind

    def switch(self, send: Callable[[], str]) -> str:
        kind = send()
        require(self.bed.master() is not self.master, f"the master is the same after {kind}")
        return kind


def sequence_number(gtid: str) -> int:
    return int(gtid.rpartition("-")[2] or 0)


def on_both(request: str) -> Callable[[Operator], str]:
    return lambda o: o.both(request)


def subcommand(name: str, *words: object, codes: tuple[int, ...] = (0,)) -> Callable[[Operator], str]:
    return lambda o: o.command(name, *words, codes=codes)


PLAIN_COMMANDS = [
    ".ping", ".role", ".status", ".nodes", ".format tsv", ".sql 8\nSELECT 1", ".reset", ".auth app secret", ".consistency linearizable",
    ".max-staleness 5000", ".outcome unused", ".digests", ".settings", ".sessions", ".events", ".cluster", ".history", ".inspect", ".import status",
    ".backup status", ".whoami", ".help", ".quit", ".verify marks", ".promote", ".acknowledge", ".config get",
    ".rotate certificate", '.control {"config":{"body":{"history":{}}}}']

# The scenarios run in this order. Those that restart or replace something come last, because they also discard stale state.
SCENARIOS: dict[str, Callable[[Operator], str]] = {
    **{request.split()[0]: on_both(request) for request in PLAIN_COMMANDS},
    ".wait": lambda o: o.both(f".wait {o.mark()} 60000"),
    ".id": Operator.transaction_id,
    ".kill": Operator.kill_session,
    ".on": lambda o: o.both(f".on {o.other.number} .inspect"),
    ".reach": lambda o: o.both(f".reach {o.other.address}"),
    ".token": Operator.token,
    ".pause": lambda o: o.paused(lambda: o.dot(o.master, ".pause"), lambda: o.dot(o.slave, ".resume")),
    ".resume": lambda o: o.both(".resume"),
    ".reload": lambda o: o.reload(lambda: o.dot(o.master, ".reload")),
    "POST /pause": lambda o: o.paused(lambda: o.post(o.slave, "/pause"), lambda: o.post(o.master, "/resume")),
    "POST /resume": lambda o: o.post(o.slave, "/resume"),
    "POST /reload": lambda o: o.reload(lambda: o.post(o.master, "/reload")),
    "ddbnode pause": lambda o: o.paused(lambda: o.command("pause", "--yes"), lambda: o.command("resume", "--yes")),
    "ddbnode resume": subcommand("resume", "--yes"),
    "ddbnode check-config": lambda o: f"exit {o.program('check-config', o.master.data.with_suffix('.json')).returncode}",
    "ddbnode console": subcommand("console", "--on-master", "-e", "DELETE FROM marks.marks WHERE mark < 1000"),
    "ddbnode status": subcommand("status"),
    "ddbnode doctor": subcommand("doctor", codes=(0, 1)),
    "ddbnode acknowledge": subcommand("acknowledge", "--yes"),
    "ddbnode history": subcommand("history"),
    "ddbnode top": lambda o: f"{o.command('top')}, {o.command('top', '--since', '1h')}",
    "ddbnode upgrade": subcommand("upgrade", "--no-backup", codes=(0, 1)),
    "ddbnode settings": subcommand("settings"),
    "ddbnode config": Operator.configure,
    "ddbnode rotate": subcommand("rotate certificates", "--yes"),
    "ddbnode alarms": Operator.alarms,
    "ddbnode vote": Operator.vote,
    ".vote": lambda o: o.both(f".vote {o.other.number} on"),
    "ddbnode verify": subcommand("verify"),
    "ddbnode token": lambda o: f"exit {o.program('token', 'create', o.master.data).returncode}, {o.command('token list')}",
    "ddbnode gateway": lambda o: o.command("gateway revoke", f"{next(o.serial):020}", "--force"),
    "ddbnode import": subcommand("import status", codes=(0, 1)),
    "ddbnode promote": subcommand("promote", "--yes", codes=(1,)),
    "ddbnode backup": Operator.backup,
    "ddbnode restore-table": Operator.restore_table,
    "ddbnode log": subcommand("log search", "--table", "marks.marks"),
    ".shutdown": Operator.shutdown,
}

# These operations are slow, and each has several interfaces. The seed selects one interface for each.
ALTERNATIVES: list[dict[str, Callable[[Operator], str]]] = [
    {".remove": lambda o: o.remove(lambda number: o.dot(o.master, f".remove {number}")),
     "ddbnode remove": lambda o: o.remove(lambda number: o.command("remove", number, "--yes"))},
    {".rebuild": lambda o: o.rebuild(lambda: o.dot(o.slave, ".rebuild")),
     "ddbnode rebuild": lambda o: o.rebuild(lambda: o.command("rebuild", "--yes"))},
    {".restart": lambda o: o.restart(lambda: o.dot(o.slave, ".restart")),
     "POST /restart": lambda o: o.restart(lambda: o.post(o.slave, "/restart")),
     "ddbnode restart": lambda o: o.restart(lambda: o.command("restart", "--yes"))},
    {".switchover": lambda o: o.switch(lambda: o.dot(o.master, ".switchover")),
     "ddbnode switchover": lambda o: o.switch(lambda: o.command("switchover", "--yes")),
     "POST /switchover": lambda o: o.switch(lambda: o.post(o.master, "/switchover"))},
]
