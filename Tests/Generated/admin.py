"""The oracle `admin`: every admin command and global variable works on a fresh cluster, after a switchover and after a kill."""

import re
import tempfile
from collections.abc import Callable
from functools import partial
from random import Random

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import ROOT, Node

from . import settings
from .client import Client
from .contents import contents_at, differences
from .scenarios import ALTERNATIVES, OFFLINE, SCENARIOS, Operator
from .schema import Profile, SchemaGenerator
from .testbed import PATIENCE_SECONDS, Testbed, connect, create, database_socket, testbed

# These hold what the node and its operators write. The rest of a database's own state may differ between nodes.
COMPARED = ["marks", "shop", "ddbnode"]


def known_commands(operator: Operator) -> set[str]:
    """The commands that the node's help, the program's help and the manual list."""
    manual = (ROOT / "Docs/Commands.md").read_text()
    commands = {row[0].split()[0] for row in operator.master.run(".help")} | set(re.findall(r"^\| `(\.[a-z-]+)", manual, re.MULTILINE))
    for row in re.findall(r"^\| (`POST /.*?) \|", manual, re.MULTILINE):
        commands |= {f"POST {path}" for path in re.findall(r"/[a-z-]+", row)}
    subcommands = operator.program("help").stdout.partition("SUBCOMMANDS:")[2]
    return commands | {f"ddbnode {name}" for name in re.findall(r"^  ([a-z-]+)  ", subcommands, re.MULTILINE)}


def binlog_state(node: Node) -> set[str]:
    """The last GTID of each server ID in the database's binlog."""
    with Client(database_socket(node)) as client:
        return set(client.value("SELECT @@global.gtid_binlog_state").split(",")) - {""}


def server_id(node: Node) -> str:
    with Client(database_socket(node)) as client:
        return client.value("SELECT @@global.server_id")


class Inspection:
    """Runs the scenarios of one phase, and checks after each one that it did no harm."""

    def __init__(self, operator: Operator, seed: int) -> None:
        self.operator, self.bed = operator, operator.bed
        self.scenarios = SCENARIOS | dict(list(group.items())[seed % len(group)] for group in ALTERNATIVES)
        self.kinds: dict[str, str] = {}

    def run(self) -> dict[str, str]:
        for scenario in (settings.changed_values, settings.every_variable, settings.statements):
            self.observe(f"the scenario {scenario.__name__}", scenario)
        for name, command in self.scenarios.items():
            self.observe(name, partial(named, name, command))
        return self.kinds

    def observe(self, name: str, scenario: Callable[[Operator], dict[str, str]]) -> None:
        self.operator.find_roles()
        master = self.operator.master
        before, writers = binlog_state(master), {server_id(master)}
        try:
            self.kinds |= scenario(self.operator)
            # A former master's database restarts, so only the new master's log can be read.
            if (current := self.bed.master()) is not master:
                writers.add(server_id(current))
            last = max((int(gtid.split("-")[2]) for gtid in before), default=0)
            foreign = [gtid for gtid in binlog_state(current) if int(gtid.split("-")[2]) > last and gtid.split("-")[1] not in writers]
            require(not foreign, f"node {master.number} logged {foreign}, which does not have its server ID")
            self.bed.cluster.wait_until_well()
            self.bed.catch_up()
            unasked = {number: count for number, count in self.bed.rebuilds().items() if count > self.operator.requested_rebuilds[number]}
            require(not unasked, f"slaves rebuilt themselves unasked; the counts by node are {unasked}")
        except (CheckError, OSError) as error:
            raise CheckError(f"{name}: {error}") from error


def named(name: str, command: Callable[[Operator], str], operator: Operator) -> dict[str, str]:
    return {name: command(operator)}


def require_equal_data(bed: Testbed) -> None:
    def check() -> bool:
        for database in COMPARED:
            expected, *copies = (contents_at(database_socket(node), database, False) for node in [bed.master(), *bed.slaves()])
            for copy in copies:
                require(not (wrong := differences(expected, copy)), f"a slave differs in {database}: " + "; ".join(wrong.values()))
        return True

    # The master writes to its own tables in the background, so a comparison may fall between a write and its arrival.
    wait("the nodes hold the same data", check, 20, 0.3)


def change_master(bed: Testbed, phase: str) -> None:
    master = bed.master()
    if phase == "after a switchover":
        master.run(".switchover")
    elif phase == "after a kill":
        master.power_off()
        bed.master()
        bed.revive(master)
    bed.cluster.wait_until_well()


def run(binary: str, seed: int) -> str:
    with (tempfile.TemporaryDirectory(prefix="ddbrepository-") as repository,
          testbed(binary, {"backup": {"repository": repository, "verifySchedule": "off"}}) as bed):
        operator = Operator(bed)
        missing = known_commands(operator) - {*SCENARIOS, *OFFLINE, *(name for group in ALTERNATIVES for name in group)}
        require(not missing, f"these commands have no scenario in Tests/Generated/scenarios.py: {', '.join(sorted(missing))}")
        with connect(bed.master()) as client:
            create(client, "shop", SchemaGenerator(Random(f"admin {seed}"), Profile(has_nontransactional=False)).generate().statements)
        wait("the first base backup exists", lambda: bed.master().status().get("backup.first_restorable", "-") != "-", PATIENCE_SECONDS)
        first: dict[str, str] = {}
        for phase in ("on a fresh cluster", "after a switchover", "after a kill"):
            try:
                change_master(bed, phase)
                kinds = Inspection(operator, seed).run()
                first = first or kinds
                changed = [f"{name} gave {kind!r} instead of {first.get(name)!r}" for name, kind in kinds.items() if kind != first.get(name)]
                require(not changed, "; ".join(changed))
                require_equal_data(bed)
            except CheckError as error:
                raise CheckError(f"{phase}: {error}") from error
    variables = sum(name.startswith("SET GLOBAL") for name in first)
    return f"{len(first) - variables} commands and {variables} variables gave the same replies in all three phases"
