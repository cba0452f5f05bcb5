"""The oracle `scripts`: a schema and a workload must give the same results and rows whether they are sent singly or as one request."""

from dataclasses import replace
from random import Random
from string import ascii_lowercase

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import Node

from .client import MORE_RESULTS, Client, Reply
from .contents import Contents, contents_at, differences
from .direct import masked
from .renaming import Renaming
from .schema import Profile, SchemaGenerator
from .testbed import Testbed, connect, database_socket, testbed
from .workload import XID, Channel, WorkloadGenerator

SCRIPTS, STEPS_MIN = 6, 120
DATABASE = "script"
# NO_GOOD_INDEX_USED and NO_INDEX_USED depend on statistics, which InnoDB updates in the background.
IGNORED_FLAGS = MORE_RESULTS | 16 | 32


def generate(dice: Random, number: int) -> list[str]:
    profile = Profile(tables=(1, 3), is_comparable=True, prepares_sequence_defaults=False)
    schema = SchemaGenerator(dice, profile, prefix=ascii_lowercase[number]).generate()
    steps = WorkloadGenerator(dice, schema, profile).session(STEPS_MIN)
    workload = [step.sql.replace(XID, f"'{DATABASE}'") for step in steps if step.channel is Channel.TEXT]
    if any("LASTVAL" in sql for sql in workload):
        # Without a NEXTVAL() of its own, a session may get an error for LASTVAL(), depending on the connections that it was given.
        workload.insert(0, "SELECT NEXTVAL(tickets)")
    return [f"CREATE DATABASE {DATABASE}", f"USE {DATABASE}", *schema.statements, *workload]


def comparable(result: Reply) -> str:
    """The generated reads of several rows have no ORDER BY, so their order depends on the statistics too."""
    rows = tuple(sorted(result.rows, key=lambda row: masked(Reply(rows=(row,)))))
    return masked(replace(result, rows=rows, status=result.status & ~IGNORED_FLAGS, earlier=()))


def results(replies: list[Reply]) -> list[str]:
    return [comparable(result) for reply in replies for result in reply.results]


def send_together(client: Client, statements: list[str], single: list[Reply]) -> None:
    """Sends all statements as one request. That must end at the first error, and the next request has those that follow it."""
    first = 0
    while first < len(statements):
        end = next((index + 1 for index in range(first, len(statements)) if single[index].error), len(statements))
        found = results([client.run(";\n".join(statements[first:]))])
        for index in range(first, end):
            expected = results([single[index]])
            own, found = found[:len(expected)], found[len(expected):]
            require(own == expected, f"statement {index} gives {own} instead of {expected}: {statements[index]}")
        require(not found, f"the request continues after statement {end - 1}, with {found[:1]}")
        first = end


def take_contents(bed: Testbed) -> Contents:
    """Returns what the master holds, checks that the slaves hold the same, and drops the database."""
    bed.catch_up()
    contents = contents_at(database_socket(bed.master()), DATABASE, with_sequences=False)
    for slave in bed.slaves():
        different = differences(contents, contents_at(database_socket(slave), DATABASE, with_sequences=False))
        require(not different, f"node {slave.number} differs from the master: {different}")
    with connect(bed.master()) as client:
        client.rows(f"DROP DATABASE {DATABASE}")
    return contents


def compare(bed: Testbed, node: Node, statements: list[str]) -> int:
    """Returns the number of statements that have failed."""
    with connect(node) as client:
        single = [client.run(sql) for sql in statements]
    expected = take_contents(bed)
    with connect(node) as client:
        send_together(client, statements, single)
    Renaming().contents(expected, take_contents(bed))
    return sum(bool(reply.error) for reply in single)


def run(binary: str, seed: int) -> str:
    dice, errors = Random(f"scripts {seed}"), 0
    scripts = [generate(dice, number) for number in range(SCRIPTS)]
    with testbed(binary) as bed:
        gateway = bed.cluster.add_gateway(binary)
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1"))
        for number, statements in enumerate(scripts):
            node = gateway if number % 2 else bed.master()
            try:
                errors += compare(bed, node, statements)
            except CheckError as error:
                history = "\n".join(f"  {index}: {sql};" for index, sql in enumerate(statements))
                raise CheckError(f"node {node.number}: {error}\n{history}") from error
        bed.require_no_rebuild()
    return f"{sum(map(len, scripts))} statements gave the same results in one request, which ended at each of their {errors} errors"
