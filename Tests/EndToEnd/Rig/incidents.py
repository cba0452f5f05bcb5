"""Five reasons for a slow application, one after another. After a power failure of the master, ddbnode top must name each."""

import contextlib
import json
import time
from collections.abc import Iterator

from Activity import incidents, top
from Generated.client import Client
from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import spawn, stop
from ScriptHarness.rig import APP_PASSWORD, GATEWAY, Rig

# An incident fills two steps of the history.
SECONDS = 20
POOL_SIZE = 8


def wait_until(moment: int) -> None:
    wait("the clock reaches the step", lambda: time.time() >= moment)


def client() -> Client:
    return Client(GATEWAY, "slow", user="app", password=APP_PASSWORD)


@contextlib.contextmanager
def slow_disks(rig: Rig) -> Iterator[None]:
    """A commit needs only one slave, so each sync of both takes 0.2 s."""
    master, tracers = rig.master_service(), []
    for service in (service for service in rig.services if service is not master):
        group = next(service.machine.cgroup.glob("**/ddbnode.service/cgroup.procs"))
        targets = [f"--attach={pid}" for pid in group.read_text().split()]
        calls = "fsync,fdatasync,pwritev2"
        command = ["strace", "-f", "-o/dev/null", f"--trace={calls}", f"--inject={calls}:delay_enter=200ms", *targets]
        tracers.append(spawn(rig.home / "strace.log", command))
    try:
        with incidents.commits(client):
            yield
    finally:
        stop(tracers)


@contextlib.contextmanager
def small_pool(rig: Rig) -> Iterator[None]:
    rig.command("config", "set", "pool.connectionsMax", POOL_SIZE)
    with incidents.exhausted_pool(client, 2 * POOL_SIZE):
        yield
    rig.command("config", "unset", "pool.connectionsMax")


def run(rig: Rig, _: bool) -> str:
    rig.grant("slow")
    rig.sql("; ".join(["CREATE DATABASE slow", "USE slow", *incidents.SCHEMA]), "app")
    staged = {"metadata_lock": incidents.blocked_alter(client), "running": incidents.missing_index(client), "pool": small_pool(rig),
              "row_lock": incidents.row_lock(client), "quorum": slow_disks(rig)}
    periods = {}
    for cause, incident in staged.items():
        start = (int(time.time()) // 10 + 1) * 10
        wait_until(start)
        with incident:
            wait_until(start + SECONDS - 2)
        periods[cause] = [time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at)) for at in (start, start + SECONDS)]
    # The master sends a step when it has ended.
    wait_until(start + SECONDS + 1)
    master = rig.master_service()
    master.power_off()
    wait("the failover is marked", lambda: "failover" in rig.command("top", "--since", "1m"))
    top.check_history(json.loads(rig.command("top", "--since", "10m", "--json")))
    texts = []
    for cause, (since, until) in periods.items():
        times = json.loads(rig.command("top", "--since", since, "--until", until, "--json"))["ms_by_cause"]
        require(max(times, key=times.get) == cause, f"the incident {cause} is reported as {times}")
        texts.append(rig.command("top", "--since", since, "--until", until))
    (ROOT / ".build/incidents.txt").write_text("\n\n".join(texts))
    master.start()
    rig.wait_until_well()
    return "each cause has the most time of its period; the reports are in .build/incidents.txt"
