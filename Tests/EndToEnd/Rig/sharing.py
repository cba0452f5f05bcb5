"""A PHP application moves to two new nodes, makes its machine the third, fails over to it and away, and leaves to it.

The commands are those of the manual. The application's machine begins with the gateway's package of the latest release.
"""

import json
import re
import time
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.machine import SUBNET, Machine
from ScriptHarness.network import entered
from ScriptHarness.releases import LATEST, release_packages
from ScriptHarness.rig import APP_PASSWORD, INSTALL, OUTSIDE, Rig, Service, package

from .lifetime import FROM, LOGIN, Shop, take_over
from .operations import expect

DUMPER = """CREATE USER dump@localhost IDENTIFIED BY 'a password'; GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES ON *.* TO dump@localhost"""
DUMP = "mariadb-dump --all-databases --single-transaction --routines --events | tail -n 1"


def main_process(machine: Machine) -> str:
    return machine.run("systemctl", "show", "--value", "--property=MainPID", "ddbnode")


def require_repeatable(machine: Machine, *words: str) -> None:
    printed = machine.shell(f"ddbnode {' '.join(words)} --json 2>/dev/null")
    require(json.loads(printed)["changed"] is False, f"a second {words[0]} has changed something: {printed}")


def move_in(rig: Rig, shop: Shop) -> None:
    first, machine = rig.services[0].machine, shop.machine
    first.shell("umask 077; echo 'a password' >/root/source.password")
    require("root@localhost" in rig.command("import", "check", *FROM), "the check says nothing of root's jobs")
    machine.run("mariadb", "-e", DUMPER)
    machine.write("/root/.my.cnf", '[mariadb-dump]\nuser = dump\npassword = "a password"\n')
    machine.run("ddbnode", "join", rig.token("--gateway"), "--gateway", "--mysql-listen", "127.0.0.1:3307", "--mysql-socket", "off")
    rig.command("import", "start", *FROM)
    rig.command("gateway", "allow", "shop@localhost", "dump@localhost")
    require_repeatable(first, "gateway", "allow", "shop@localhost", "dump@localhost")
    take_over(rig, shop)
    rig.command("import", "finish", "--yes")
    machine.run("systemctl", "disable", "--now", "mariadb")
    expect("Dump completed", machine, DUMP)


def add_node(rig: Rig, machine: Machine) -> None:
    gateway = main_process(machine)
    files = [machine.receive(package(rig.packages, name), f"new-{name}.deb") for name in ("ddbnode", "ddbnode-gateway")]
    machine.shell(f"DEBIAN_FRONTEND=noninteractive {INSTALL} {' '.join(files)}")
    join = ["join", rig.token(), "--listen", "shop:7001", "--memory", "1G"]
    expect("belongs to this machine's gateway", machine, f"ddbnode {' '.join(join)} --config /etc/ddbnode/node.json --force", succeeds=False)
    expect("ddbnode-node", machine, f"ddbnode {' '.join(join)}")
    expect("is a node already", machine, f"ddbnode {' '.join(join)}", succeeds=False)
    require_repeatable(machine, *join, "--if-needed")
    require_repeatable(machine, "join", "none", "--gateway", "--if-needed")
    require_repeatable(machine, "gateway", "take-over", "--if-needed")
    expect("All is well", machine, "ddbnode status")
    findings = machine.attempt("ddbnode", "doctor")[1]
    require("masterListen" not in findings, f"doctor advises the gateway's port for the node: {findings}")
    configuration = machine.path("/etc/ddbnode-node/node.json")
    text = configuration.read_text()
    configuration.write_text(re.sub(r'("masterListen": *)"off"', r'\1"0.0.0.0:3306"', text))
    expect("could not listen", machine, "ddbnode restart 3 --yes", succeeds=False)
    configuration.write_text(text)
    require(main_process(machine) == gateway, "the gateway was restarted")


def fail_over_and_away(rig: Rig, shop: Shop) -> None:
    def master() -> str:
        return str(next(node["address"] for node in rig.status()["nodes"] if node["role"] == "master"))

    for _ in range(10):
        if master() == "shop:7001":
            break
        old: Service = next(service for service in rig.services if service.address == master())
        old.power_off()
        shop.await_writes()
        old.start()
    require(master() == "shop:7001", "the application's machine was never elected")
    shop.await_writes()
    require(shop.sql("SELECT CURRENT_USER()") == f"shop@{shop.machine.address}", "the login has another host on this master")
    expect("Dump completed", shop.machine, DUMP)
    shop.machine.run("systemctl", "kill", "--signal=KILL", "ddbnode-node")
    shop.await_writes()
    rig.wait_until_well()


