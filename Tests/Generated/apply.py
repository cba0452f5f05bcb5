"""The oracle `apply`: each slave must hold what the master holds, also when it merges a backlog. A stock replica is the control."""

import contextlib
import re
import signal
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import Node

from .bundles import Bundler
from .client import CONNECTION_LOST, Client
from .contents import contents_at, differences
from .control import StockReplica
from .reduction import Turn, crashes_plain_server, is_sequence_default_crash, reduce
from .schema import Profile, SchemaGenerator
from .testbed import (
    NOT_REPEATABLE,
    PATIENCE_SECONDS,
    SYNTAX_ERROR,
    ServerCrashError,
    Testbed,
    connect,
    crash_report,
    create,
    database_socket,
    testbed,
    write_mark,
)
from .workload import Channel, WorkloadGenerator

ROUNDS, BLOCKS, SESSIONS = 7, 250, 3
BUNDLED_SHARE = 0.1
HISTORY_LINES_MAX = 25
FIXED_SEEDS = [7, 2]


@contextlib.contextmanager
def suspended(node: Node) -> Iterator[None]:
    """The node receives what is written within the block as one backlog."""
    assert node.process is not None
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


def commits(socket: Path) -> int:
    """The server counts a commit for each transaction that its replica thread applies."""
    with Client(socket) as client:
        return int(client.value("SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'COM_COMMIT'"))


def logged_commits(socket: Path) -> int:
    """The number of transactions in the master's binlog that a replica counts as a commit."""
    with Client(socket) as client:
        return sum(kind == "Xid" or text == "COMMIT" for file, *_ in client.rows("SHOW BINARY LOGS")
                   for _, _, kind, _, _, text in client.rows(f"SHOW BINLOG EVENTS IN '{file}'"))


def merging(counts: Counter[str]) -> str:
    return f"{counts['logged']} transactions were applied in {counts['applied']} commits"


