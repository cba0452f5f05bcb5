"""The oracle `replay`: a session that suffers a change of master behaves as on one server, or gets an error that has no effect.

Each generated script runs once for each of its statements, in a database of its own, and pauses before that statement. All these
sessions then suffer the same change of master.
"""

import itertools
import re
import subprocess
from collections import Counter, defaultdict
from concurrent.futures import Future, ThreadPoolExecutor, wait
from pathlib import Path
from random import Random
from string import ascii_lowercase

from ScriptHarness.checks import CheckError, require
from ScriptHarness.cluster import Node

from .bundles import Bundler
from .client import Client
from .contents import differences, read_contents
from .schema import Profile, SchemaGenerator
from .testbed import ServerCrashError, Testbed, connect, crash_report, database_socket, plain_server, roll_back_prepared, testbed
from .trial import Script, Trial
from .workload import Channel, WorkloadGenerator

SCRIPTS, BUNDLED_SCRIPTS, STEPS_MIN = 10, 3, 6
RACING_SHARE = 0.2
# A switchover that has not ended after this time waits for a transaction that it cannot move.
BLOCKED_SECONDS = 12
REFERENCE_ATTEMPTS, REFERENCE_IDS = 2, itertools.count(1000)


def generate(dice: Random, number: int) -> Script:
    """The first script is plain, and the last ones have bundles. Each has its own table names, so that no decision by name affects another."""
    is_plain = number == 0
    profile = Profile(tables=(1, 2), is_plain=is_plain, is_comparable=True)
    schema = SchemaGenerator(dice, profile, prefix=ascii_lowercase[number]).generate()
    workload = WorkloadGenerator(dice, schema, profile)
    if number < SCRIPTS:
        return Script(schema, workload.session(STEPS_MIN), is_plain)
    bundler = Bundler(dice, 0.7, with_control=dice.random() < 0.7, with_procedures=True)
    steps = bundler.bundle(workload.setting() + workload.session(STEPS_MIN + 3))
    schema.statements += bundler.procedures
    return Script(schema, steps, is_plain)