def leave(rig: Rig, shop: Shop, errorless_since: float) -> int:
    machine = shop.machine
    if "shop:7001" not in [node["address"] for node in rig.status()["nodes"] if node["role"] == "master"]:
        rig.command("switchover", "--to", "shop", "--yes")
    orders = shop.stop(errorless_since)
    for service in rig.services:
        service.machine.run("systemctl", "disable", "--now", "ddbnode")
    wait("the master has stepped down", lambda: "unsettled=" in machine.path("/var/lib/ddbnode-node/node.state").read_text())
    machine.shell("""systemctl disable --now ddbnode ddbnode-node ddbnode-gateway; mv /var/lib/mysql /var/lib/mysql.old
        ddbnode export --datadir /var/lib/mysql --defaults-file /etc/mysql/mariadb.conf.d/90-export.cnf --yes; systemctl enable --now mariadb""")
    shop.sql("INSERT INTO old VALUES ('after')")
    found = {int(number) for number in machine.run(*LOGIN[:1], "-h127.0.0.1", *LOGIN[1:], "SELECT id FROM orders").split()}
    require(orders <= found, f"{len(orders - found)} acknowledged orders are lost")
    require("ddbnode" not in machine.run("mariadb", "-e", "SELECT User FROM mysql.user"), "an account of the node has stayed")
    expect("", machine, "grep -rl take-over /etc/mysql /etc/systemd", succeeds=False)
    return len(orders)


def check_removal(machine: Machine) -> None:
    expect("ddbnode ", machine, "dpkg --purge ddbnode; dpkg --verify ddbnode-gateway; ddbnode --version")
    expect("", machine, "dpkg --purge ddbnode-gateway >/dev/null; dpkg-divert --list | grep ddbnode || ls /usr/bin/ddbnode", succeeds=False)


def check_gateway_beside_node(rig: Rig) -> None:
    """The roles come in the other order, and the gateway leaves again."""
    machine = rig.services[1].machine
    node = main_process(machine)
    machine.run("dpkg", "-i", machine.receive(package(rig.packages, "ddbnode-gateway"), "gateway.deb"))
    expect("service ddbnode-gateway", machine, f"ddbnode join {rig.token('--gateway')} --gateway")
    rig.make_master(rig.services[1])
    expect(f"@{SUBNET}.%", machine, f"mariadb -uapp -p{APP_PASSWORD} -Ne 'SELECT CURRENT_USER()'")
    machine.run("dpkg", "--purge", "ddbnode-gateway")
    expect("inactive", machine, "systemctl is-active ddbnode-gateway", succeeds=False)
    require(main_process(machine) == node, "the node was restarted")
    rig.wait_until_well()


def check_replaced_package(rig: Rig, former: Path) -> None:
    """The gateway's package of the latest release conflicts with the node's, so apt removes it."""
    machine = rig.spare
    machine.power_on()
    machine.shell(f"dpkg -r ddbnode; dpkg -i {machine.receive(package(former, 'ddbnode-gateway'), 'gateway.deb')}")
    machine.run("ddbnode", "join", rig.token("--gateway"), "--gateway")
    machine.shell(f"DEBIAN_FRONTEND=noninteractive {INSTALL} {machine.receive(package(rig.packages, 'ddbnode'), 'node.deb')}")
    wait("the gateway serves again", lambda: machine.run("mariadb", "-uapp", f"-p{APP_PASSWORD}", "-e", "SELECT 1"))
    machine.run("systemctl", "is-enabled", "ddbnode")
    rig.wait_until_well()


def run(rig: Rig, _: bool) -> str:
    with entered(OUTSIDE):
        former = release_packages(LATEST)
    check_gateway_beside_node(rig)
    check_replaced_package(rig, former)
    rig.destroy_cluster()
    rig.nodes.pop()
    rig.services.pop()
    printed = rig.services[0].set_up("init")
    require("all addresses" in printed and "http://db1:7201/" in printed, f"init does not say what it binds: {printed}")
    rig.services[1].set_up("join", rig.token())
    shop = Shop(rig, former)
    move_in(rig, shop)
    began = shop.await_writes()
    add_node(rig, shop.machine)
    fail_over_and_away(rig, shop)
    seconds = time.time() - began
    count = leave(rig, shop, began)
    check_removal(shop.machine)
    return f"the application lost none of {count} orders, and saw no error in the {seconds:.0f} s after the cutover"
