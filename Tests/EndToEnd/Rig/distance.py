"""Measures what a slave without a vote, 40 ms away in each direction, adds to the latency of commits.

MINUTES sets the duration. The slave is stopped and started in turns. It has the lowest CPU priority and its data in memory, because a real
one would not share the master's cores and disk.
"""

import fcntl
import itertools
import os
import select
import statistics
import struct
import time
from collections import deque
from multiprocessing import Process

from ScriptHarness.checks import require, wait
from ScriptHarness.machine import SWITCH, Machine
from ScriptHarness.network import entered, ip
from ScriptHarness.rig import Rig, Service

DELAY_SECONDS = 0.04
COMMITS_PER_SECOND = 200
TURN_SECONDS = 10
TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002


def open_tap(name: str) -> int:
    descriptor = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH", name.encode(), TAP_WITHOUT_HEADER))
    return descriptor


def relay(near: int, far: int) -> None:
    """Passes Ethernet frames between two devices after the delay. It needs no netem, which some kernels lack."""
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    frames: deque[tuple[float, int, bytes]] = deque(maxlen=100_000)
    while True:
        for source in select.select([near, far], [], [], max(0, frames[0][0] - time.monotonic()) if frames else None)[0]:
            frames.append((time.monotonic() + DELAY_SECONDS, far if source == near else near, os.read(source, 65536)))
        while frames and frames[0][0] <= time.monotonic():
            os.write(*frames.popleft()[1:])


def move_away(machine: Machine) -> Process:
    name = machine.name
    require(ip(f"-n {SWITCH} link del {name}"), "the link stays")
    with entered(SWITCH):
        near = open_tap(name)
    with entered(name):
        ends = near, open_tap("eth0")
    steps = [f"-n {SWITCH} link set {name} up", f"-n {name} addr add {machine.address}/24 dev eth0", f"-n {name} link set eth0 up"]
    require(all(ip(step) for step in steps), "the distant link cannot be made")
    process = Process(target=relay, args=ends, daemon=True)
    process.start()
    for descriptor in ends:
        os.close(descriptor)
    return process


def measure(master: Service) -> list[float]:
    """Returns the milliseconds that each of one client's inserts has taken."""
    with master.connect() as connection:
        stream, times, start = connection.makefile("rwb"), [], time.monotonic()
        for number in range(TURN_SECONDS * COMMITS_PER_SECOND):
            time.sleep(max(0, start + number / COMMITS_PER_SECOND - time.monotonic()))
            before = time.perf_counter()
            stream.write(b"INSERT INTO d.t VALUES ()\n")
            stream.flush()
            reply = next(line for line in stream if line.startswith((b"OK", b"ERR")))
            times.append((time.perf_counter() - before) * 1000)
            require(reply.startswith(b"OK"), reply.decode())
        return times


def run(rig: Rig, _: bool) -> str:
    rig.destroy_cluster()
    rig.create_cluster("--site", "a")
    master, remote = rig.services[0], Service(rig.spare, 4, "/srv/ddbnode")
    rig.sql("CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY)")
    link = move_away(rig.spare)
    rig.spare.power_on()
    rig.spare.run("mount", "-t", "tmpfs", "none", "/srv")
    rig.spare.write("/run/systemd/system/ddbnode.service.d/idle.conf", "[Service]\nCPUSchedulingPolicy=idle\n")
    remote.set_up("join", rig.token(), "--site", "b", "--no-vote")

    def turn(has_remote: bool) -> list[float]:
        if has_remote and not remote.is_running:
            remote.start()
            wait("the distant slave has caught up", lambda: len(rig.status()["nodes"]) == 4, 180)
        if remote.is_running and not has_remote:
            remote.stop()
        return measure(master)

    turn(True)
    turns: dict[bool, list[list[float]]] = {False: [], True: []}
    # The order alternates, so that a drift of the machine's speed favors neither side.
    order = itertools.cycle([(True, False), (False, True)])
    minutes = float(os.environ.get("MINUTES", "1"))
    for _round in range(max(2, int(minutes))):
        for has_remote in next(order):
            turns[has_remote].append(turn(has_remote))
    ratios = sorted(statistics.median(far) / statistics.median(near) for far, near in zip(turns[True], turns[False], strict=True))
    for has_remote, name in [(False, "without"), (True, "with")]:
        cuts = statistics.quantiles(itertools.chain(*turns[has_remote]), n=100)
        print(f"{name} the distant slave: median {cuts[49]:.3f} ms, p99 {cuts[98]:.3f} ms", flush=True)
    print(f"ratio of the medians in {len(ratios)} pairs: {statistics.median(ratios):.3f} ({ratios[0]:.3f} to {ratios[-1]:.3f})", flush=True)

    deadline = time.monotonic() + 60 * minutes
    while time.monotonic() < deadline:
        require(statistics.median(turn(True)) < 1000 * DELAY_SECONDS, "commits wait for the distant slave")
    epochs = {machine.run("ddbnode", "console", "-e", ".role").split("epoch=")[1].split()[0] for machine in rig.machines[:4]}
    require(epochs == {"1"}, f"there was an election: the epochs are {epochs}")
    rig.command("remove", "db4", "--yes")
    rig.spare.shell("systemctl disable --now ddbnode; rm -r /etc/ddbnode /etc/systemd/system/ddbnode.service.d")
    rig.spare.power_off()
    link.kill()
    link.join()
    rig.spare.plug_in()
    return f"no election in {minutes:g} further minutes"
