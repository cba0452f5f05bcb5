"""Generated schemas and workloads between the series, in both directions. A client of the test's own compares the contents."""

import os
import re
from random import Random

from Generated.contents import Contents, contents_at, differences
from Generated.schema import Profile, SchemaGenerator
from Generated.testbed import Testbed, connect, create, database_socket, testbed
from Generated.workload import Channel, WorkloadGenerator
from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node
from ScriptHarness.processes import output

from .support import expect_refusal, install_newer, upgrade

ROUNDS, BLOCKS = 4, 100
# The series print these tables or their rows differently.
SPELLED = r"""CREATE DATABASE spelled; USE spelled;
    CREATE TABLE b (i INT PRIMARY KEY, a BINARY(6) DEFAULT 'a''\\\n', b VARBINARY(3) DEFAULT 0xC0FF41);
    CREATE TABLE p (i INT, n INT, s TIMESTAMP(6) AS ROW START, e TIMESTAMP(6) AS ROW END, PERIOD FOR SYSTEM_TIME (s, e), PRIMARY KEY (i))
    WITH SYSTEM VERSIONING; INSERT INTO p (i, n) SELECT seq, 0 FROM seq_1_to_30000; UPDATE p SET n = 1 WHERE i % 7 = 0"""


def generate(master: Node, database: str) -> None:
    dice, profile = Random(f"series {os.environ.get('SEED', '1')} {database}"), Profile()
    schema = SchemaGenerator(dice, profile).generate()
    with connect(master) as client, connect(master) as other:
        replies = create(client, database, schema.statements)
        failed = {sql for sql, reply in zip(schema.statements, replies, strict=True) if reply.error}
        schema.tables = [table for table in schema.tables if table.definition not in failed]
        other.rows(f"USE {database}")
        generator = WorkloadGenerator(dice, schema, profile)
        for _ in range(BLOCKS if schema.tables else 0):
            for step in generator.block():
                step.run(other if step.channel is Channel.OTHER else client, database)


def contents(node: Node, database: str) -> Contents:
    """The result has the spelling of 11.8, and the end of time of 10.11."""
    found = contents_at(database_socket(node), database, with_sequences=False)
    found.definitions = {name: re.sub(r" INVISIBLE( DEFAULT \w+)", r"\1 INVISIBLE", text) for name, text in found.definitions.items()}
    ends = {"2106-02-07 06:28:15.999999": "2038-01-19 03:14:07.999999"}
    found.rows = {name: [tuple(ends.get(value or "", value) for value in row) for row in rows] for name, rows in found.rows.items()}
    return found


def run_rounds(bed: Testbed, prefix: str) -> None:
    for database in (f"{prefix}{number}" for number in range(ROUNDS)):
        generate(bed.master(), database)
        bed.catch_up()
        for slave in bed.slaves():
            def compare(slave: Node = slave, database: str = database) -> dict[str, str]:
                return differences(contents(bed.master(), database), contents(slave, database))

            wait("the temporary index is dropped", lambda: "ddbnode_apply" not in str(compare()))
            require(not (found := compare()), f"{database} differs on node {slave.number}: {'; '.join(found.values())}")
    output(bed.binary, "verify", bed.master().data)
    bed.require_no_rebuild()


def run(binary: str) -> str:
    with testbed(binary) as bed:
        old = bed.master()
        generate(old, "earlier")
        old.run_by_driver(SPELLED)
        for slave in bed.slaves():
            install_newer(slave)
        run_rounds(bed, "up")
        require(upgrade(bed.cluster, "--no-backup")["way_back_open"], "the way back is not open")
        run_rounds(bed, "down")
        # Only 11.8 has this type.
        bed.master().run_by_driver("CREATE TABLE spelled.v (v VECTOR(2))")
        wait("the way back closes", lambda: "has closed" in upgrade(bed.cluster, "--no-backup")["standing"][-1])
        expect_refusal("has closed", binary, "upgrade", "revert", bed.master().data, "--yes")
        expect_refusal("degraded", binary, "status", bed.master().data)
        bed.require_no_rebuild()
        upgrade(bed.cluster, "finish")
        install_newer(old)
        bed.cluster.wait_until_well()
        bed.catch_up()
        output(binary, "verify", bed.master().data)
    return f"{ROUNDS} schemas were replicated in each direction, and a statement of 11.8 has closed the way back"
