"""The oracle `direct`: the same sessions must get the same replies and leave the same rows with `session.directPath` on and off."""

import re
from dataclasses import dataclass
from random import Random
from string import ascii_lowercase

from ScriptHarness.checks import CheckError, require

from .bundles import Bundler
from .client import Client, Reply
from .contents import Contents, read_contents
from .renaming import CLOCK, Renaming
from .schema import Profile, Schema, SchemaGenerator
from .testbed import SETTINGS, Testbed, connect, create, database_socket, metric, testbed
from .workload import Channel, Step, WorkloadGenerator

SCRIPTS, STEPS_MIN = 6, 70
VOLATILE = re.compile(r"volatile:[^']*")
STATUS = re.compile(r"(?<=status=)\d+")
# The server sets these status flags if the optimizer has chosen no index, which depends on when InnoDB purges rows and updates its statistics.
PLAN_FLAGS = 16 | 32
MASTER_ADDRESS = re.compile(r"(?<=the master at )[\d.]+:\d+")


@dataclass(frozen=True)
class Script:
    database: str
    schema: Schema
    steps: list[Step]
    is_on_slave: bool


@dataclass
class Outcome:
    replies: list[Reply]
    contents: Contents


def generate(dice: Random, number: int) -> Script:
    """The first two scripts are plain, and the last two have bundles. Every second one runs on a slave."""
    profile = Profile(tables=(1, 3), is_plain=number < 2, is_comparable=True, prepares_sequence_defaults=False)
    schema = SchemaGenerator(dice, profile, prefix=ascii_lowercase[number]).generate()
    workload = WorkloadGenerator(dice, schema, profile)
    # A setting pins a connection, on which a slave can then read directly.
    steps = (workload.setting() if dice.random() < 0.5 else []) + workload.session(STEPS_MIN)
    if number >= SCRIPTS - 2:
        bundler = Bundler(dice, 0.15, with_control=True, with_procedures=True)
        steps = bundler.bundle(steps)
        schema.statements += bundler.procedures
    return Script(f"direct{number}", schema, steps, is_on_slave=number % 2 == 1)


def play(bed: Testbed, script: Script) -> Outcome:
    master = bed.master()
    with connect(master) as client:
        create(client, script.database, script.schema.statements)
    bed.catch_up()
    node = bed.slaves()[0] if script.is_on_slave else master
    with connect(node, script.database) as client, connect(node, script.database) as other:
        replies = [step.run(other if step.channel is Channel.OTHER else client, script.database) for step in script.steps]
        for sql in (f"XA END '{script.database}'", f"XA ROLLBACK '{script.database}'", "ROLLBACK"):
            client.run(sql)
    with Client(database_socket(master)) as client:
        return Outcome(replies, read_contents(client, script.database, with_sequences=False))


def play_all(binary: str, scripts: list[Script], is_direct: bool) -> tuple[list[Outcome], list[int]]:
    """Returns the outcomes, and the numbers of direct statements on the master and on the slave."""
    with testbed(binary, {"session": SETTINGS["session"] | {"directPath": is_direct}}) as bed:
        outcomes = [play(bed, script) for script in scripts]
        bed.catch_up()
        return outcomes, [metric(node, "ddbnode_direct_statements_total") for node in (bed.master(), bed.slaves()[0])]


def masked(reply: Reply) -> str:
    """The clock, RAND() and UUID() differ in each execution, and the master's address and the plans in each cluster. Nothing else may."""
    text = STATUS.sub(lambda status: str(int(status[0]) & ~PLAN_FLAGS), repr(reply))
    return VOLATILE.sub("<volatile>", CLOCK.sub("<clock>", MASTER_ADDRESS.sub("<address>", text)))


def compare(script: Script, general: Outcome, direct: Outcome) -> None:
    history = [f"  {sql};" for sql in script.schema.statements]
    try:
        for step, expected, found in zip(script.steps, general.replies, direct.replies, strict=True):
            history.append(f"  {step}\n       {found}")
            require(masked(expected) == masked(found), f"the last reply is {found!r}\ninstead of {expected!r}")
        Renaming().contents(general.contents, direct.contents)
    except CheckError as error:
        raise CheckError(f"{script.database}: {error}\n" + "\n".join(history)) from error


def run(binary: str, seed: int) -> str:
    dice = Random(seed)
    scripts = [generate(dice, number) for number in range(SCRIPTS)]
    general, counts = play_all(binary, scripts, is_direct=False)
    require(not any(counts), f"{counts} statements took the direct path although it is off")
    direct, counts = play_all(binary, scripts, is_direct=True)
    require(min(counts) >= STEPS_MIN // 2, f"only {counts} statements took the direct path on the master and the slave")
    for script, expected, found in zip(scripts, general, direct, strict=True):
        compare(script, expected, found)
    return f"{sum(len(script.steps) for script in scripts)} replies are equal, of which {sum(counts)} took the direct path"
