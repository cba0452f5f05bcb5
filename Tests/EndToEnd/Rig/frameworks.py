"""Django, SQLAlchemy and rsyslog see no error in kills and switchovers, and recover by themselves from an outage without a master."""

import contextlib
import os
import socket
import threading
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import Child, kill_group, spawn
from ScriptHarness.rig import APP_PASSWORD, GATEWAY, Rig

from .faults import clients, kill_database, kill_node, power_off

PYTHON = ROOT / ".build/compatibility/python/bin/python"
PACKAGES = ROOT / ".build/compatibility/packages"
# A round has each of these kills, and a switchover.
KILLS = [kill_node, kill_database, power_off]
SHORT_ROUNDS, LONG_ROUNDS = 1, 10
# The short outage is four times failover.clientWaitMs, so a commit, its wait for the outcome and the next login all time out.
SHORT_OUTAGE_SECONDS, LONG_OUTAGE_SECONDS = 20, 60
WRITES_PER_PHASE = 15
MESSAGES_MAX, MESSAGE_PAUSE_SECONDS = 100_000, 0.05
# The action is the one of Debian's package, with a queue and unlimited retries. Without them, rsyslog discards messages while any server is down.
RSYSLOG_CONFIG = """
global(workDirectory="{home}" processInternalMessages="on")
module(load="imuxsock" SysSock.Use="off")
module(load="ommysql")
input(type="imuxsock" Socket="{socket}")
user.* action(type="ommysql" server="{host}" serverport="{port}" db="Syslog" uid="app" pwd="{password}"
              queue.type="LinkedList" queue.size="{queue_size}" action.resumeRetryCount="-1")
syslog.warning action(type="omfile" file="{log}")
"""


def complete_lines(log: Path) -> list[str]:
    return log.read_text(errors="replace").split("\n")[:-1]


class Framework:
    """Judges a program of `writers` by its output and its database."""

    def __init__(self, rig: Rig, name: str) -> None:
        self.rig, self.name, self.database = rig, name, name.lower()
        self.log = rig.home / f"{self.database}.log"
        self.command = [PYTHON, "-B", "-m", f"Rig.writers.{self.database}_app"]

    def acknowledged(self) -> list[str]:
        return [line.split()[1] for line in complete_lines(self.log) if line.startswith("ok ")]

    def failed(self) -> list[str]:
        return [line.split()[1] for line in complete_lines(self.log) if line.startswith("error ")]

    def errors(self) -> list[str]:
        """The result includes the errors that a framework only logs, such as a failed ROLLBACK of SQLAlchemy's pool."""
        return [line for line in complete_lines(self.log) if line != "ready" and not line.startswith("ok ")]

    def stored(self) -> Counter[str]:
        return Counter(self.rig.sql(f"SELECT label FROM {self.database}.entries").split())

    def check_totals(self) -> None:
        """A `counted` request adds an entry and increments its account's total in one transaction."""
        wrong = self.rig.sql(f"""SELECT id, total FROM {self.database}.accounts AS account
            WHERE total <> (SELECT COUNT(*) FROM {self.database}.entries WHERE account_id = account.id AND label LIKE 'counted-%')""")
        require(not wrong, f"{self.name} has accounts whose totals differ from their entries: {wrong}")


class Rsyslog:
    """Runs rsyslogd, and sends it numbered messages. A message counts as acknowledged once the socket has accepted it."""

    name = "rsyslog"

    def __init__(self, rig: Rig) -> None:
        self.rig, self.log, self.socket = rig, rig.home / "rsyslog.log", rig.home / "rsyslog.sock"
        self.sent: list[str] = []
        self.is_ending, self.sender = threading.Event(), threading.Thread(target=self.send, daemon=True)
        self.process: Child | None = None

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        home = self.rig.home
        self.rig.sql("USE Syslog; " + (PACKAGES / "usr/share/dbconfig-common/data/rsyslog-mysql/install/mysql").read_text(), "app")
        (home / "rsyslog.conf").write_text(RSYSLOG_CONFIG.format(
            home=home, socket=self.socket, host=GATEWAY[0], port=GATEWAY[1], password=APP_PASSWORD, queue_size=MESSAGES_MAX, log=self.log))
        modules = next(PACKAGES.glob("usr/lib/*/rsyslog"))
        self.process = process = spawn(self.log, [PACKAGES / "usr/sbin/rsyslogd", "-n", "-iNONE", "-f", home / "rsyslog.conf", "-M", modules])
        try:
            wait("rsyslog listens", lambda: self.socket.exists() or self.errors())
            require(not self.errors(), f"rsyslog does not start: {self.errors()}")
            self.sender.start()
            yield
        finally:
            self.is_ending.set()
            kill_group(process)

    def send(self) -> None:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as client, contextlib.suppress(ConnectionRefusedError):
            client.settimeout(60)
            while len(self.sent) < MESSAGES_MAX and not self.is_ending.wait(MESSAGE_PAUSE_SECONDS):
                label = f"message-{len(self.sent)}"
                # The priority 14 is user.info.
                client.sendto(f"<14>rig: {label}".encode(), str(self.socket))
                self.sent.append(label)

    def acknowledged(self) -> list[str]:
        return list(self.sent)

    def exit_code(self) -> int | None:
        return self.process.poll() if self.process else None

    def errors(self) -> list[str]:
        return complete_lines(self.log) + ([] if self.exit_code() is None else [f"rsyslogd has exited with {self.exit_code()}"])

    def stored(self) -> Counter[str]:
        return Counter(self.rig.sql("SELECT Message FROM Syslog.SystemEvents").split())

    def sockets(self) -> set[str]:
        """ommysql reconnects once without reporting an error, so only a new socket reveals a lost connection."""
        files = Path(f"/proc/{self.process.pid}/fd").iterdir() if self.process else []
        return {target for target in map(os.readlink, files) if target.startswith("socket:")}

    def wait_until_stored(self) -> None:
        """The queue keeps the order of the messages. A suspended action is retried every 30 s."""
        query = f"SELECT 1 FROM Syslog.SystemEvents WHERE TRIM(Message) = '{self.sent[-1]}'"
        wait("rsyslog stores its messages", lambda: self.exit_code() is not None or self.rig.sql(query), 180, 0.3)
        require(self.exit_code() is None, f"rsyslog has failed: {self.errors()[-4:]}")


