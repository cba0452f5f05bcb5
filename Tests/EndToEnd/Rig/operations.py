"""An operator's work with the package: its files, an upgrade, backups, rotations, a new machine, a second site and its removal."""

import contextlib
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from Generated.client import Client
from ScriptHarness.checks import require, wait
from ScriptHarness.machine import Machine
from ScriptHarness.processes import output
from ScriptHarness.rig import ADMIN_PASSWORD, BACKUP, GATEWAY, Rig, package

ROWS_MAX = 50_000
PROGRAM = 'readlink /proc/"$(systemctl show --value --property MainPID ddbnode)"/exe'


def expect(text: str, machine: Machine, script: str, succeeds: bool = True) -> None:
    code, printed = machine.attempt("sh", "-ec", script)
    require((code == 0) == succeeds and text in printed, f"on {machine.name}, {script} exits with {code}; '{text}' is expected: {printed[-1500:]}")


@contextlib.contextmanager
def writing(rig: Rig) -> Iterator[None]:
    """One session inserts rows through the gateway during the block. It must see no error, and lose no row."""
    def write() -> int:
        with Client(GATEWAY, user="admin", password=ADMIN_PASSWORD) as client:
            for count in range(ROWS_MAX):
                if is_over.wait(0.05):
                    return count
                client.rows(f"INSERT INTO writer.t VALUES ({count})")
        return ROWS_MAX

    rig.sql("CREATE OR REPLACE DATABASE writer; CREATE TABLE writer.t (i INT PRIMARY KEY)")
    is_over = threading.Event()
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
    require(rig.sql("SELECT COUNT(*) FROM writer.t") == str(writer.result()), "the writer has lost rows")


def check_installation(rig: Rig) -> None:
    first, second, third = (service.machine for service in rig.services)
    require("TLS_" in rig.sql("SHOW STATUS LIKE 'Ssl_cipher'", host=second.address), "a node's client has no TLS")
    expect("slave: ", second, "systemctl show --property StatusText ddbnode")
    expect("ddbnode", second, "ps -o user= -C mariadbd")
    expect("enabled", third, "systemctl is-enabled ddbnode")
    first.shell("test -s /usr/share/man/man1/ddbnode-join.1.gz; test -s /usr/share/bash-completion/completions/ddbnode")
    expect("node.json: ok", first, "ddbnode check-config")
    expect("pong", first, "ddbnode console -e .ping")
    first.shell("mv /bin/kill /root/; systemctl reload ddbnode; mv /root/kill /bin/")
    wait("the node reloads", lambda: "reloaded its configuration" in first.run("ddbnode", "history"), 30)


def check_gateway(rig: Rig) -> None:
    machine = rig.application
    require(not machine.path("/usr/sbin/mariadbd").exists(), "the gateway's package has brought MariaDB's server")
    query = f"runuser -u nobody -- mariadb -u admin -p{ADMIN_PASSWORD} -Ne 'SELECT 6 * 7' -h"
    for host in ("localhost", "127.0.0.1"):
        expect("42", machine, f"{query} {host}")
    expect("forwards to the master", machine, "ddbnode status")
    expect(machine.address, rig.services[0].machine, "ddbnode status")
    expect("systemctl restart ddbnode", machine, "dpkg -i /root/gateway.deb")
    machine.shell("dpkg --purge ddbnode; systemctl --quiet is-enabled ddbnode")
    # A boot empties /run.
    machine.power_off()
    machine.power_on()
    wait("the gateway serves its socket", lambda: "42" in machine.shell(f"{query} localhost"))


def check_rolling_restart(rig: Rig) -> None:
    """The next release is the same program with a later version."""
    unpacked, first = rig.home / "next", rig.services[0].machine
    output("dpkg-deb", "--raw-extract", package(rig.packages, "ddbnode"), unpacked)
    output("sed", "-i", "s/^Version: .*/&.1/", unpacked / "DEBIAN/control")
    output("dpkg-deb", "-Znone", "--build", unpacked, rig.home / "next.deb")
    rig.make_master(rig.services[1])
    for service in rig.services:
        expect("ddbnode restart --rolling", service.machine, f"dpkg -i {service.machine.receive(rig.home / 'next.deb', 'next.deb')}")
    expect("deleted", first, PROGRAM)
    first.run("ddbnode", "restart", "--rolling", "--yes")
    expect("success", first, "systemctl show --property Result ddbnode")
    require(first.shell(PROGRAM).strip() == "/usr/bin/ddbnode", "the old program still runs")


