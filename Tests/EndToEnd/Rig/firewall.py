"""`join` refuses a machine whose node port is closed in either direction, and `doctor` names a port that is closed later."""

import contextlib
from collections.abc import Iterator

from ScriptHarness.checks import require
from ScriptHarness.machine import Machine
from ScriptHarness.network import ip
from ScriptHarness.rig import Rig


@contextlib.contextmanager
def blocked(source: Machine, target: Machine) -> Iterator[None]:
    rule = f"to {target.address} ipproto tcp dport 7001 prohibit"
    require(ip(f"-n {source.name} rule add {rule}"), "the port stays open")
    yield
    require(ip(f"-n {source.name} rule del {rule}"), "the port stays closed")


def refusal(machine: Machine, *arguments: object) -> str:
    code, printed = machine.attempt("ddbnode", *arguments)
    require(code == 1, f"{arguments[0]} exited with {code}: {printed}")
    return printed


def run(rig: Rig, _: bool) -> str:
    rig.make_master(rig.services[0])
    (first, second, third), new = (service.machine for service in rig.services), rig.spare
    new.power_on()
    join = ["join", rig.token(), "--listen", "db4:7001", "--no-start"]
    for source, target, sentence in [(second, new, "db2:7001 cannot connect to"), (new, third, "at db3:7001, which runs")]:
        with blocked(source, target):
            said = refusal(new, *join)
        require(sentence in said and not new.path("/etc/ddbnode/node.json").exists(), said)
    new.run("ddbnode", *join)
    new.shell("rm -r /etc/ddbnode /var/lib/ddbnode")
    new.power_off()

    with blocked(first, third), blocked(second, third):
        for machine in (first, second, third):
            said = refusal(machine, "doctor")
            require("db3:7001 cannot be reached from node 1" in said and "remove" not in said, said)
    rig.wait_until_well()
    return "join and doctor name the closed port"