Application = Framework | Rsyslog


def wait_for_writes(applications: Sequence[Application]) -> None:
    goals = [len(application.acknowledged()) + WRITES_PER_PHASE for application in applications]

    def have_written() -> bool:
        for application, goal in zip(applications, goals, strict=True):
            require(len(application.acknowledged()) >= goal, f"{application.name} has not; its last errors are {application.errors()[-4:]}")
        return True

    wait("the applications write", have_written, interval=0.3)
    for application in applications:
        if isinstance(application, Rsyslog):
            application.wait_until_stored()


def check_stored(application: Application, may_repeat: bool = False) -> int:
    """Requires that every acknowledged write is stored, and returns the number of duplicates."""
    acknowledged = application.acknowledged()
    if isinstance(application, Rsyslog):
        application.wait_until_stored()
    else:
        application.check_totals()
    stored = application.stored()
    lost, repeated = [label for label in acknowledged if label not in stored], [label for label, count in stored.items() if count > 1]
    require(not lost, f"{application.name} has lost {len(lost)} writes, such as {lost[:5]}")
    require(may_repeat or not repeated, f"{application.name} has {len(repeated)} duplicates, such as {repeated[:5]}")
    return len(repeated)


def fail_over(rig: Rig, frameworks: list[Framework], rsyslog: Rsyslog, rounds: int) -> None:
    applications: list[Application] = [*frameworks, rsyslog]
    wait_for_writes(applications)
    sockets = rsyslog.sockets()

    def check(event: str) -> None:
        wait_for_writes(applications)
        errors = {application.name: found[:4] for application in applications if (found := application.errors())}
        require(not errors, f"applications have seen errors after {event}: {errors}")
        require(rsyslog.sockets() == sockets, f"rsyslog has lost its connection after {event}")

    for number in range(1, rounds + 1):
        for kill in KILLS:
            master, began = rig.master_service(), time.monotonic()
            event = f"{kill.__name__} of {master.machine.name}"
            for _ in kill(rig, master):
                check(event)
                print(f"  round {number}, {event}: all have written after {time.monotonic() - began:.1f} s")
            rig.wait_until_well()
            check(f"the recovery from {event}")
        successor = rig.services[rig.services.index(rig.master_service()) - 1]
        rig.make_master(successor)
        check(f"the switchover to {successor.machine.name}")
        print(f"  round {number}, switchover to {successor.machine.name}")
    for application in applications:
        check_stored(application)


def lose_majority(rig: Rig, frameworks: list[Framework], rsyslog: Rsyslog, seconds: int) -> None:
    master = rig.master_service()
    stopped = [rig.services[rig.services.index(master) - 1], master]
    for service in stopped:
        service.stop()
    time.sleep(seconds)
    applications: list[Application] = [*frameworks, rsyslog]
    for application in applications:
        require(application.errors(), f"{application.name} has not noticed the outage")
    for service in stopped:
        service.start()
    rig.wait_until_well()
    wait_for_writes(applications)
    # The errors must end, and not only alternate with successful writes.
    counts = [len(framework.errors()) for framework in frameworks]
    wait_for_writes(applications)
    for framework, count in zip(frameworks, counts, strict=True):
        require(len(framework.errors()) == count, f"{framework.name} still sees errors after the outage: {framework.errors()[count:][:4]}")


def run(rig: Rig, is_long: bool) -> str:
    rounds, seconds = (LONG_ROUNDS, LONG_OUTAGE_SECONDS) if is_long else (SHORT_ROUNDS, SHORT_OUTAGE_SECONDS)
    frameworks, rsyslog = [Framework(rig, "Django"), Framework(rig, "SQLAlchemy")], Rsyslog(rig)
    databases = [*(framework.database for framework in frameworks), "Syslog"]
    rig.grant(*databases)
    rig.sql("; ".join(f"CREATE OR REPLACE DATABASE {name}" for name in databases), "app")
    with contextlib.ExitStack() as programs:
        for framework in frameworks:
            programs.enter_context(clients(framework.log, *framework.command))
        programs.enter_context(rsyslog.running())
        fail_over(rig, frameworks, rsyslog, rounds)
        lose_majority(rig, frameworks, rsyslog, seconds)
        rsyslog.is_ending.set()
        rsyslog.sender.join()
        # rsyslog sends a batch again if the outage has left the outcome of its commit unknown.
        duplicates = check_stored(rsyslog, may_repeat=True)
    for framework in frameworks:
        check_stored(framework)
    rig.verify()
    writes = ", ".join(f"{each.name} made {len(each.acknowledged())} writes ({len(each.failed())} failed in the outage)" for each in frameworks)
    return (f"{rounds * len(KILLS)} kills and {rounds} switchovers caused no error, and all recovered from an outage of {seconds} s; "
            f"{writes}, and rsyslog stored {len(rsyslog.sent)} messages ({duplicates} twice after the outage)")
