"""The manual's keepalived example moves its address away from a machine that is off or cannot serve, and otherwise leaves it alone."""

import signal
import time

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.machine import SUBNET
from ScriptHarness.processes import output
from ScriptHarness.rig import Rig, Service

EXAMPLE = ROOT / "Docs/Examples/keepalived/keepalived.conf"


def run(rig: Rig, _: bool) -> str:
    address = f"{SUBNET}.100"
    rig.destroy_cluster()
    rig.create_cluster("--mysql-master-listen", "0.0.0.0:3306", "--http-listen", "0.0.0.0:7201")
    for node in rig.services:
        config = rig.home / "keepalived.conf"
        config.write_text(EXAMPLE.read_text().replace("192.0.2.100", address))
        # Each start gets an empty /run for its PID files, as after a boot.
        script = 'mount -t tmpfs none /run && exec keepalived --dont-fork --log-console --no-syslog --vrrp --use-file "$0"'
        node.machine.add_program("keepalived", ["sh", "-c", script, config])

    def holder() -> Service:
        def find() -> list[Service]:
            found = [node for node in rig.services if node.machine.container and f"{address}/" in output("ip", "-n", node.machine.name, "address")]
            return found if len(found) == 1 else []

        return wait("one machine has the address", find)[0]

    def write(value: int) -> float:
        began = time.monotonic()
        wait("the address serves", lambda: rig.sql(f"REPLACE INTO d.t VALUES ({value})", host=address) == "", 60)
        return time.monotonic() - began

    first = holder()
    rig.sql("CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)", host=address)
    other = next(node for node in rig.services if node is not first)
    rig.make_master(other)
    other.power_off()
    write(1)
    other.start()
    rig.make_master(first)
    require(holder() is first, "the address has moved although its machine could serve")

    first.power_off()
    after_power = write(2)
    first.start()
    rig.wait_until_well()
    second = holder()
    require(second is not first, "the address has moved back")

    second.stop(signal.SIGKILL)
    after_kill = write(3)
    require(holder() is not second, "the address has stayed on a machine without a node")
    require(rig.sql("SELECT id FROM d.t", host=address).split() == ["1", "2", "3"], "a write is missing")
    for node in rig.services:
        node.machine.remove_programs()
    second.start()
    rig.wait_until_well()
    return f"the address served again {after_power:.1f} s after a power failure of the master, and {after_kill:.1f} s after its node was killed"
