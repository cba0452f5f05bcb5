"""The production rig: what Docs/Install.md tells users to build.

Three machines with DNS names run the package's service, with TLS, accounts and backups. A fourth runs a gateway, and a fifth is a spare.
A test runs in the network of the gateway's machine, so its 127.0.0.1:3306 is the application's. scripts/test/rig.sh gives the process
private mount and process namespaces, which take everything along when it ends.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from .checks import CheckError, require, wait
from .cluster import Cluster, Node
from .machine import NAME_SERVERS, SUBNET, SWITCH, Machine
from .nameserver import NameServer
from .network import entered, ip
from .processes import output
from .roots import clean_root, install_layer

# The network namespaces of the application, and of the host, which reaches the package archives.
APPLICATION, OUTSIDE = "app1", "outside"
GATEWAY = ("127.0.0.1", 3306)
ADMIN_PASSWORD, APP_PASSWORD = "the-password-of-admin", "the-password-of-app"
APP = f"app@'{SUBNET}.%'"
BACKUP = ["--repository", "/mnt/backup", "--key-file", "/root/backup.key"]
INSTALL = "apt-get install -y --no-install-recommends"


def package(directory: Path, name: str) -> Path:
    return next(directory.glob(f"{name}_*.deb"))


class Service(Node):
    """A node under the package's unit. Its SQL sessions go through the gateway."""

    account = ("app", APP_PASSWORD)

    def __init__(self, machine: Machine, number: int, directory: str = "/var/lib/ddbnode") -> None:
        super().__init__(machine.home, number, "ddbnode", None, {"authentication": "accounts"}, port=7001, mysql_port=GATEWAY[1])
        self.machine, self.directory, self.address = machine, directory, f"{machine.name}:7001"
        self.data, self.log = machine.path(directory), machine.log("ddbnode")
        self.is_stopped = False

    @property
    def is_running(self) -> bool:
        return self.machine.container is not None and not self.is_stopped

    def start(self) -> Service:
        if self.machine.container:
            self.machine.run("systemctl", "start", "ddbnode")
        else:
            self.machine.power_on()
        self.is_stopped = False
        return self

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        if how == signal.SIGKILL:
            self.machine.run("systemctl", "kill", "--signal=KILL", "ddbnode")
        self.machine.run("systemctl", "stop", "ddbnode")
        self.is_stopped = True

    def power_off(self) -> None:
        self.machine.power_off()

    def set_up(self, *command: object) -> str:
        """Runs `ddbnode init` or `ddbnode join`."""
        self.is_stopped = False
        return self.machine.run("ddbnode", *command, "--listen", self.address, "--memory", "1G", "--data", self.directory)


