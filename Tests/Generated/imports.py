"""The oracle `import`: after a cutover, mariadb-dump and SHOW GRANTS of both sides agree, although the source got DDL throughout."""

import contextlib
import difflib
import re
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

from ScriptHarness.checks import CheckError, require

from .changes import ChangeGenerator
from .client import Client
from .contents import contents_at, differences
from .schema import Profile, SchemaGenerator
from .testbed import ServerCrashError, Testbed, connect, crash_report, create, create_marks, database_socket, plain_server, testbed
from .workload import Channel, WorkloadGenerator

PROFILE = Profile(is_comparable=True, prepares_sequence_defaults=False)
DATABASE = "shop"
FIRST_CHANGES, CHANGE_PAUSE_SECONDS, FOLLOW_SECONDS = 60, 0.02, 1.0
# At most one import in this many may end in an error.
IMPORTS_PER_ERROR = 20
GENERATED_ACCOUNTS = "SELECT User, Host, is_role FROM mysql.user WHERE User REGEXP '^[ur][0-9]$|^PUBLIC$'"
# The conversion to InnoDB drops these.
STORAGE_WORDS = re.compile(rb" (ROW_FORMAT|KEY_BLOCK_SIZE|TRANSACTIONAL|PAGE_CHECKSUM)=\w+")


class RefusalError(CheckError):
    """An import has ended in an error, which is a legal outcome if it is rare."""


def send(client: Client, sql: str, charset: str) -> bool:
    client.rows(f"SET NAMES {charset}")
    return not client.request(b"\3" + sql.encode("latin1" if charset == "latin1" else "utf8")).error


def dump(socket: Path, without: set[str]) -> list[bytes]:
    """Returns the lines of a dump. The order of rows and of keys does not count, and other engines count as InnoDB."""
    command = ["mariadb-dump", "--no-defaults", f"--socket={socket}", "-uroot", "--default-character-set=utf8mb4", "--skip-comments", "--routines",
               "--events", "--hex-blob", "--dump-history", "--skip-extended-insert", "--single-transaction", "--databases", DATABASE,
               *(f"--ignore-table={DATABASE}.{name}" for name in without)]
    result = subprocess.run(command, capture_output=True, timeout=120, check=False)
    require(result.returncode == 0, f"mariadb-dump failed: {result.stderr[-300:]!r}")

    def converted(match: re.Match[bytes]) -> bytes:
        table = match[0]
        if b"ENGINE=MEMORY" in table:
            table = table.replace(b" USING HASH", b"")
        if re.search(rb"ENGINE=(MyISAM|Aria|MEMORY)", table):
            table = re.sub(rb"(ENGINE ?= ?)(MyISAM|Aria|MEMORY)", rb"\1InnoDB", STORAGE_WORDS.sub(b"", table))
            # InnoDB has no counter without a column for it.
            table = table if re.search(rb" AUTO_INCREMENT\b(?!=)", table) else re.sub(rb" AUTO_INCREMENT=\d+", b"", table)
        return table

    lines: list[bytes] = []
    unordered: list[bytes] = []
    for line in re.sub(rb"(?ms)^CREATE (TABLE|SEQUENCE).*?;$", converted, result.stdout).split(b"\n"):
        if re.match(rb"INSERT INTO |  (\w+ )?KEY |  CONSTRAINT ", line):
            unordered.append(line.rstrip(b","))
        else:
            lines += [*sorted(unordered), line]
            unordered = []
    return lines


def grants(socket: Path) -> list[bytes]:
    lines = []
    with Client(socket) as client:
        for user, host, is_role in client.rows(GENERATED_ACCOUNTS):
            name = str(user) if is_role == "Y" else f"{user}@'{host}'"
            rows = client.rows(f"SHOW GRANTS FOR {name}") + (client.rows(f"SHOW CREATE USER {name}") if is_role == "N" else ())
            # The server lists the columns of a privilege in any order.
            lines += [re.sub(r"\((.*?)\)", lambda match: str(sorted(match[1].split(", "))), row[0] or "").encode() for row in rows]
    return sorted(line for line in lines if b"`ddbnode`." not in line)


def require_same(what: str, source: list[bytes], cluster: list[bytes]) -> None:
    lines = list(difflib.diff_bytes(difflib.unified_diff, source, cluster, n=1, lineterm=b""))[2:14]
    require(not lines, f"the cutover succeeded, but {what} differ:\n" + b"\n".join(line[:300] for line in lines).decode(errors="backslashreplace"))


def clear(client: Client) -> None:
    client.rows(f"DROP DATABASE IF EXISTS {DATABASE}")
    for user, host, is_role in client.rows(GENERATED_ACCOUNTS):
        if user == "PUBLIC":
            client.run(f"REVOKE SELECT ON {DATABASE}.t0 FROM PUBLIC")
        else:
            client.rows(f"DROP ROLE {user}" if is_role == "Y" else f"DROP USER {user}@'{host}'")


