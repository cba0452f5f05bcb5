"""A machine of the rig: a container that boots systemd, with its own root, network namespace and control group."""

import shutil
from collections.abc import Sequence
from pathlib import Path

from .checks import require, wait
from .nameserver import DOMAIN
from .network import ip
from .processes import Child, attempt, kill_group, output, spawn
from .roots import mount_layers

SUBNET = "10.77.0"
# The namespace of the bridge and the name servers. It has no route to anything else.
SWITCH = "switch"
NAME_SERVERS = [f"{SUBNET}.53", f"{SUBNET}.54"]
# The private cgroup2 mount lets the guest boot on a host that still uses cgroup v1. systemd-nspawn takes the cgroup of process 1 for the root.
BOOT = """echo $$ >"$0/cgroup.procs"
    exec unshare --cgroup --pid --fork --mount-proc sh -c 'mount -t cgroup2 none /sys/fs/cgroup && exec "$@"' sh "$@" """


def children(pid: int) -> list[int]:
    return [int(word) for word in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


class Machine:
    def __init__(self, home: Path, name: str, number: int, layers: Sequence[Path], cgroups: Path, shares: dict[str, Path]) -> None:
        """`shares` has the directories that several machines mount, by their paths there."""
        self.name, self.address, self.home, self.shares = name, f"{SUBNET}.{number}", home, shares
        self.root, self.cgroup = home / name, cgroups / name
        self.container: Child | None = None
        self.leader = 0
        self.followers: list[Child] = []
        self.log("ddbnode").touch()
        # Programs of the host that run in this machine's network, and start and end with it.
        self.programs: dict[str, Sequence[object]] = {}
        self.processes: list[Child] = []
        mount_layers(self.root, layers)
        self.write("/etc/hostname", f"{name}\n")
        self.write("/etc/hosts", "127.0.0.1 localhost\n")
        self.write("/etc/resolv.conf", f"search {DOMAIN}\n" + "".join(f"nameserver {address}\n" for address in NAME_SERVERS))
        require(ip(f"netns add {name}") and ip(f"-n {name} link set lo up"), f"{name} gets no network namespace")
        self.plug_in()

    def plug_in(self) -> None:
        steps = [f"-n {SWITCH} link add {self.name} up master bridge type veth peer name eth0 netns {self.name}",
                 f"-n {self.name} address add {self.address}/24 dev eth0", f"-n {self.name} link set eth0 up"]
        require(all(ip(step) for step in steps), f"{self.name} gets no link")

    def set_link(self, is_up: bool) -> None:
        """The switch's port stops forwarding, so that the machine and its peers notice only silence."""
        require(ip(f"-n {SWITCH} link set {self.name} {'master bridge' if is_up else 'nomaster'}"), f"the link of {self.name} does not change")

    def path(self, inside: str) -> Path:
        """The host's path of a file of the machine."""
        return Path(f"/proc/{self.leader}/root{inside}") if inside.startswith("/run/") else self.root / inside.lstrip("/")

    def write(self, inside: str, text: str) -> None:
        self.path(inside).parent.mkdir(parents=True, exist_ok=True)
        self.path(inside).write_text(text)

    def receive(self, file: Path, name: str) -> str:
        shutil.copy(file, self.path(f"/root/{name}"))
        return f"/root/{name}"

    def log(self, program: str) -> Path:
        return self.home / f"{self.name}-{program}.log"

    def entering(self) -> list[object]:
        require(self.container, f"{self.name} is off")
        return ["nsenter", "--target", self.leader, "--all", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"]

    def run(self, *command: object) -> str:
        return output(*self.entering(), *command)

    def attempt(self, *command: object) -> tuple[int, str]:
        return attempt(*self.entering(), *command)

    def shell(self, script: str) -> str:
        return self.run("sh", "-ec", script)

    def add_program(self, name: str, command: Sequence[object]) -> None:
        self.programs[name] = command
        self.processes.append(spawn(self.log(name), ["ip", "netns", "exec", self.name, *command]))

    def remove_programs(self) -> None:
        self.programs = {}
        while self.processes:
            kill_group(self.processes.pop())

    def power_on(self) -> None:
        self.cgroup.mkdir()
        self.set_link(True)
        options = [f"--bind={source}:{target}" for target, source in self.shares.items()]
        self.container = container = spawn(self.log("console"), [
            "sh", "-ec", BOOT, self.cgroup, "systemd-nspawn", "--quiet", "--boot", "--keep-unit", "--register=no", "--resolv-conf=off",
            "--link-journal=no", f"--machine={self.name}", f"--directory={self.root}", f"--network-namespace-path=/run/netns/{self.name}", *options])

        def find_leader() -> list[int]:
            require(container.poll() is None, self.log("console").read_text(errors="replace")[-500:])
            return [pid for nspawn in children(container.pid) for pid in children(nspawn) if Path(f"/proc/{pid}/comm").read_text() == "systemd\n"]

        self.leader = wait(f"{self.name} starts systemd", find_leader, 30, 0.05)[0]
        wait(f"{self.name} boots", lambda: self.run("systemctl", "is-active", "basic.target"))
        units = [f"--unit=ddbnode{suffix}" for suffix in ("", "-node", "-gateway")]
        follower = [*self.entering(), "journalctl", "--boot", "--follow", "--lines=all", "--output=cat", *units]
        self.followers = [spawn(self.log("ddbnode"), follower)]
        for name, command in self.programs.items():
            self.add_program(name, command)

    def power_off(self) -> None:
        """The processes stop at once, and end only without a link, so that no peer learns of the end from a closed connection."""
        if not self.container:
            return
        (self.cgroup / "cgroup.freeze").write_text("1")
        self.set_link(False)
        (self.cgroup / "cgroup.kill").write_text("1")
        for process in self.followers + self.processes:
            kill_group(process)
        self.container.wait(120)
        self.container, self.followers, self.processes = None, [], []
        wait(f"the processes of {self.name} end", lambda: "populated 0" in (self.cgroup / "cgroup.events").read_text(), 120, 0.02)
        output("find", self.cgroup, "-depth", "-type", "d", "-delete")
        # A machine that boots has no connection and no virtual address.
        attempt("ip", "netns", "exec", self.name, "ss", "--kill", "--tcp")
        ip(f"-n {self.name} address flush dev eth0 secondary")

    def set_frozen(self, is_frozen: bool) -> None:
        """Suspends or resumes the machine, as a hypervisor does."""
        self.set_link(not is_frozen)
        (self.cgroup / "cgroup.freeze").write_text(str(int(is_frozen)))