class Rig(Cluster):
    def __init__(self, home: Path, cgroups: Path, suite: str, packages: Path) -> None:
        super().__init__(home, {})
        self.suite, self.packages, self.cgroups = suite, packages, cgroups
        node_layers, gateway_layers = self.install(clean_root(suite))
        self.node_layers = node_layers
        self.hosts: dict[str, str] = {}
        # Without a MAC address of its own, the bridge takes a port's, and the name servers fall silent when that port leaves.
        steps = [f"netns attach {OUTSIDE} {os.getpid()}", f"netns add {SWITCH}"]
        steps += [f"-n {SWITCH} link add bridge up address 02:00:00:00:00:01 type bridge"]
        steps += [f"-n {SWITCH} address add {address}/24 dev bridge" for address in NAME_SERVERS]
        require(all(ip(step) for step in steps), "the network cannot be created")
        with entered(SWITCH):
            self.name_servers = [NameServer(address, self.hosts) for address in NAME_SERVERS]
        # The sandbox allows the first share by default, and the second only on request.
        self.shares = {"/mnt/backup": home / "share", "/backup": home / "other-share"}
        for share in self.shares.values():
            share.mkdir()
        first, second, third, self.spare = (Machine(home, f"db{number}", number, node_layers, cgroups, self.shares) for number in (1, 2, 3, 4))
        self.application = Machine(home, APPLICATION, 10, gateway_layers, cgroups, {})
        self.machines = [first, second, third, self.spare, self.application]
        self.hosts.update({machine.name: machine.address for machine in self.machines})
        # Debian's installer maps a machine's own name to loopback.
        first.write("/etc/hosts", "127.0.0.1 localhost\n127.0.1.1 db1\n")
        self.services = [Service(first, 1), Service(second, 2), Service(third, 3, "/srv/ddbnode")]
        self.nodes = list(self.services)

    def install(self, clean: Path) -> tuple[list[Path], list[Path]]:
        files = {"node.deb": package(self.packages, "ddbnode"), "gateway.deb": package(self.packages, "ddbnode-gateway")}
        # The gateway's machine has had the node's package, which was removed but not purged.
        former = "dpkg --force-depends -i node.deb; dpkg -r ddbnode"
        with ThreadPoolExecutor() as pool:
            node = pool.submit(install_layer, self.home / "node-layer", clean, files, f"{INSTALL} ./node.deb; apt-get download mariadb-server")
            gateway = pool.submit(install_layer, self.home / "gateway-layer", clean, files, f"{former}; {INSTALL} ./gateway.deb mariadb-client-core")
            return node.result(), gateway.result()

    def add_machine(self, name: str, number: int, layers: Sequence[Path]) -> Machine:
        self.machines.append(machine := Machine(self.home, name, number, layers, self.cgroups, {}))
        self.hosts[name] = machine.address
        return machine

    def boot(self) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(Machine.power_on, [service.machine for service in self.services] + [self.application]))
        self.services[0].machine.run("chown", "ddbnode:", "/mnt/backup")

    def create_cluster(self, *options: object, restoring: bool = False) -> str:
        """Follows the manual. The options go to `init` and `join`. Returns what `init` has printed."""
        first = self.services[0]
        first.machine.shell(f"umask 077; echo {ADMIN_PASSWORD} >/root/password")
        printed = first.set_up("init", *options, *(["--restore", *BACKUP] if restoring else ["--admin-password-file", "/root/password"]))
        for service in self.services[1:]:
            service.set_up("join", re.findall(r"ddb1:\S+", printed)[0], *options)
        self.application.run("ddbnode", "join", self.token("--gateway"), "--gateway")
        if not restoring:
            self.command("backup", "enable", *BACKUP)
            self.sql(f"CREATE USER {APP} IDENTIFIED BY '{APP_PASSWORD}' REQUIRE SSL")
        self.wait_until_well()
        return printed

    def destroy_cluster(self, keeping_backups: bool = False) -> None:
        """Kills the services, and leaves the machines with nothing but the packages."""
        for machine in self.machines:
            machine.remove_programs()
            if machine.container:
                machine.attempt("systemctl", "kill", "--signal=KILL", "ddbnode")
                machine.shell("systemctl disable --now ddbnode; rm -rf /var/lib/ddbnode* /srv/ddbnode/* /etc/ddbnode* "
                              "/etc/systemd/system/ddbnode.service.d /run/systemd/system/ddbnode.service.d; systemctl daemon-reload")
        for share in [] if keeping_backups else self.shares.values():
            output("find", share, "-mindepth", "1", "-delete")

    def command(self, *arguments: object) -> str:
        """Runs the program as root on a machine whose node runs."""
        return next(service for service in self.services if service.is_running).machine.run("ddbnode", *arguments)

    def verify(self, binary: str = "ddbnode") -> None:
        master = self.master_service()
        master.machine.run(binary, "verify", master.directory)

    def token(self, *options: str) -> str:
        return str(re.findall(r"ddb[12]:\S+", self.command("token", "create", *options))[0])

    def sql(self, text: str, user: str = "admin", host: str = GATEWAY[0]) -> str:
        """Runs statements as `admin` or `app`, by default through the gateway."""
        login = [f"-h{host}", f"-u{user}", f"-p{ADMIN_PASSWORD if user == 'admin' else APP_PASSWORD}"]
        return output("mariadb", "--no-defaults", "--ssl", "--disable-ssl-verify-server-cert", "--connect-timeout=20", *login, "-Ne", text).strip()

    def grant(self, *databases: str) -> None:
        """The account `app` has no global privilege. It gets all privileges on the databases that match these patterns."""
        self.sql("; ".join(f"GRANT ALL ON `{name}`.* TO {APP}" for name in databases))

    def wait_until_well(self) -> None:
        self.status()

    def status(self) -> dict[str, Any]:
        """Waits until the cluster is healthy, which means that any one node may fail."""
        status: dict[str, Any] = json.loads(wait("the cluster is healthy", lambda: self.command("status", "--json"), 180, 0.3))
        return status

    def master_service(self) -> Service:
        master = self.master()
        return next(service for service in self.services if service is master)

    def make_master(self, service: Service) -> None:
        self.wait_until_well()
        if self.master() is not service:
            self.command("switchover", "--to", service.machine.name, "--yes")
        self.wait_until_well()

    def check_no_crash(self) -> None:
        """systemd restarts a program that has crashed, so a scenario may not notice. Tests and the watchdog send KILL and ABRT."""
        for machine in self.machines:
            text = log.read_text(errors="replace") if (log := machine.log("ddbnode")).exists() else ""
            signals = re.findall(r"Main process exited, code=(?:killed|dumped), status=\d+/(\w+)", text)
            crashes = [name for name in signals if name not in ("KILL", "TERM", "ABRT")]
            crashes += ["ABRT"] * (signals.count("ABRT") - text.count("Watchdog timeout"))
            require(not crashes, f"ddbnode has crashed on {machine.name} with SIG{', SIG'.join(crashes)}")

    def problems(self) -> str:
        gateway = self.application.log("ddbnode").read_text(errors="replace").splitlines()[-4:]
        return "\n".join([super().problems(), *(f"  gateway: {line[:400]}" for line in gateway)])


@contextlib.contextmanager
def rig(suite: str, packages: Path, keep: Path | None = None) -> Iterator[Rig]:
    """Yields booted machines without a cluster. A failure quotes the logs, and copies them to `keep`."""
    mounts: Sequence[list[str]] = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    hierarchy = next((fields[1] for fields in mounts if fields[2] == "cgroup2"), None)
    require(hierarchy, "systemd-nspawn needs cgroup v2")
    home = Path(tempfile.mkdtemp(prefix="ddbrig-", dir=os.environ.get("RIG_DISKS", "/var/tmp")))
    cgroups, created = Path(f"{hierarchy}/{home.name}"), None
    cgroups.mkdir()
    try:
        created = Rig(home, cgroups, suite, packages)
        created.boot()
        with entered(APPLICATION):
            yield created
    except CheckError as error:
        if created and keep:
            keep.mkdir(parents=True, exist_ok=True)
            output("cp", *home.glob("*.log"), keep)
            for service in created.services:
                with contextlib.suppress(OSError):
                    (keep / f"{service.machine.name}-mariadb.log").write_bytes((service.data / "mariadb.log").read_bytes())
        raise CheckError(f"{error}\n{created.problems() if created else ''}") from error
    finally:
        for machine in created.machines if created else []:
            machine.power_off()
            output("umount", "--lazy", machine.root)
        cgroups.rmdir()
        output("rm", "-rf", "--one-file-system", home)
