"""Three voters in one site, a slave without a vote in another, and two gateways. Each has a network namespace, and each node a file system."""

from __future__ import annotations

import contextlib
import itertools
import json
import re
import signal
import socket
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import Cluster, Node
from ScriptHarness.network import Host, Network, ip
from ScriptHarness.processes import attempt, output

SETTINGS = {
    "cluster": {"secret": "the nodes of a campaign"}, "http": {"listen": "off"},
    "database": {"options": {"innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M", "innodb_lock_wait_timeout": "5"}},
    "failover": {"databaseTimeoutMs": 3000}, "replication": {"ackTimeoutMs": 3000}}
PORT = 7001


class Machine(Node):
    """An operator reaches it through its data directory, whatever the network does."""

    def connect(self) -> socket.socket:
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(5)
        try:
            connection.connect(str(self.data / "node.sock"))
        except OSError:
            connection.close()
            raise
        return connection

    @property
    def sql_socket(self) -> Path:
        return self.data.with_suffix(".sock")

    def command(self, name: str, *arguments: object) -> str:
        return output("ip", "netns", "exec", self.namespace, self.binary, *name.split(), self.data, *arguments, seconds=180)

    def has(self, field: str, text: str) -> bool:
        try:
            return self.is_running and self.status().get(field, "").startswith(text)
        except (CheckError, OSError):
            return False


class Sites:
    def __init__(self, home: Path, binary: str) -> None:
        self.home, self.binary, self.network = home, binary, Network("bridge0", host_count=7)
        self.nodes: list[Machine] = []
        self.gateways: list[Machine] = []
        self.clones: list[Machine] = []
        self.cuts: set[tuple[Machine, Machine]] = set()

    def start(self) -> None:
        require(self.network.create(), "network namespaces cannot be made")
        for number, host in enumerate(self.network.hosts[:4], 1):
            place = {"site": "a"} if number < 4 else {"site": "b", "defaults": {"failover": {"votes": False}}}
            disk = self.mount_disk(number)
            self.nodes.append(Machine(disk, number, self.binary, self.nodes[0] if self.nodes else None, SETTINGS | place, host, PORT))
            self.nodes[-1].log = self.home / f"node{number}.log"
            self.nodes[-1].start().wait_until_serving()
        token = re.findall(r"ddb2:\S+", self.nodes[0].command("token create", "--gateway"))[0]
        key = re.findall(r"ddbkey1:\S+", output(self.binary, "gateway", "key", token))[0]
        for number, host in enumerate(self.network.hosts[4:6], 5):
            gateway = Machine(self.home, number, self.binary, None, {}, host, PORT)
            gateway.settings = {
                "role": "gateway", "peers": [node.address for node in self.nodes], "data": str(gateway.data), "gateway": {"key": key},
                "mysql": {"socket": str(gateway.sql_socket)}, "http": {"listen": "off"}}
            self.gateways.append(gateway)
            gateway.start()
        self.wait_until_well()

    def mount_disk(self, number: int) -> Path:
        image, disk = self.home / f"disk{number}.image", self.home / f"disk{number}"
        disk.mkdir()
        with image.open("wb") as file:
            file.truncate(3 << 30)
        output("mkfs.ext4", "-q", "-O", "^has_journal", image)
        output("mount", "-o", "loop", image, disk)
        return disk

    @property
    def spare_host(self) -> Host:
        return self.network.hosts[6]

    def master(self, among: Iterable[Machine] | None = None) -> Machine:
        nodes = list(among or self.nodes)
        return wait("a node is master", lambda: [node for node in nodes if node.has("role", "master")], 60)[0]

    def wait_until_well(self, voters: str = "1=voter 2=voter 3=voter 4=learner") -> None:
        def check() -> bool:
            for machine in self.nodes + self.gateways:
                status = machine.status()
                require(status["health"].startswith("All is well"), f"{machine.number}: {status['health']}")
                require(status.get("members", voters) == voters, f"{machine.number} has the members {status.get('members')}")
            return True

        wait("all is well", check, 120, 0.3)

    def cut(self, senders: Iterable[Machine], receivers: Iterable[Machine]) -> None:
        """Packets go to a hardware address that nobody has, so only silence shows the fault."""
        for sender, receiver in itertools.product(senders, list(receivers)):
            if sender is not receiver:
                require(ip(f"-n {sender.namespace} neigh replace {receiver.host} lladdr 02:00:00:00:00:ff nud permanent dev eth0"), "a cut failed")
                self.cuts.add((sender, receiver))

    def separate(self, one: list[Machine], other: list[Machine]) -> None:
        self.cut(one, other)
        self.cut(other, one)

    def heal(self, machines: Iterable[Machine] = ()) -> None:
        """Ends the cuts that concern these machines, or all."""
        wanted = set(machines)
        for sender, receiver in [pair for pair in self.cuts if not wanted or wanted & set(pair)]:
            address = json.loads(output("ip", "-j", "-n", receiver.namespace, "link", "show", "eth0"))[0]["address"]
            require(ip(f"-n {sender.namespace} neigh replace {receiver.host} lladdr {address} nud permanent dev eth0"), "a cut did not end")
            self.cuts.remove((sender, receiver))

    @staticmethod
    def reset_links(machine: Machine, peer: Machine) -> None:
        output("ip", "netns", "exec", machine.namespace, "ss", "-K", "-t", "dst", peer.host)

    def remove(self) -> None:
        for node in self.nodes:
            attempt("fsfreeze", "--unfreeze", node.data.parent)
        for machine in self.clones + self.gateways + self.nodes:
            machine.stop(signal.SIGKILL)
        for disk in self.home.glob("disk?"):
            attempt("umount", "--lazy", disk)
        self.network.delete()

    def problems(self) -> str:
        view = Cluster(self.home, {})
        view.nodes = [*self.nodes, *self.gateways]
        return view.problems()


@contextlib.contextmanager
def sites(binary: str, logs: Path) -> Iterator[Sites]:
    """The logs of the last cluster stay in `logs`."""
    with tempfile.TemporaryDirectory(prefix="ddbapps-", ignore_cleanup_errors=True) as home:
        made = Sites(Path(home), binary)
        try:
            made.start()
            yield made
        except (CheckError, OSError) as error:
            raise CheckError(f"{error}\n{made.problems()}") from error
        finally:
            made.remove()
            for log in made.home.glob("*.log"):
                (logs / log.name).write_bytes(log.read_bytes())
