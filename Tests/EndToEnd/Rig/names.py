"""The cluster and its gateway work while name servers are silent, also through restarts, and follow a name to another address."""

import time

from ScriptHarness.checks import require, wait
from ScriptHarness.machine import SUBNET
from ScriptHarness.network import ip
from ScriptHarness.rig import Rig

# The resolver waits 5 s for each silent server, and an election with its takeover takes about 2 s.
FAILOVER_SECONDS_MAX = 10
LOGINS = 40


def fail_over(rig: Rig, row: int) -> float:
    """Powers the master off and on again, and returns the seconds until a new session has written."""
    master = rig.master_service()
    master.power_off()
    began = time.monotonic()
    rig.sql(f"INSERT INTO names.t VALUES ({row})", "app")
    seconds = time.monotonic() - began
    require(seconds < FAILOVER_SECONDS_MAX, f"the write took {seconds:.1f} s")
    master.start()
    rig.wait_until_well()
    return seconds


def check_logins(rig: Rig) -> None:
    server = rig.name_servers[-1]
    before = len(server.queries)
    for _ in range(LOGINS):
        rig.sql("DO 1", "app")
    # The periodic lookups ask for two record types of each member.
    asked = [name for client, name in server.queries[before:] if client == rig.application.address or b"in-addr" in name]
    require(len(asked) <= 2 * len(rig.services), f"{LOGINS} logins have caused {len(asked)} queries")


def join(rig: Rig) -> None:
    """No member has looked the new machine's name up before."""
    rig.spare.power_on()
    rig.spare.run("ddbnode", "join", rig.token(), "--listen", "db4:7001", "--memory", "1G")
    rig.services[0].machine.run("ddbnode", "remove", "db4", "--yes")
    rig.spare.shell("systemctl disable --now ddbnode; rm -r /etc/ddbnode /var/lib/ddbnode")
    rig.spare.power_off()
    rig.wait_until_well()


def move(rig: Rig) -> None:
    """A slave gets another address under its name, as a pod does, and then becomes master."""
    service = next(service for service in rig.services if service is not rig.master())
    machine, former = service.machine, service.machine.address
    for address in (f"{SUBNET}.77", former):
        service.power_off()
        machine.address = rig.hosts[machine.name] = address
        require(ip(f"-n {machine.name} address flush dev eth0") and ip(f"-n {machine.name} address add {address}/24 dev eth0"), "it stays")
        service.start()
        rig.make_master(service)
        wait("the gateway follows", lambda: rig.sql("SELECT COUNT(*) FROM names.t", "app"), 30)


def run(rig: Rig, is_long: bool) -> str:
    rig.grant("names")
    rig.sql("CREATE DATABASE names; CREATE TABLE names.t (i INT PRIMARY KEY)", "app")
    check_logins(rig)
    rig.name_servers[0].is_silent = True
    times = [fail_over(rig, 1)]
    if is_long:
        join(rig)
    rig.name_servers[1].is_silent = True
    rig.application.run("systemctl", "restart", "ddbnode")
    times.append(fail_over(rig, 2))
    for server in rig.name_servers:
        server.is_silent = False
    if is_long:
        move(rig)
    return f"a write waited {times[0]:.1f} s for a new master with one silent name server, and {times[1]:.1f} s with both"
