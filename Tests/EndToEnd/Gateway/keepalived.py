"""The manual's keepalived example moves its address away from a machine that is off or cannot serve, and otherwise leaves it alone."""

import signal
import sys
import time
from pathlib import Path

from machines import Machine, Site, site
from ScriptHarness.checks import exit_on_failure, require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import stop

EXAMPLE = ROOT / "Docs/Examples/keepalived/keepalived.conf"


def check(machines: Site) -> None:
    address = f"{machines.subnet}.100"
    machines.create_cluster("--mysql-master-listen", "0.0.0.0:3306", "--http-listen", "0.0.0.0:7201")
    for node in machines.nodes:
        config = node.home / "keepalived.conf"
        config.write_text(EXAMPLE.read_text().replace("192.0.2.100", address))
        # Each start gets an empty /run for its PID files, as after a boot.
        script = 'mount -t tmpfs none /run && exec keepalived --dont-fork --log-console --no-syslog --vrrp --use-file "$0"'
        node.add_service("keepalived", ["sh", "-c", script, config])

    def holder() -> Machine:
        def find() -> list[Machine]:
            found = [node for node in machines.nodes if node.processes and f"{address}/" in node.run("ip", "-4", "address")]
            return found if len(found) == 1 else []

        return wait("one machine has the address", find)[0]

    def write(value: int) -> float:
        began = time.monotonic()
        wait("the address serves", lambda: machines.sql(f"REPLACE INTO d.t VALUES ({value})", address) == "", 60)
        return time.monotonic() - began

    first = holder()
    machines.sql("CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)", address)
    other = next(node for node in machines.nodes if node is not first)
    machines.make_master(other)
    other.power_off()
    write(1)
    other.power_on()
    machines.make_master(first)
    require(holder() is first, "the address has moved although its machine could serve")

    first.power_off()
    print(f"the address served again {write(2):.1f} s after its machine, the master, was powered off")
    first.power_on()
    machines.wait_until_healthy()
    second = holder()
    require(second is not first, "the address has moved back")

    stop(second.processes[:1], signal.SIGKILL)
    print(f"the address served again {write(3):.1f} s after its node was killed")
    require(holder() is not second, "the address has stayed on a machine without a node")
    require(machines.sql("SELECT id FROM d.t", address).split() == ["1", "2", "3"], "a write is missing")


if __name__ == "__main__":
    with exit_on_failure("gateway"), site(str(Path(sys.argv[1]).resolve())) as created:
        check(created)
