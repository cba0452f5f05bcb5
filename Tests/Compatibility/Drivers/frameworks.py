"""Applications that migrate their schema through a slave's master port, and write without retries through a switchover and a failover.

A writer runs until its standard input ends. It prints "ok <label> <row ID>" for each acknowledged write, "error <message>" for each failed one, and
"check <name>: <result>" for anything else that must equal the result on a plain server. Labels have no unique index, so a duplicate is visible.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import Node
from ScriptHarness.processes import Child, kill_group, spawn, start_ticks

HERE = Path(__file__).parent / "frameworks"
JARS = [f"/usr/share/java/{name}.jar" for name in ("mariadb-java-client", "HikariCP", "slf4j-api", "slf4j-nop")]
ENTRIES = "SELECT label, id FROM entries"
# Each transaction inserts an entry and increments its account's total.
WRONG_TOTALS = "SELECT id FROM accounts WHERE total <> (SELECT COUNT(*) FROM entries WHERE account_id = accounts.id)"
REVISIONS = """SELECT comment_text, rev_id FROM revision JOIN revision_comment_temp ON revcomment_rev = rev_id
    JOIN comment ON comment_id = revcomment_comment_id WHERE comment_text LIKE 'edit-%'"""
WRONG_PAGES = "SELECT page_id FROM page WHERE NOT page_latest <=> (SELECT MAX(rev_id) FROM revision WHERE rev_page = page_id)"

Outcomes = dict[str, str]
Client = Callable[[int, str], subprocess.CompletedProcess[str]]


class Servers(Protocol):
    """The part of servers.Servers that this suite uses. Nodes are identified by their ordinary MySQL port."""

    plain: int
    master: int
    direct: int
    nodes: dict[int, Node]

    def leader(self) -> int | None: ...
    def restart(self, port: int) -> None: ...
    def clear(self) -> None: ...


@dataclass
class Frameworks:
    """Runs the applications at `port`, which is the plain server's or the master port of the node `servers.direct`."""

    home: Path
    packages: Path
    servers: Servers
    client: Client
    port: int
    web_port: int
    user: str
    password: str

    @property
    def is_cluster(self) -> bool:
        return self.port != self.servers.plain

    def outcomes(self, only: Sequence[str]) -> Outcomes:
        self.home.mkdir()
        outcomes: Outcomes = {}
        applications = {"MediaWiki": self.mediawiki, "ActiveRecord": self.active_record, "Alembic": self.alembic, "HikariCP": self.hikari}
        for name, application in applications.items():
            if only and not any(re.search(pattern, name, re.I) for pattern in only):
                continue
            self.servers.clear()
            try:
                for test, outcome in application(name):
                    outcomes[f"{name}, {test}"] = outcome
            except (CheckError, subprocess.TimeoutExpired) as error:
                require(self.is_cluster, f"{name} does not run on a plain server: {error}")
                print(f"  {name}: {error}", file=sys.stderr)
                outcomes[name] = "failed"
        return outcomes

    def mediawiki(self, name: str) -> Iterator[tuple[str, str]]:
        root, settings, log = self.packages / "usr/share/mediawiki", self.home / "LocalSettings.php", self.home / "mediawiki-errors.log"
        address = f"http://127.0.0.1:{self.web_port}"
        # The installer creates the database and an account for the wiki.
        self.run(
            "php", root / "maintenance/install.php", f"--dbserver=127.0.0.1:{self.port}", "--dbname=wiki", f"--installdbuser={self.user}",
            f"--installdbpass={self.password}", "--dbuser=wiki", f"--dbpass={self.password}", f"--confpath={self.home}", f"--server={address}",
            "--scriptpath=", "--skins=Vector", f"--pass={self.password}", "Wiki", "Admin")
        with settings.open("a") as file:
            file.write(f"$wgRateLimits = [];\n$wgCacheDirectory = '{self.home}/cache';\n$wgDebugLogGroups['exception'] = '{log}';\n")
        update: list[object] = ["php", root / "maintenance/update.php", "--quick", f"--conf={settings}"]
        self.run(*update)
        yield "schema", self.schema("wiki")
        log.write_text("")
        command = ["php", "-d", "opcache.enable_cli=1", "-S", f"127.0.0.1:{self.web_port}", "-t", root]
        with self.running(self.home / "php.log", command, MW_CONFIG_FILE=str(settings)):
            wait("PHP's web server listens", lambda: "started" in (self.home / "php.log").read_text())
            yield from self.write(name, [sys.executable, HERE / "wiki_editor.py", address], "wiki", REVISIONS, WRONG_PAGES, writes_per_phase=8)
        # Deferred updates hold named locks, which do not survive a failover. They run after the edit has been committed.
        exceptions = re.findall(r"(?m)^\d{4}-.*", log.read_text(errors="replace"))
        if exceptions:
            print(f"  {name}: {len(exceptions)} exceptions in its log, first: {exceptions[0][:400]}", file=sys.stderr)
        self.run(*update)
        yield "schema after the second update", self.schema("wiki")

    def active_record(self, name: str) -> Iterator[tuple[str, str]]:
        application: list[object] = ["ruby", HERE / "rails/application.rb"]
        yield "migrations", self.run(*application, "migrate") + self.schema("test")
        yield from self.write(name, [*application, "write"])
        yield "rollback", self.run(*application, "rollback") + self.schema("test")

    def alembic(self, name: str) -> Iterator[tuple[str, str]]:
        alembic: list[object] = [sys.executable, "-m", "alembic", "--config", HERE / "alembic_app/alembic.ini"]
        yield "upgrade", self.run(*alembic, "upgrade", "head") + self.run(*alembic, "current") + self.schema("test")
        yield from self.write(name, [sys.executable, HERE / "alembic_app/ledger.py"])
        yield "downgrade", self.run(*alembic, "downgrade", "-1") + self.schema("test")
        yield "downgrade to base", self.run(*alembic, "downgrade", "base") + self.schema("test")

    def hikari(self, name: str) -> Iterator[tuple[str, str]]:
        classes = ":".join([*JARS, str(self.home)])
        self.run("javac", "-d", self.home, "-cp", classes, HERE / "Ledger.java")
        application: list[object] = ["java", "-cp", classes, "Ledger"]
        yield "schema", self.run(*application, "install") + self.schema("test")
        yield from self.write(name, [*application, "write"])

    def write(self, name: str, command: Sequence[object], database: str = "test", stored: str = ENTRIES, violations: str = WRONG_TOTALS,
              writes_per_phase: int = 60) -> Iterator[tuple[str, str]]:
        """Runs a writer through both faults. The query `stored` returns labels and row IDs, and `violations` must return nothing."""
        log = self.home / f"{name}.log"

        def reported(kind: str) -> list[str]:
            return re.findall(rf"(?m)^{kind} (.*)\n", log.read_text(errors="replace"))

        def wait_for_writes(phase: str) -> None:
            target = len(reported("ok")) + writes_per_phase
            with contextlib.suppress(CheckError):
                wait("writes", lambda: writer.poll() is not None or len(reported("ok")) >= target, 30, 0.05)
            require(len(reported("ok")) >= target, f"the writes stopped {phase}: {log.read_text(errors='replace')[-800:]}")

        with self.running(log, command) as writer:
            wait_for_writes("before the switchover")
            if self.is_cluster:
                victim = self.switch_over()
                wait_for_writes("after the switchover")
                with self.killed(victim):
                    wait_for_writes("after the failover")
                    writer.communicate(timeout=60)
            else:
                writer.communicate(timeout=60)
        require(writer.returncode == 0, f"the writer failed: {log.read_text(errors='replace')[-800:]}")

        acknowledged, errors, problems = Counter(reported("ok")), reported("error"), []
        prefix, position = f"USE {database}; ", self.query(self.port, "SELECT @@gtid_binlog_pos").strip()
        for port in self.servers.nodes if self.is_cluster else [self.port]:
            if self.is_cluster:
                self.query(port, f".wait {position} 30000")
            rows = Counter(self.query(port, prefix + stored).replace("\t", " ").splitlines())
            found = {
                "lost": list(acknowledged - rows),
                "duplicated": [label for label, count in Counter(row.split()[0] for row in rows.elements()).items() if count > 1],
                # A write that failed may have committed.
                "never acknowledged": [] if errors else list(rows - acknowledged),
                "inconsistent": self.query(port, prefix + violations).split(),
            }
            problems += [f"{len(items)} {kind} at port {port}: {items[:3]}" for kind, items in found.items() if items]
        summary = "; ".join(problems) or "each acknowledged write exists once"
        require(self.is_cluster or not (errors or problems), f"{errors[:3]} {problems}")
        if self.is_cluster:
            print(f"  {name}: {acknowledged.total()} writes, {len(errors)} errors; {summary}", file=sys.stderr)
        yield "writes", summary
        yield "errors", f"{len(errors)} {errors[:3]}"
        for check in reported("check"):
            test, _, result = check.partition(": ")
            yield test, result

    def switch_over(self) -> int:
        """Promotes the slave that the application does not use, and returns its port."""
        port = next(port for port in self.servers.nodes if port not in (self.servers.master, self.servers.direct))
        for attempts_left in reversed(range(5)):
            try:
                self.query(self.servers.master, f".switchover {self.servers.nodes[port].number}")
                break
            except CheckError as error:
                # On a busy machine, a transaction that cannot be replayed may stay open for longer than the switchover waits.
                if attempts_left == 0 or "stayed open" not in str(error):
                    raise
        wait("the switchover ends", lambda: self.servers.leader() == port, 30)
        return port

    @contextlib.contextmanager
    def killed(self, port: int) -> Iterator[None]:
        """Kills a node, and restarts it after the block. The kernel sends SIGKILL to the database when its node dies."""
        node = self.servers.nodes[port]
        database = int(next(node.data.glob("mariadb/*.pid")).read_text())
        node.stop(signal.SIGKILL)
        try:
            wait("the killed node's database exits", lambda: start_ticks(database) is None, 10)
            yield
        finally:
            self.servers.restart(port)

    def environment(self) -> dict[str, str]:
        return {**os.environ, "DDB_PORT": str(self.port), "DDB_USER": self.user, "DDB_PASSWORD": self.password, "PYTHONDONTWRITEBYTECODE": "1"}

    @contextlib.contextmanager
    def running(self, log: Path, command: Sequence[object], **variables: str) -> Iterator[Child]:
        child = spawn(log, command, stdin=subprocess.PIPE, env=self.environment() | variables)
        try:
            yield child
        finally:
            kill_group(child)

    def run(self, *command: object) -> str:
        words = [str(word) for word in command]
        result = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=120, env=self.environment(), check=False)
        require(result.returncode == 0, f"{' '.join(words[:3])} failed: {result.stdout[-1500:]}{result.stderr[-1500:]}")
        return result.stdout

    def query(self, port: int, sql: str) -> str:
        result = self.client(port, sql)
        require(result.returncode == 0, f"{sql[:80]}: {result.stderr.strip()}")
        return result.stdout

    def schema(self, database: str) -> str:
        tables = self.query(self.port, f"SHOW TABLES FROM {database}").split()
        definitions = self.query(self.port, "; ".join(f"SHOW CREATE TABLE {database}.`{table}`" for table in tables))
        return re.sub(r" AUTO_INCREMENT=\d+", "", definitions)
