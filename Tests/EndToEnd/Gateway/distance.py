"""Measures what a slave without a vote, 40 ms away in each direction, adds to the latency of commits. usage: distance.py DDBNODE

MINUTES sets the duration. The slave is stopped and started in turns. It has the lowest CPU priority and its data in memory, because a real
one would not share the master's cores and disk.
"""

import fcntl
import itertools
import os
import re
import select
import socket
import statistics
import struct
import sys
import tempfile
import time
from collections import deque
from multiprocessing import Process
from pathlib import Path

from machines import Machine, Site, site
from ScriptHarness.checks import require, wait
from ScriptHarness.network import ip
from ScriptHarness.processes import kill_group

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
    bridge, name = machine.namespace.rsplit("-", 1)[0], machine.namespace
    require(ip(f"link del {name}"), "the link stays")
    ends = open_tap(name), open_tap(f"{bridge}-t")
    steps = [f"link set {name} up master {bridge}", f"link set {bridge}-t netns {name}"]
    steps += [f"-n {name} addr add {machine.address}/24 dev {bridge}-t", f"-n {name} link set {bridge}-t up"]
    require(all(ip(step) for step in steps), "the distant link cannot be made")
    process = Process(target=relay, args=ends, daemon=True)
    process.start()
    return process


def measure(master: Machine) -> list[float]:
    """Returns the milliseconds that each of one client's inserts has taken."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(master.data / "node.sock"))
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


def run(here: Site, memory: Path) -> None:
    master, remote = here.nodes[0], here.application
    here.create_cluster("--site", "a")
    here.sql("CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY)", master.address)
    link = move_away(remote)
    remote.data = memory / "data"
    token = re.findall(r"ddb1:\S+", here.command("token create"))[0]
    options = ["--listen", f"{remote.address}:7001", "--memory", "512M", "--config", remote.config, "--data", remote.data, "--no-start"]
    remote.run(remote.binary, "join", token, "--site", "b", "--no-vote", *options)

    def turn(has_remote: bool) -> list[float]:
        if has_remote and not remote.processes:
            remote.add_service("ddbnode", ["chrt", "--idle", "0", remote.binary, "--config", remote.config, "--no-console"])
            wait("the distant slave has caught up", lambda: len(here.wait_until_healthy()["nodes"]) == 4, 180)
        while remote.processes and not has_remote:
            remote.run(remote.binary, "console", remote.data, "-e", ".shutdown")
            wait("it has stopped", lambda: not list(remote.data.glob("mariadb/*.pid")), 60)
            kill_group(remote.processes.pop())
        return measure(master)

    turn(True)
    turns: dict[bool, list[list[float]]] = {False: [], True: []}
    # The order alternates, so that a drift of the machine's speed favors neither side.
    order = itertools.cycle([(True, False), (False, True)])
    minutes = float(os.environ.get("MINUTES", "1"))
    for _ in range(max(2, int(minutes))):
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
    epochs = {node.run(node.binary, "console", node.data, "-e", ".role").split("epoch=")[1].split()[0] for node in [*here.nodes, remote]}
    require(epochs == {"1"}, f"there was an election: the epochs are {epochs}")
    print(f"no election in {minutes:g} further minutes")
    link.kill()


with tempfile.TemporaryDirectory(prefix="ddbdistance-", dir="/dev/shm", ignore_cleanup_errors=True) as directory, site(sys.argv[1]) as machines:
    run(machines, Path(directory))