class Change:
    """One switchover or kill, and the sessions that suffer it."""

    def __init__(self, bed: Testbed, scripts: list[Script], seed: int, kind: str) -> None:
        self.bed, self.kind = bed, kind
        self.old_master, self.slaves = bed.master(), bed.slaves()
        dice = Random(f"replay {seed} {kind}")
        # The clients of a killed node lose their connections, so no session uses it.
        routes = self.slaves + ([self.old_master] if kind == "switchover" else [])
        self.trials: list[Trial] = []
        for number, script in enumerate(scripts):
            for pause in range(1, len(script.steps)):
                node = routes[(seed + len(self.trials)) % len(routes)]
                # A switchover delays another session's write, and may wait for this session's transaction, which waits for that write.
                is_circular = kind == "switchover" and script.steps[pause].channel is Channel.OTHER
                self.trials.append(Trial(script, pause + is_circular, node, f"{kind}_{number}_{pause}", dice.random() < RACING_SHARE))

    def learn_from(self, kill: "Change") -> None:
        """A switchover waits for a transaction that cannot be replayed. Each one that did not survive the kill therefore continues meanwhile."""
        for trial, earlier in zip(self.trials, kill.trials, strict=True):
            has_survived = not earlier.interruption and not earlier.is_racing and trial.script.steps[trial.pause].sql != "ROLLBACK"
            trial.is_racing |= earlier.pauses_in_transaction and not has_survived and not trial.script.is_plain

    def run(self) -> None:
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda trial: trial.create_schema(self.old_master), self.trials))
            self.bed.catch_up()
            list(pool.map(Trial.run_until_pause, self.trials))
        self.bed.require_no_crash()
        require(self.bed.master() is self.old_master, "the master changed by itself")
        with ThreadPoolExecutor(len(self.trials) + 1) as pool:
            change = pool.submit(self.change_master)
            running: dict[Trial, Future[None]] = {}

            def resume(trials: list[Trial]) -> None:
                running.update({trial: pool.submit(trial.run_to_end) for trial in trials if trial not in running})

            resume([trial for trial in self.trials if trial.is_racing])
            if self.kind == "switchover" and not wait([change], BLOCKED_SECONDS).done:
                for trial in self.trials:
                    trial.is_racing |= trial.pauses_in_transaction and not trial.script.is_plain
                resume([trial for trial in self.trials if trial.is_racing])
                # A bundle may end one transaction and begin the circular one. The switchover must then give up, and the next one succeed.
                if not wait([change], BLOCKED_SECONDS).done and any(trial.awaits_other_client for trial in self.trials) and change.exception():
                    # Another switchover would delay the other client's write again.
                    wait(running.values(), BLOCKED_SECONDS)
                    change = pool.submit(self.change_master)
            if change.exception():
                raise CheckError(f"{change.exception()}\n{self.open_transactions()}")
            master = change.result()
            resume(self.trials)
            for future in running.values():
                future.result()
        with connect(master) as client:
            roll_back_prepared(client)
        if not self.old_master.is_running:
            self.bed.revive(self.old_master)
        self.bed.cluster.wait_until_well()
        self.bed.catch_up()
        self.bed.require_nothing_prepared()

    def excuses_rebuild(self) -> bool:
        """MariaDB cannot recover an XA transaction whose master died within it, so that node may need a snapshot."""
        was_cut = any(trial.interruption and "XA " in trial.script.steps[len(trial.replies)].sql for trial in self.trials)
        return was_cut and "may disagree about the XA transactions" in self.old_master.log.read_text(errors="replace")

    def has_irreversible_write(self) -> bool:
        """Whether a racing session has left a write that only the old master's replaced binlog has, and that MariaDB cannot roll back."""
        files = sorted(self.old_master.data.glob("cut-off/replaced-*/*.[0-9]*"))
        if not files:
            return False
        with Client(database_socket(self.bed.master())) as client:
            held = re.search(rf"0-{self.old_master.number}-(\d+)", client.value("SELECT @@gtid_binlog_state") or "")
        events = subprocess.run(["mariadb-binlog", "--no-defaults", *files], capture_output=True, check=False).stdout.decode(errors="replace")
        tail = [flags.split() for number, flags in re.findall(r"\tGTID 0-\d+-(\d+)(.*)", events) if held and int(number) > int(held[1])]
        print(f"  note on the kill: only the old master had groups with these flags: {tail}", flush=True)
        return any("trans" not in flags or "ddl" in flags for flags in tail)

    def open_transactions(self) -> str:
        sql = "SELECT ID, DB, trx_state, INFO FROM information_schema.INNODB_TRX JOIN information_schema.PROCESSLIST ON ID = trx_mysql_thread_id"
        with Client(database_socket(self.old_master)) as client:
            return "\n".join(f"  open: {row}" for row in client.rows(sql))

    def change_master(self) -> Node:
        if self.kind == "switchover":
            self.old_master.run(f".switchover {self.slaves[0].number}")
        else:
            self.old_master.power_off()
        for trial in self.trials:
            trial.has_changed.set()
        return self.bed.master()

    def route(self, node: Node, master: Node) -> str:
        return "the old master" if node is self.old_master else "the promoted slave" if node is master else "the other slave"

    def judge(self) -> str:
        """If the plain server crashes, a new one judges all sessions again."""
        for _ in range(REFERENCE_ATTEMPTS):
            with plain_server(self.bed.cluster.home, next(REFERENCE_IDS)) as reference:
                try:
                    return self.judge_by(reference)
                except (CheckError, OSError):
                    if not (crash := crash_report(reference.with_suffix(".log"))):
                        raise
            print(f"  note on the {self.kind}: the plain server crashed: {crash}", flush=True)
        raise ServerCrashError(crash)

    def judge_by(self, reference: Path) -> str:
        master = self.bed.master()
        # Many sessions fail for one reason, so only the shortest history is shown for each message.
        failures: dict[str, list[str]] = defaultdict(list)
        with (Client(database_socket(master)) as at_master, Client(database_socket(self.bed.slaves()[0])) as first,
              Client(database_socket(self.bed.slaves()[1])) as second):
            for trial in self.trials:
                stored, *copies = (read_contents(client, trial.database, with_sequences=False) for client in (at_master, first, second))
                try:
                    trial.judge(reference, stored)
                    for copy in copies:
                        require(not (wrong := differences(stored, copy)), "a slave differs from the master: " + "; ".join(wrong.values()))
                except CheckError as error:
                    report = f"{trial.database}, through {self.route(trial.node, master)}: {error}\n{trial.history()}"
                    failures[re.sub(r"\d+", "", str(error))[:30]].append(report)
        shown = "\n".join(min(reports, key=len) for reports in failures.values())
        require(not failures, f"{sum(map(len, failures.values()))} of {len(self.trials)} sessions failed at the {self.kind}:\n{shown}")
        errors = Counter(trial.interruption.error for trial in self.trials if trial.interruption)
        racing = sum(trial.is_racing for trial in self.trials)
        return (f"at the {self.kind}, {len(self.trials) - errors.total()} sessions continued and {errors.total()} got an error {dict(errors)}, "
                f"with {racing} running during the change")


def check(bed: Testbed, seed: int, may_rebuild_killed_master: bool = False) -> str:
    """The last argument is for a master that racing sessions reach until it dies. It may then have a write that MariaDB cannot roll back."""
    dice = Random(f"replay {seed}")
    scripts = [generate(dice, number) for number in range(SCRIPTS + BUNDLED_SCRIPTS)]
    results, failures, excused = [], [], []
    kill = None
    for kind in ("kill", "switchover"):
        change = Change(bed, scripts, seed, kind)
        if kill:
            change.learn_from(kill)
        change.run()
        try:
            results.append(change.judge())
        except CheckError as error:
            failures.append(str(error))
        except ServerCrashError:
            require(not failures, "\n".join(failures))
            raise
        if change.excuses_rebuild():
            excused.append(change.old_master)
            results.append("an interrupted XA transaction made the old master rebuild itself")
        elif kind == "kill" and (may_rebuild_killed_master or change.has_irreversible_write()):
            excused.append(change.old_master)
        kill = change
    require(not failures, "\n".join(failures))
    bed.require_no_rebuild(excused)
    return "; ".join(results)


def run(binary: str, seed: int) -> str:
    with testbed(binary) as bed:
        return check(bed, seed)