def change_settings(rig: Rig) -> None:
    machines = first, second, third = [service.machine for service in rig.services]
    enable, pool = "ddbnode backup enable --repository", "ddbnode config set database.options.innodb_buffer_pool_size"
    # Each machine has a directory of its own at these paths, as if the share were not mounted.
    for machine in machines:
        machine.shell("mkdir /mnt/roots; install -d -o ddbnode /mnt/local")
    expect("chown ddbnode:", first, f"{enable} /mnt/roots", succeeds=False)
    expect("mount the same share", first, f"{enable} /mnt/local", succeeds=False)
    first.run("chown", "ddbnode:", "/backup")
    expect("ddbnode backup allow", first, f"{enable} /backup", succeeds=False)
    for machine in machines:
        machine.shell("ddbnode backup allow /backup; ddbnode backup allow /missing/share")
    expect("nothing was changed", first, f"{pool} 1000T", succeeds=False)
    first.shell(f"{pool} 1000T --force")
    expect("withdrawn", first, "ddbnode restart --rolling --yes", succeeds=False)
    expect("That is in effect", first, f"{pool} 320M")
    expect("A restart is needed", first, "ddbnode config set database.options.innodb_log_buffer_size 32M")
    first.run("ddbnode", "restart", "--rolling", "--yes")
    sizes = rig.sql("SELECT @@innodb_buffer_pool_size, @@innodb_log_buffer_size").split()
    require(sizes == [str(320 << 20), str(32 << 20)], f"the buffers have other sizes: {sizes}")
    expect("Backups are on", first, f"{enable} /backup")
    expect("Backups are on", second, f"{enable} {BACKUP[1]}")
    secret = third.path("/etc/ddbnode/secret").read_text()
    expect('"not_configured":[]', first, "ddbnode rotate secret --json --yes")
    require(third.path("/etc/ddbnode/secret").read_text() != secret, "the secret is unchanged")
    first.run("ddbnode", "rotate", "certificates", "--yes")


def change_members(rig: Rig) -> None:
    first, second, spare = rig.services[0], rig.services[1], rig.spare
    first.machine.run("ddbnode", "remove", "db2", "--yes")
    second.machine.shell("systemctl stop ddbnode; rm -r /var/lib/ddbnode /etc/ddbnode")
    second.set_up("join", rig.token())
    rig.make_master(second)
    second.machine.run("ddbnode", "backup", "create")
    expect("No problem", first.machine, "ddbnode doctor")
    spare.power_on()
    expect("If site b is lost, writes go on", spare, f"ddbnode join {rig.token()} --listen db4:7001 --memory 1G --site b --no-vote")
    wait("the site's name has spread", lambda: "If site b is lost" in first.machine.run("ddbnode", "status"), 30)
    first.machine.run("ddbnode", "switchover", "--site", "b", "--yes")
    spare.shell("ddbnode switchover --site default --yes; ddbnode vote db4 off --yes")
    wait("the nodes have one configuration", lambda: spare.run("ddbnode", "config", "diff"), 30)
    rig.verify()
    first.machine.run("ddbnode", "remove", "db4", "--yes")


def check_removal(rig: Rig) -> None:
    machine = rig.services[0].machine
    expect("were kept", machine, "dpkg --purge ddbnode")
    expect("", machine, "pgrep 'ddbnode|mariadbd'", succeeds=False)
    machine.shell("dpkg -i /root/node.deb; systemctl enable --now ddbnode")
    rig.wait_until_well()
    require(rig.services[0].run("SELECT 1 FROM writer.t LIMIT 1"), "the data was not kept")


def run(rig: Rig, _: bool) -> str:
    rig.destroy_cluster()
    rig.create_cluster()
    for check in (check_installation, check_gateway, check_rolling_restart):
        check(rig)
    with writing(rig):
        change_settings(rig)
        change_members(rig)
    check_removal(rig)
    rig.destroy_cluster()
    rig.spare.power_off()
    rig.create_cluster()
    return "a writer behind the gateway saw no error"
