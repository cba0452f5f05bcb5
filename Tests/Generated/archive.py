"""The oracle `archive`: each moment that status calls restorable restores to the master's dump, although the store fails at random."""

import contextlib
import getpass
import os
import shutil
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from random import Random

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import PORTS
from ScriptHarness.network import free_port
from ScriptHarness.processes import spawn, stop
from ScriptHarness.server import server_command
from ScriptHarness.store import BUCKET, Store

from .bundles import Bundler
from .client import Client
from .contents import Contents, contents_at, differences
from .schema import Profile, Schema, SchemaGenerator
from .testbed import PATIENCE_SECONDS, SMALL, Testbed, connect, create, database_socket, testbed
from .workload import Channel, WorkloadGenerator

# MyISAM and Aria tables do not survive the kills.
PROFILE = Profile(has_nontransactional=False, prepares_sequence_defaults=False, bulk_rows=200)
FAULT_SHARE = 0.02
KEEP_SECONDS = 45
# Compaction needs 32 segments with one environment, and the master writes one in 0.8 s.
WORK_SECONDS, FIRST_WORK_SECONDS = 4, 25
# The result of this DDL depends on the option old_mode, and on the system's time zone.
SENSITIVE = ["CREATE TABLE sensitive_ (id INT PRIMARY KEY, s VARCHAR(9) CHARSET utf8, at TIMESTAMP NULL)", "SET time_zone = SYSTEM",
             "INSERT INTO sensitive_ VALUES (1, 'x', '2026-07-01 12:00:00')", "ALTER TABLE sensitive_ MODIFY at DATETIME"]
ZONES = ["Asia/Kolkata", "America/New_York", "XYZ-3"]


