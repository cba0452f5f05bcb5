"""The fault campaign's clients and generated workloads run through the gateway, while machines and services fail."""

import contextlib
import os
import random
import signal
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import kill_group, spawn
from ScriptHarness.rig import APP_PASSWORD, Rig, Service

LONG_ROUNDS = 60
# A fault lasts while its generator is suspended.
Fault = Callable[[Rig, Service], Iterator[None]]


def kill_node(_: Rig, service: Service) -> Iterator[None]:
    """systemd starts it again."""
    service.machine.run("systemctl", "kill", "--kill-who=main", "--signal=KILL", "ddbnode")
    yield


def kill_database(_: Rig, service: Service) -> Iterator[None]:
    service.machine.shell(f"kill -KILL $(cat {service.directory}/mariadb/mariadb.pid)")
    yield


def restart(_: Rig, service: Service) -> Iterator[None]:
    service.machine.run("systemctl", "restart", "ddbnode")
    yield


def power_off(_: Rig, service: Service) -> Iterator[None]:
    service.power_off()
    yield
    service.start()


def partition(_: Rig, service: Service) -> Iterator[None]:
    service.machine.set_link(False)
    yield
    service.machine.set_link(True)


def suspend(_: Rig, service: Service) -> Iterator[None]:
    service.machine.set_frozen(True)
    yield
    service.machine.set_frozen(False)


def power_off_all(rig: Rig, _: Service) -> Iterator[None]:
    for service in rig.services:
        service.power_off()
    for service in rig.services:
        service.start()
    yield


def kill_gateway(rig: Rig, _: Service) -> Iterator[None]:
    rig.application.run("systemctl", "kill", "--signal=KILL", "ddbnode")
    yield


FAULTS: list[Fault] = [kill_node, kill_database, restart, power_off, partition, suspend, power_off_all, kill_gateway]


@contextlib.contextmanager
def clients(log: Path, *command: object) -> Iterator[None]:
    """Runs a program that prints "ready", and judges its history when it receives SIGTERM."""
    log.write_text("")
    process = spawn(log, command, env=os.environ | {"APP_PASSWORD": APP_PASSWORD}, cwd=ROOT / "Tests")
    try:
        wait("the clients begin", lambda: process.poll() is not None or "ready" in log.read_text())
        require(process.poll() is None, log.read_text()[-2000:])
        yield
        process.send_signal(signal.SIGTERM)
        require(process.wait(600) == 0, log.read_text()[-4000:])
    finally:
        kill_group(process)


def linked_homes(rig: Rig, socket: Path) -> list[Path]:
    """Returns a directory for each node in the layout of the campaign, in which the socket for SQL is the gateway's."""
    homes = [rig.home / f"home{service.number}" for service in rig.services]
    for home, service in zip(homes, rig.services, strict=True):
        home.mkdir(exist_ok=True)
        for name, target in (("sql", socket), ("data", service.data)):
            (home / name).unlink(missing_ok=True)
            (home / name).symlink_to(target)
    return homes


def run(rig: Rig, is_long: bool) -> str:
    seed = int(os.environ.get("SEED") or random.randrange(1, 1_000_000))
    print(f"  faults, SEED={seed}")
    dice = random.Random(seed)
    plan = [(fault, True) for fault in FAULTS] + [(dice.choice(FAULTS), dice.random() < 0.7) for _ in range(LONG_ROUNDS * is_long)]
    rig.grant("campaign", "marks", "generated%")
    rig.sql("DROP DATABASE IF EXISTS campaign", "app")
    socket = rig.application.path("/run/mysqld/mysqld.sock")
    homes, logs = linked_homes(rig, socket), [rig.home / "campaign.log", rig.home / "generated.log"]
    databases = [home / "data/mariadb.sock" for home in homes]
    with (clients(logs[0], os.environ["CAMPAIGN"], "clients", "--socket", socket, "--user", "app", *databases),
          clients(logs[1], sys.executable, "-B", "-m", "Generated.load", seed, *homes)):
        for fault, hits_master in plan:
            master = rig.master_service()
            victim = master if hits_master else dice.choice([service for service in rig.services if service is not master])
            began = time.monotonic()
            for _ in fault(rig, victim):
                wait(f"a write succeeds after {fault.__name__}", lambda: not rig.sql("UPDATE campaign.held SET n = n + 1", "app"), 60)
                print(f"  {fault.__name__} of {victim.machine.name}: a write after {time.monotonic() - began:.1f} s")
            rig.wait_until_well()
    rig.verify()
    return f"{len(plan)} faults; " + "; ".join(log.read_text().splitlines()[-1] for log in logs)
