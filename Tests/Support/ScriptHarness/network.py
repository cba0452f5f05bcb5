"""Free loopback ports, and network namespaces that act as separate hosts."""

import contextlib
import ctypes
import socket
import string
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from .checks import CheckError, require


class Host(NamedTuple):
    address: str
    namespace: str | None = None


LOOPBACK = Host("127.0.0.1")


def claim(numbers: Iterable[int]) -> int:
    """Returns a number that no other test process holds. The claim is an abstract socket, which lasts until this process ends."""
    for number in numbers:
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as holder:
            holder.bind(f"\0ddbnode-tests-{number}")
            holder.detach()
            return number
    raise CheckError("every range of ports is taken; wait until other tests have ended")


def free_port(candidates: Iterator[int], offsets: Sequence[int] = (0,)) -> int:
    """Consumes candidates until one is free at every offset."""
    for port in candidates:
        with contextlib.suppress(OSError):
            for offset in offsets:
                with socket.socket() as probe:
                    probe.bind((LOOPBACK.address, port + offset))
            return port
    raise CheckError("no port is free")


def ip(arguments: str) -> bool:
    return subprocess.run(["ip", *arguments.split()], capture_output=True, timeout=300, check=False).returncode == 0


@contextlib.contextmanager
def entered(namespace: str) -> Iterator[None]:
    """Moves this thread into a named network namespace, with the threads and processes that it starts meanwhile."""
    def enter(descriptor: int) -> None:
        require(ctypes.CDLL(None).setns(descriptor, 0) == 0, f"the network namespace {namespace} cannot be entered")

    with open("/proc/thread-self/ns/net") as former, open(f"/run/netns/{namespace}") as wanted:
        enter(wanted.fileno())
        try:
            yield
        finally:
            enter(former.fileno())


class Network:
    """Namespaces on one bridge. The bridge's name ends in the owner's pid, which selects a subnet of the test range 198.18.0.0/15."""

    def __init__(self, bridge: str, host_count: int = 3) -> None:
        pid = int(bridge.lstrip(string.ascii_letters))
        self.bridge, self.subnet = bridge, f"198.{18 + pid // 256 % 2}.{pid % 256}"
        self.hosts = [Host(f"{self.subnet}.{number}", f"{bridge}-{number}") for number in range(1, host_count + 1)]

    def create(self) -> bool:
        """Returns False if namespaces are not available, as for users other than root. Call delete() in either case."""
        steps = [f"link add {self.bridge} up type bridge", f"addr add {self.subnet}.254/24 dev {self.bridge}"]
        for address, name in self.hosts:
            steps += [f"netns add {name}", f"link add {name} up master {self.bridge} type veth peer name eth0 netns {name}"]
            steps += [f"-n {name} addr add {address}/24 dev eth0", f"-n {name} link set eth0 up", f"-n {name} link set lo up"]
        return all(ip(step) for step in steps)

    def delete(self) -> None:
        for host in self.hosts:
            ip(f"netns del {host.namespace}")
        ip(f"link del {self.bridge}")