@dataclass
class Checkpoint:
    history: str
    gtid: str
    second: int
    dumps: dict[str, Contents]

    @property
    def time(self) -> str:
        return datetime.fromtimestamp(self.second, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


@contextlib.contextmanager
def server_on(data: Path) -> Iterator[Path]:
    socket = data / "plain.sock"
    process = spawn(data / "plain.log", server_command(
        free_port(PORTS), datadir=data / "mariadb", socket=socket, tmpdir=data, user=getpass.getuser(), skip_grant_tables=1, **SMALL))
    try:
        wait("a plain server starts on the restored files", lambda: Client(socket)).close()
        yield socket
    finally:
        stop([process], signal.SIGKILL)


class Run:
    def __init__(self, bed: Testbed, store: Store, dice: Random) -> None:
        self.bed, self.store, self.dice = bed, store, dice
        self.databases: list[str] = []
        self.checkpoints: list[Checkpoint] = []
        self.counts: Counter[str] = Counter()

    def tool(self, *arguments: object) -> None:
        """The shell's time zone is never that of the cluster."""
        command = [self.bed.binary, *map(str, arguments)]
        environment = os.environ | {"TZ": "Pacific/Chatham", "DDBNODE_CONFIG": str(self.bed.nodes[0].data.with_suffix(".json"))}
        result = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False, env=environment)
        require(result.returncode == 0, f"{' '.join(command[1:])}: {result.stderr.strip()[-600:]}")

    def work(self, seconds: int) -> None:
        database = f"archive{len(self.databases)}"
        self.databases.append(database)
        schema = self.create_schema(database)
        generator, bundler, deadline = WorkloadGenerator(self.dice, schema, PROFILE), Bundler(self.dice, 0.1), time.monotonic() + seconds
        with connect(self.bed.master(), database) as client:
            while schema.tables and time.monotonic() < deadline:
                for step in bundler.bundle(generator.block()):
                    if step.channel is not Channel.OTHER:
                        self.counts["failed" if step.run(client, database).error else "succeeded"] += 1
                time.sleep(0.05)

    def create_schema(self, database: str) -> Schema:
        schema = SchemaGenerator(self.dice, PROFILE).generate()
        with connect(self.bed.master()) as client:
            create(client, database, schema.statements)
            names = {row[0] for row in client.rows("SHOW TABLES")}
            for sql in SENSITIVE:
                client.rows(sql)
        schema.tables = [table for table in schema.tables if table.name in names]
        return schema

    def take_checkpoint(self) -> None:
        """Dumps the idle master, and waits until its status calls that moment restorable."""
        master = self.bed.master()
        self.bed.catch_up()
        dumps = {name: contents_at(database_socket(master), name, with_sequences=False) for name in self.databases}
        point = Checkpoint("", master.status()["applied"], int(time.time()) + 1, dumps)

        def covering_history() -> str:
            status = master.status()
            is_covered = status["backup.first_restorable"] != "-" and status["backup.last_restorable"] >= point.time
            require(not is_covered or status["backup.first_restorable"] <= point.time, f"the archive has begun again: {status['health']}")
            return status["backup.history"] if is_covered else ""

        point.history = wait(f"status calls {point.time} restorable", covering_history, 2 * PATIENCE_SECONDS)
        self.checkpoints.append(point)

    def restore(self, point: Checkpoint) -> None:
        data = self.bed.cluster.home / "restored"
        target = self.dice.choice([("--to", point.time), ("--to-gtid", point.gtid)])
        self.tool("restore", "--data", data, "--history", point.history, *target)
        with server_on(data) as socket:
            with Client(socket) as client:
                found = sorted(str(row[0]) for row in client.rows("SHOW DATABASES LIKE 'archive%'"))
            require(found == sorted(point.dumps), f"the restore {' '.join(target)} has the databases {found}")
            for name, expected in point.dumps.items():
                wrong = differences(expected, contents_at(socket, name, with_sequences=False))
                require(not wrong, f"after the restore {' '.join(target)}, {name} differs: " + "; ".join(wrong.values()))
        shutil.rmtree(data)
        self.counts["restores"] += 1

    def restore_table(self) -> None:
        point, database = self.checkpoints[-1], self.databases[-1]
        table = self.dice.choice(sorted(point.dumps[database].rows))
        self.tool("restore-table", self.bed.master().address, f"{database}.{table}", "--to-gtid", point.gtid, "--as", f"copy{database}.{table}")
        self.bed.catch_up()
        for node in self.bed.nodes:
            copy = contents_at(database_socket(node), f"copy{database}").rows[table]
            require(Counter(copy) == Counter(point.dumps[database].rows[table]), f"the copy of {database}.{table} differs on node {node.number}")

    def fail_over(self) -> None:
        """The master dies with transactions that it has not archived."""
        master = self.bed.master()
        self.work(1)
        master.power_off()
        master.start().wait_until_serving()

    def switch_over(self) -> None:
        wait("the master hands over", lambda: self.bed.master().run(".switchover") is not None, PATIENCE_SECONDS, 1)

    def change_environment(self) -> None:
        """All nodes stop, because a cluster whose nodes differ in these things diverges."""
        zone = self.dice.choice(ZONES)
        self.bed.catch_up()
        for node in self.bed.nodes:
            node.stop()
        for node in self.bed.nodes:
            node.settings["database"] = {"options": SMALL | {"old_mode": ""}}
            node.environment = os.environ | {"TZ": zone}
            node.start()
        for node in self.bed.nodes:
            node.wait_until_serving()

    def work_until_compacted(self) -> bool:
        self.work(WORK_SECONDS)
        return bool(self.store.matching("/level-1/"))

    def run(self) -> None:
        wait("there is a base backup", lambda: self.bed.master().status()["backup.first_restorable"] != "-", PATIENCE_SECONDS)
        self.work(FIRST_WORK_SECONDS)
        self.take_checkpoint()
        wait("the log is compacted", self.work_until_compacted, PATIENCE_SECONDS)
        self.take_checkpoint()
        self.restore(self.checkpoints[0])
        for event in self.dice.sample([self.fail_over, self.switch_over, self.change_environment], 3):
            event()
            self.work(WORK_SECONDS)
            self.take_checkpoint()
        self.restore_table()
        wait("retention deletes a base backup", lambda: self.store.counts["deleted manifests"], 2 * PATIENCE_SECONDS)
        self.take_checkpoint()
        for node in self.bed.nodes:
            node.power_off()
        cutoff = time.time() - KEEP_SECONDS
        for point in self.checkpoints:
            if point.second >= cutoff:
                self.restore(point)
        require(len({point.history for point in self.checkpoints}) == 1, "the chain was broken")
        require(not self.store.counts["overwrites"], "a node has tried to overwrite an object")


def run(binary: str, seed: int) -> str:
    os.environ.update(AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="secret", no_proxy="127.0.0.1")
    with Store() as store:
        store.fail_at_random(Random(f"store {seed}"), FAULT_SHARE)
        backup = {"repository": f"s3://{BUCKET}/p", "endpoint": store.endpoint, "schedule": "20s", "keep": f"{KEEP_SECONDS}s"}
        with testbed(binary, {"backup": backup}) as bed:
            trial = Run(bed, store, Random(f"archive {seed}"))
            try:
                trial.run()
            except CheckError:
                bed.require_no_crash()
                raise
    faults = sum(store.counts[kind] for kind in store.counts.keys() - {"requests", "deleted manifests", "overwrites"})
    return (f"{trial.counts['restores']} restores matched the master after {trial.counts['succeeded']} statements; "
            f"{faults} of {store.counts['requests']} requests met a fault")
