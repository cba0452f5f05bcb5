"""Three database machines and an application's machine, each in a network namespace, set up with the manual's commands."""

import contextlib
import json
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.network import Host, Network, ip
from ScriptHarness.processes import Child, kill_group, spawn, start_ticks

SKIPPED = 77
PASSWORD = "a-password-for-tests"


class Machine:
    def __init__(self, home: Path, host: Host, binary: str) -> None:
        self.address, self.namespace, self.binary = host.address, str(host.namespace), binary
        self.home = home / self.address
        self.home.mkdir()
        self.data, self.config = self.home / "data", self.home / "node.json"
        self.services: dict[str, Sequence[object]] = {}
        self.processes: list[Child] = []

    def run(self, *command: object) -> str:
        words = ["ip", "netns", "exec", self.namespace, *map(str, command)]
        result = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=180, check=False)
        require(result.returncode == 0, f"{' '.join(words[4:7])} failed: {result.stdout[-1000:]}{result.stderr[-1000:]}")
        return result.stdout

    def set_up(self, *command: object) -> str:
        """Runs `ddbnode init` or `ddbnode join`, and starts the service."""
        output = self.run(self.binary, *command, "--config", self.config, "--data", self.data, "--no-start")
        self.add_service("ddbnode", [self.binary, "--config", self.config, "--no-console"])
        return output

    def add_service(self, name: str, command: Sequence[object]) -> None:
        self.services[name] = command
        self.processes.append(spawn(self.log(name), ["ip", "netns", "exec", self.namespace, *command]))

    def log(self, name: str) -> Path:
        return self.home / f"{name}.log"

    def power_off(self) -> None:
        """The link goes down first, so that no peer learns of the end from a closed connection."""
        require(ip(f"link set {self.namespace} down"), "the link stays up")
        databases = [int(file.read_text()) for file in self.data.glob("mariadb/*.pid")]
        while self.processes:
            kill_group(self.processes.pop())
        wait("the database exits", lambda: all(start_ticks(pid) is None for pid in databases), 30)
        # A machine that boots has no virtual address.
        ip(f"-n {self.namespace} address flush dev eth0 secondary")

    def power_on(self) -> None:
        require(ip(f"link set {self.namespace} up"), "the link stays down")
        for name, command in self.services.items():
            self.add_service(name, command)


class Site:
    def __init__(self, machines: list[Machine], subnet: str) -> None:
        *self.nodes, self.application = machines
        self.subnet = subnet

    def create_cluster(self, *options: object) -> None:
        first, password = self.nodes[0], self.nodes[0].home / "password"
        password.touch(0o600)
        password.write_text(PASSWORD)
        output = first.set_up("init", "--listen", f"{first.address}:7001", "--memory", "512M", "--admin-password-file", password, *options)
        wait("the first node listens", lambda: self.sql("DO 1", first.address) == "")
        for node in self.nodes[1:]:
            node.set_up("join", re.findall(r"ddb1:\S+", output)[0], "--listen", f"{node.address}:7001", "--memory", "512M", *options)
        self.wait_until_healthy()

    def sql(self, text: str, host: str) -> str:
        options = ["--no-defaults", "--ssl", "--connect-timeout=2", f"-h{host}", "-uadmin", f"-p{PASSWORD}"]
        return self.application.run("mariadb", *options, "-Ne", text)

    def command(self, name: str, *arguments: object) -> str:
        node = next(node for node in self.nodes if node.processes)
        return node.run(node.binary, *name.split(), node.data, *arguments)

    def wait_until_healthy(self) -> dict[str, Any]:
        """Returns the cluster's status. The command exits with 0 only if a node may fail."""
        status: dict[str, Any] = json.loads(wait("the cluster is healthy", lambda: self.command("status", "--json"), 180, 0.5))
        return status

    def make_master(self, machine: Machine) -> None:
        node = next(node for node in self.wait_until_healthy()["nodes"] if node["address"] == f"{machine.address}:7001")
        if node["role"] != "master":
            self.command("switchover", "--to", node["id"], "--yes")
        self.wait_until_healthy()


@contextlib.contextmanager
def site(binary: str) -> Iterator[Site]:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    network = Network(f"ddbgw{os.getpid()}", host_count=4)
    machines: list[Machine] = []
    with tempfile.TemporaryDirectory(prefix="ddbgateway-", ignore_cleanup_errors=True) as home:
        try:
            if not network.create():
                print("this part needs root and network namespaces")
                raise SystemExit(SKIPPED)
            machines += [Machine(Path(home), host, binary) for host in network.hosts]
            yield Site(machines, network.subnet)
        except CheckError as error:
            logs = [f"\n--- {log}\n{log.read_text(errors='replace')[-1500:]}" for machine in machines for log in machine.home.glob("*.log")]
            raise CheckError(f"{error}{''.join(logs)}\n{error}") from error
        finally:
            for machine in machines:
                for process in machine.processes:
                    kill_group(process)
            network.delete()