class Round:
    """One schema and one workload, in a database of their own."""

    def __init__(self, bed: Testbed, control: StockReplica, seed: int, number: int) -> None:
        self.bed, self.control, self.database = bed, control, f"apply{number}"
        self.dice = Random(f"apply {seed} {number}")
        # The last round is plain, so that nothing in it prevents merging. The first has little besides cascades, for the same reason.
        self.profile = Profile(is_relational=number == 0, is_plain=number == ROUNDS - 1, prepares_sequence_defaults=seed not in FIXED_SEEDS)
        self.schema = SchemaGenerator(self.dice, self.profile).generate()
        self.bundler = Bundler(Random(f"bundles {seed} {number}"), 0 if self.profile.is_plain else BUNDLED_SHARE)
        self.master, self.delayed = bed.master(), bed.slaves()[number % 2]
        self.history: list[str] = []
        self.blocks: list[list[Turn]] = []
        self.suspects: list[str] = []
        self.counts: Counter[str] = Counter()

    def run(self) -> None:
        try:
            self.create_schema()
            self.bed.catch_up()
            before = self.commit_counts()
            with suspended(self.delayed):
                self.run_workload()
            self.bed.catch_up()
            self.counts.update(self.commit_counts() - before)
            self.bed.require_no_rebuild()
            self.compare()
            if self.profile.is_plain:
                require(0 < 2 * self.counts["applied"] < self.counts["logged"], f"the slave did not merge its backlog: {merging(self.counts)}")
        except (CheckError, OSError) as error:
            report, home = crash_report(self.master.data / "mariadb.log"), self.bed.cluster.home
            if report and (is_sequence_default_crash(home, report) or crashes_plain_server(home, self.schema.statements, self.blocks)):
                raise ServerCrashError(f"{self.history[-1][:150]}: {report[:80]}") from error
            raise CheckError(f"{self.database}: {error}\n{self.explain()}") from error

    def commit_counts(self) -> Counter[str]:
        return Counter(logged=logged_commits(database_socket(self.master)), applied=commits(database_socket(self.delayed)))

    def create_schema(self) -> None:
        with connect(self.master) as client:
            replies = create(client, self.database, self.schema.statements)
        failed = {sql for sql, reply in zip(self.schema.statements, replies, strict=True) if reply.error}
        self.counts["refused"] += sum(reply.error == NOT_REPEATABLE for reply in replies)
        self.schema.tables = [table for table in self.schema.tables if table.definition not in failed]
        self.schema.statements = [sql for sql in self.schema.statements if sql not in failed]

    def run_workload(self) -> None:
        """The sessions take turns block by block, so that a seed always gives the same binlog."""
        generator = WorkloadGenerator(self.dice, self.schema, self.profile)
        with contextlib.ExitStack() as stack:
            other, *clients = [stack.enter_context(connect(self.master, self.database)) for _ in range(1 + SESSIONS)]
            for _ in range(BLOCKS if self.schema.tables else 0):
                number = self.dice.randrange(SESSIONS)
                self.blocks.append([])
                for step in self.bundler.bundle(generator.block()):
                    reply = step.run(other if step.channel is Channel.OTHER else clients[number], self.database)
                    self.history.append(f"session {number}: {step}" + (f"  -- error {reply.error}" if reply.error else ""))
                    self.counts["failed" if reply.error else "succeeded"] += 1
                    self.counts["refused"] += reply.error == NOT_REPEATABLE
                    if reply.error != NOT_REPEATABLE:
                        self.blocks[-1].append((number, step))
                    if reply.error in (SYNTAX_ERROR, CONNECTION_LOST, 1927):
                        self.bed.require_no_crash()
                        raise CheckError(f"{step}: {reply}")

    def compare(self) -> None:
        verdict = self.control_verdict()
        expected = contents_at(database_socket(self.master), self.database)
        for slave in self.bed.slaves():
            def compare_slave(slave: Node = slave) -> dict[str, str]:
                return differences(expected, contents_at(database_socket(slave), self.database))

            # A slave may drop a temporary index some time after it has applied the transaction.
            wait("the temporary index is dropped", lambda: "ddbnode_apply" not in str(compare_slave()), PATIENCE_SECONDS, 1)
            found = compare_slave()
            if "numbers" in found and self.lags_like_control(slave):
                del found["numbers"]
            self.suspects = list(found)
            role = "which had the backlog" if slave is self.delayed else "which had no backlog"
            require(not found, f"node {slave.number}, {role}, differs from the master: " + "; ".join(found.values()))
        if verdict:
            self.counts["control"] += 1
            print(f"  note on {self.database}: the stock replica differs from the master: {verdict[:160]}", flush=True)
            self.control.recover()

    def drawing_columns(self) -> list[tuple[str, str]]:
        """The tables and columns whose default draws from the sequence `numbers`."""
        return [(table.name, column) for table in self.schema.tables for column in re.findall(r"(\w+) BIGINT[A-Z ]* NEXTVAL", table.definition)]

    def lags_like_control(self, slave: Node) -> bool:
        """MariaDB does not log a value that a default draws for a table with triggers or children. check_sequence() tests the consequence."""
        if not self.drawing_columns():
            return False
        if self.control.stop_reason():
            return True
        return "numbers" not in differences(*(contents_at(socket, self.database) for socket in (self.control.socket, database_socket(slave))))

    def check_sequence(self, master: Node) -> None:
        """A new master must not hand out a value that a column has drawn and still holds."""
        with connect(master, self.database) as client:
            for table, column in self.drawing_columns():
                drawn, stored = client.value("SELECT NEXTVAL(numbers)"), client.value(f"SELECT MAX({column}) FROM {table}")
                require(int(drawn) > int(stored or 0), f"{self.database}: after a switchover, the sequence gave {drawn}, but {table} holds {stored}")

    def control_verdict(self) -> str:
        """How the stock replica differs from the master."""
        with connect(self.master) as client:
            return "; ".join(self.control.differences(self.database, write_mark(client)).values())

    def explain(self) -> str:
        try:
            verdict = self.control_verdict()
        except (CheckError, OSError) as error:
            return f"The stock replica could not be compared: {error}\n{self.describe_history()}"
        if not verdict:
            return f"The stock replica applied the same transactions correctly.\n{self.describe_history()}"
        reduced = reduce(self.bed.cluster.home, self.schema.statements, self.blocks)
        return f"The stock replica is wrong too: {verdict[:300]}\n{reduced or self.describe_history()}"

    def describe_history(self) -> str:
        """The schema, and the last statements on the tables that differ."""
        pattern = re.compile("|".join(rf"\b{name}(_view)?\b" for name in self.suspects))
        lines = [line for line in self.history if pattern.search(line) or "time_zone" in line]
        return "\n".join(["The schema:", *(f"  {sql};" for sql in self.schema.statements),
                          f"The last of {len(lines)} statements:", *(f"  {line}" for line in lines[-HISTORY_LINES_MAX:])])


def run(binary: str, seed: int) -> str:
    counts: Counter[str] = Counter()
    with testbed(binary) as bed:
        master = bed.master()
        with StockReplica(bed.cluster.home, master.mysql_port, "app", database_socket(master)) as control:
            rounds = [Round(bed, control, seed, number) for number in range(ROUNDS)]
            for current in rounds:
                current.run()
                counts += current.counts
        bed.wait_until_compared()
        bed.cluster.wait_until_well()
        master.run(".switchover")
        for current in rounds:
            current.check_sequence(bed.master())
    return (f"{counts['succeeded']} statements succeeded and {counts['failed']} failed; the node refused {counts['refused']} as nondeterministic; "
            f"{merging(counts)}; the stock replica agreed in {ROUNDS - counts['control']} of {ROUNDS} rounds")
