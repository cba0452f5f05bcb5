"""A node or a gateway that hangs, as a whole or in one event loop, says so, and systemd restarts it."""

import contextlib
import ctypes
import http.client
import os
from collections.abc import Iterator
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.machine import Machine
from ScriptHarness.network import entered
from ScriptHarness.rig import Rig

DROP_IN = "/run/systemd/system/ddbnode.service.d/watchdog.conf"
# A hang is reported after 10 s, which must come first.
WATCHDOG_SECONDS = 16
# The event loops are created in this order, and the one for HTTP comes last.
MAIN_LOOP, CLIENT_LOOP = 0, 1
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_ALL = 17, 0x4206, 0x4207, 0x40000000


def ptrace(request: int, thread: int) -> bool:
    return bool(ctypes.CDLL(None).ptrace(request, thread, None, None) == 0)


def main_process(machine: Machine) -> Path:
    """Returns the host's directory in /proc for the service's process."""
    inside = machine.run("systemctl", "show", "--value", "--property", "MainPID", "ddbnode").strip()
    processes = (Path("/proc", pid) for pid in next(machine.cgroup.glob("**/ddbnode.service/cgroup.procs")).read_text().split())
    return next(path for path in processes if (path / "status").read_text().split("NSpid:")[1].splitlines()[0].split()[-1] == inside)


def polled_descriptor(thread: Path) -> int | None:
    """An event loop asks epoll for 256 events at a time."""
    with contextlib.suppress(OSError):
        call = (thread / "syscall").read_text().split()
        if call[3:4] == ["0x100"] and "eventpoll" in os.readlink(thread.parent.parent / f"fd/{int(call[1], 16)}"):
            return int(call[1], 16)
    return None


def stop_loop(process: Path, index: int) -> int:
    """Stops the thread that runs an event loop, as a debugger does, and returns its ID."""
    descriptors: set[int] = set()

    def attempt() -> int:
        polling = {descriptor: thread for thread in (process / "task").iterdir() if (descriptor := polled_descriptor(thread))}
        descriptors.update(polling)
        wanted = sorted(descriptors)[index] if len(descriptors) >= 3 else 0
        if wanted not in polling or not ptrace(PTRACE_SEIZE, number := int(polling[wanted].name)):
            return 0
        ptrace(PTRACE_INTERRUPT, number)
        os.waitpid(number, WAIT_ALL)
        if polled_descriptor(polling[wanted]) == wanted:
            return number
        ptrace(PTRACE_DETACH, number)
        return 0

    return wait("an event loop is stopped", attempt, 30, 0.01)


def probe(machine: Machine, address: str, path: str) -> int:
    with entered(machine.name), contextlib.closing(http.client.HTTPConnection(address, timeout=20)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def status_line(machine: Machine) -> str:
    return machine.run("systemctl", "show", "--value", "--property", "StatusText", "ddbnode")


@contextlib.contextmanager
def restarted_by_watchdog(machine: Machine) -> Iterator[None]:
    log, process = machine.log("ddbnode"), main_process(machine)
    count = log.read_text().count("Watchdog timeout")
    yield
    wait(f"the watchdog ends the service of {machine.name}", lambda: log.read_text().count("Watchdog timeout") > count and not process.exists(), 60)
    wait(f"the service of {machine.name} is well again", lambda: machine.run("ddbnode", "status"))


def check_loop(machine: Machine, address: str, index: int, name: str) -> None:
    paths = ("/health", "/readiness", "/liveness")
    wait(f"{machine.name} passes its probes", lambda: all(probe(machine, address, path) == 200 for path in paths))
    with restarted_by_watchdog(machine):
        thread = stop_loop(main_process(machine), index)
        try:
            wait(f"systemctl names the loop {name} of {machine.name}", lambda: f"The event loop {name}" in status_line(machine), 30)
            for path in paths:
                require(probe(machine, address, path) == 503, f"{path} of {machine.name} passes while the loop {name} hangs")
        finally:
            # A process ends only when the tracer has collected its stopped thread.
            wait("the stopped thread ends", lambda: os.waitpid(thread, WAIT_ALL | os.WNOHANG)[0], 60)
    require(f'"an event loop hangs" loop={name}' in machine.log("ddbnode").read_text(), f"the log of {machine.name} does not name the loop {name}")


def run(rig: Rig, _: bool) -> str:
    node, gateway = rig.services[2].machine, rig.application
    for machine in (node, gateway):
        machine.write(DROP_IN, f"[Service]\nWatchdogSec={WATCHDOG_SECONDS}\n")
        machine.shell("systemctl daemon-reload; systemctl restart ddbnode")
    rig.sql("CREATE OR REPLACE DATABASE hangs; CREATE TABLE hangs.t (i INT PRIMARY KEY)")
    targets = [(node, f"{node.address}:7201"), (gateway, "127.0.0.1:3506")]
    cases = [(*target, *loop) for target in targets for loop in ((CLIENT_LOOP, "clients-"), (MAIN_LOOP, "node"))]
    for number, case in enumerate(cases):
        rig.make_master(rig.services[2])
        check_loop(*case)
        rig.sql(f"INSERT INTO hangs.t VALUES ({number})")
    require(rig.sql("SELECT COUNT(*) FROM hangs.t") == str(len(cases)), "rows are lost")
    with restarted_by_watchdog(node):
        node.run("systemctl", "kill", "--kill-who=main", "--signal=STOP", "ddbnode")
    for machine in (node, gateway):
        machine.shell(f"rm {DROP_IN}; systemctl daemon-reload; systemctl restart ddbnode")
    rig.wait_until_well()
    return "the probes, the log and systemctl reported each hung loop, and the watchdog restarted the service"