class Trial:
    """A source and a cluster, which serve one import after another."""

    def __init__(self, bed: Testbed, source: Path) -> None:
        self.bed, self.source = bed, source
        with connect(bed.master()) as client:
            client.rows("DROP DATABASE marks")
        with Client(source) as client:
            create_marks(client)
            client.rows("CREATE USER mover@'127.0.0.1'")
            client.rows("GRANT ALL ON *.* TO mover@'127.0.0.1'")
            self.url = f"mysql://mover@127.0.0.1:{client.value('SELECT @@port')}"

    def command(self, *arguments: str) -> str:
        words = [self.bed.binary, "import", arguments[0], self.bed.master().address, *arguments[1:]]
        result = subprocess.run(words, capture_output=True, text=True, timeout=300, check=False, stdin=subprocess.DEVNULL)
        if result.returncode:
            lines = [line for line in (result.stdout + result.stderr).splitlines() if not line.startswith(("warning:", "Note:", "  Fix:")) and line]
            raise RefusalError(f"{arguments[0]}: " + " | ".join(lines[-9:])[-1200:])
        return result.stdout

    def stream(self, workload: WorkloadGenerator, changes: ChangeGenerator, is_over: threading.Event) -> int:
        count = 0
        with Client(self.source, DATABASE) as writer, Client(self.source, DATABASE) as operator:
            while not is_over.wait(CHANGE_PAUSE_SECONDS):
                count += send(operator, *changes.change())
                block = workload.block()
                # An import does not follow XA transactions.
                if not any(step.sql.startswith("XA ") or step.channel is Channel.OTHER for step in block):
                    for step in block:
                        step.run(writer, "")
        return count

    def run(self, seed: int) -> str:
        dice = Random(f"import {seed}")
        schema, changes = SchemaGenerator(dice, PROFILE).generate(), ChangeGenerator(dice, DATABASE)
        with Client(self.source) as client:
            create(client, DATABASE, schema.statements)
            for _ in range(FIRST_CHANGES):
                send(client, *changes.change())
        is_over = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            stream = pool.submit(self.stream, WorkloadGenerator(dice, schema, PROFILE), changes, is_over)
            try:
                said = self.command("start", "--from", self.url)
                time.sleep(FOLLOW_SECONDS)
            finally:
                is_over.set()
        if dice.random() < 0.3:
            self.command("verify")
        self.command("cutover", "--yes")
        self.compare(said)
        return f"both sides agree after {stream.result()} changes of the schema and the accounts"

    def compare(self, said: str) -> None:
        """A view that refers to a missing object cannot be dumped, but may be missing only if the check has named it."""
        master = database_socket(self.bed.master())
        with Client(self.source, DATABASE) as old, Client(master, DATABASE) as new:
            views = [{str(row[0]) for row in client.rows("SHOW FULL TABLES WHERE Table_type = 'VIEW'")} for client in (old, new)]
            broken = {name for name in views[0] if old.run(f"SELECT * FROM {name} LIMIT 0").error}
        require(all(f"`{name}`" in said for name in views[0] - views[1]), f"the cluster lacks the views {views[0] - views[1]}")
        require_same("the dumps", dump(self.source, broken), dump(master, broken))
        require_same("the accounts", grants(self.source), grants(master))
        self.bed.catch_up()
        self.bed.require_no_rebuild()
        expected = contents_at(master, DATABASE, with_sequences=False)
        for node in self.bed.slaves():
            wrong = differences(expected, contents_at(database_socket(node), DATABASE, with_sequences=False))
            require(not wrong, f"node {node.number} differs from the master: " + "; ".join(wrong.values()))
            require_same("the nodes' accounts", grants(master), grants(database_socket(node)))

    def reset(self) -> None:
        if report := crash_report(self.source.with_suffix(".log")):
            raise ServerCrashError(report)
        phase = dict(self.bed.master().run(".import status"))["phase"]
        if phase not in ("none", "aborted", "finished"):
            self.command("finish" if phase == "cut-over" else "abort", "--yes")
        with Client(self.source) as client:
            client.rows("SET GLOBAL read_only = OFF")
            clear(client)
        with Client(database_socket(self.bed.master())) as client:
            clear(client)
            client.rows("DROP DATABASE IF EXISTS marks")
            client.rows("DROP USER IF EXISTS mover@'127.0.0.1'")


@contextlib.contextmanager
def trial(binary: str) -> Iterator[Trial]:
    with testbed(binary) as bed, plain_server(bed.cluster.home) as source:
        yield Trial(bed, source)


def run(binary: str, seed: int) -> str:
    with trial(binary) as one:
        return one.run(seed)


def run_many(binary: str, seeds: range) -> str:
    """Prints each error. A seed at which the source crashes does not count."""
    outcomes: Counter[str] = Counter()
    remaining = list(seeds)
    while remaining:
        with contextlib.suppress(ServerCrashError), trial(binary) as one:
            while remaining:
                seed, problem = remaining.pop(0), None
                try:
                    one.run(seed)
                except (CheckError, OSError) as error:
                    problem = error
                    print(f"seed {seed}: {error}", flush=True)
                outcomes["crashes of the source"] += 1
                one.reset()
                outcomes["crashes of the source"] -= 1
                outcomes["cutovers" if problem is None else "errors" if isinstance(problem, RefusalError) else "wrong results"] += 1
    summary = ", ".join(f"{outcomes[kind]} {kind}" for kind in ("cutovers", "errors", "wrong results", "crashes of the source"))
    require(not outcomes["wrong results"] and outcomes["errors"] * IMPORTS_PER_ERROR < len(seeds), summary)
    return summary
