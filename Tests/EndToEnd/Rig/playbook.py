"""The manual's Ansible playbook sets up a cluster in which a node shares the gateway's machine. Its second run changes nothing."""

import os
import re

from ScriptHarness.checks import require
from ScriptHarness.cluster import ROOT
from ScriptHarness.machine import NAME_SERVERS, SWITCH, Machine
from ScriptHarness.network import entered
from ScriptHarness.processes import output
from ScriptHarness.receivers import Webhook
from ScriptHarness.rig import INSTALL, OUTSIDE, Rig, package
from ScriptHarness.roots import install_layer

# The machines have no route to a mirror, so they have all that the packages need.
SOFTWARE = "python3-apt xz-utils mariadb-server-core mariadb-client mariadb-backup libcurl4 ca-certificates libedit2"
# This stands for ssh, whose last two arguments are the host and the command.
REMOTE_SHELL = """#!/bin/bash
exec nsenter --target "$(cat "$(dirname "$0")/${@: -2:1}.leader")" --all env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root sh -c "${@: -1}"
"""


def run(rig: Rig, _: bool) -> str:
    with entered(OUTSIDE):
        layers = install_layer(rig.home / "ansible-layer", rig.node_layers[-1], {}, f"{INSTALL} {SOFTWARE}")
    (share := rig.home / "ansible-share").mkdir()
    share.chmod(0o777)
    machines = [Machine(rig.home, f"host{number}", 20 + number, layers, rig.cgroups, {"/mnt/backup": share}) for number in (1, 2, 3)]
    rig.machines += machines
    for machine in machines:
        rig.hosts[machine.name] = machine.address
        machine.power_on()
        (rig.home / f"{machine.name}.leader").write_text(str(machine.leader))
    (shell := rig.home / "remote-shell").write_text(REMOTE_SHELL)
    shell.chmod(0o755)
    (inventory := rig.home / "inventory.ini").write_text("[nodes]\nhost1\nhost2\nhost3\n[gateways]\nhost3\n")
    with entered(SWITCH):
        receiver = Webhook(NAME_SERVERS[0])
    variables = {"node_package": package(rig.packages, "ddbnode"), "gateway_package": package(rig.packages, "ddbnode-gateway"), "memory": "1G",
                 "repository": "/mnt/backup", "webhook": receiver.url, "ansible_ssh_executable": shell, "ansible_ssh_transfer_method": "piped",
                 "ansible_python_interpreter": "/usr/bin/python3", "ansible_user": "root"}
    command = ["ansible-playbook", "-i", inventory, ROOT / "Docs/Examples/ansible/cluster.yml"]
    command += [f"-e{key}={value}" for key, value in variables.items()]
    environment = os.environ | {"LC_ALL": "C.UTF-8", "ANSIBLE_PIPELINING": "1", "ANSIBLE_HOME": str(rig.home / "ansible")}
    first, second = (sum(map(int, re.findall(r"changed=(\d+)", output(*command, env=environment, seconds=900)))) for _ in range(2))
    require(first and not second, f"the runs have changed {first} and {second} things")
    machines[2].run("ddbnode", "status")
    require(len(receiver.events("test alarm")) == 4, "not every node and gateway has sent one test")
    for machine in machines:
        machine.power_off()
    return f"the first run changed {first} things, and the second none"
