"""usage: python3 -m Generated.load SEED NODE_HOME...

Runs generated workloads beside the fault campaign's clients, through the socket NODE_HOME/sql of each node. The load begins once
"ready" is printed. On SIGTERM it ends, and the tables of the databases in NODE_HOME/data are compared. A difference gives exit code 1.
The sessions log in as app, with the password in APP_PASSWORD if that is set.
"""

import contextlib
import os
import signal
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from random import Random

from ScriptHarness.checks import CheckError, exit_on_failure, require, wait

from .bundles import Bundler
from .client import Client
from .contents import contents_at, differences
from .schema import Profile, Schema, SchemaGenerator
from .testbed import PATIENCE_SECONDS, crash_report, create, create_marks, has_mark, roll_back_prepared, write_mark
from .trial import is_interruption
from .workload import Channel, WorkloadGenerator

PROFILE = Profile(has_nontransactional=False, prepares_sequence_defaults=False, bulk_rows=200)
# The campaign measures how fast the cluster recovers, so this load stays light.
PAUSE_SECONDS = 0.1
BLOCKS_PER_CONNECTION = 50


def connect(home: Path, database: str = "") -> Client:
    return Client(home / "sql", database, seconds=20, user="app", password=os.environ.get("APP_PASSWORD", ""))


def create_schema(home: Path, database: str, dice: Random) -> Schema:
    while True:
        schema = SchemaGenerator(dice, PROFILE).generate()
        with connect(home) as client:
            client.rows(f"DROP DATABASE IF EXISTS {database}")
            create(client, database, schema.statements)
            names = {row[0] for row in client.rows("SHOW TABLES")}
        schema.tables = [table for table in schema.tables if table.name in names]
        if schema.tables:
            return schema


def drive(homes: list[Path], database: str, generator: WorkloadGenerator, is_over: threading.Event) -> Counter[str]:
    """Runs blocks in one database, and moves to another node after any error of a node."""
    counts: Counter[str] = Counter()
    while not is_over.wait(PAUSE_SECONDS):
        with contextlib.suppress(CheckError, OSError), connect(generator.dice.choice(homes), database) as client:
            roll_back_prepared(client, database)
            for _ in range(BLOCKS_PER_CONNECTION):
                xid = f"{database}_{counts.total()}"
                for step in Bundler(generator.dice, 0.1).bundle(generator.block()):
                    if step.channel is not Channel.OTHER:
                        reply = step.run(client, xid)
                        counts["failed" if reply.error else "succeeded"] += 1
                        require(not is_interruption(reply), str(reply))
                if is_over.wait(PAUSE_SECONDS):
                    break
    return counts


def compare(homes: list[Path], databases: list[str]) -> None:
    def mark_end() -> int:
        with connect(homes[0]) as client:
            roll_back_prepared(client, "generated")
            return write_mark(client)

    def check() -> bool:
        for database in databases:
            # MariaDB does not log every value that a column default draws, so the state of a sequence may differ.
            first, *others = (contents_at(socket, database, with_sequences=False) for socket in sockets)
            for home, other in zip(homes[1:], others, strict=True):
                wrong = differences(first, other)
                require(not wrong, f"in {database}, {home.name} differs from {homes[0].name}: " + "; ".join(wrong.values()))
        return True

    sockets = [home / "data/mariadb.sock" for home in homes]
    mark = wait("the cluster accepts a write", mark_end, PATIENCE_SECONDS)
    for home, socket in zip(homes, sockets, strict=True):
        wait(f"{home.name} applies the last write", partial(has_mark, socket, mark), PATIENCE_SECONDS)
        require(not (report := crash_report(home / "data/mariadb.log")), f"the database of {home.name} crashed: {report}")
    # A statement whose client has given up may still commit, and a temporary index may still exist. A real difference stays.
    wait("the nodes hold the same tables", check, 20, 2)


@exit_on_failure("generated load")
def main(seed: str, homes: list[Path]) -> None:
    is_over = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: is_over.set())
    generators = {}
    for number in range(len(homes)):
        dice = Random(f"load {seed} {number}")
        generators[f"generated{number}"] = WorkloadGenerator(dice, create_schema(homes[0], f"generated{number}", dice), PROFILE)
    with connect(homes[0]) as client:
        create_marks(client)
    print("ready", flush=True)
    with ThreadPoolExecutor(len(generators)) as pool:
        counts = sum(pool.map(lambda item: drive(homes, item[0], item[1], is_over), generators.items()), Counter[str]())
    require(counts["succeeded"], "no generated statement succeeded")
    compare(homes, list(generators))
    print(f"{counts['succeeded']} generated statements succeeded and {counts['failed']} failed, and all nodes hold the same tables")


if len(sys.argv) < 3:
    sys.exit(__doc__)
main(sys.argv[1], [Path(home) for home in sys.argv[2:]])
