"""A PHP application moves in from one machine, lives through an upgrade to Debian 13, and leaves. The commands are those of the manual."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.machine import Machine
from ScriptHarness.network import entered
from ScriptHarness.processes import output
from ScriptHarness.rig import INSTALL, OUTSIDE, Rig, Service, package
from ScriptHarness.roots import install_layer

from .operations import expect

DOWNTIME_SECONDS_MAX = 5
# The machine has no route to a mirror, so it also gets what the package ddbnode needs.
SOFTWARE = "mariadb-server php-cli php-mysql mariadb-backup libcurl4 ca-certificates"
SOURCE = """CREATE DATABASE shop; USE shop; CREATE TABLE counter (id INT PRIMARY KEY, n INT); INSERT INTO counter VALUES (1, 0);
    CREATE TABLE orders (id INT PRIMARY KEY); CREATE TABLE old (name VARCHAR(20) PRIMARY KEY) CHARSET utf8mb4; INSERT INTO old VALUES ('a');
    CREATE TABLE new LIKE old; CREATE USER shop@localhost IDENTIFIED BY 'the-password-of-shop'; GRANT ALL ON shop.* TO shop@localhost;
    CREATE USER mover IDENTIFIED BY 'a password'; GRANT ALL ON *.* TO mover"""
LOGIN = ["mariadb", "-ushop", "-pthe-password-of-shop", "-N", "shop", "-e"]
FROM = ["--from", "mysql://mover@shop:3306", "--password-file", "/root/source.password"]
# One writer uses the socket, and the other uses the port.
WRITERS = {"localhost": 0, "127.0.0.1": 1_000_000}


class Shop:
    """The application's machine, which has a stock server."""

    def __init__(self, rig: Rig, packages: Path) -> None:
        files = {"gateway.deb": package(packages, "ddbnode-gateway")}
        with entered(OUTSIDE):
            layers = install_layer(rig.home / "shop-layer", rig.node_layers[-1], files, f"{INSTALL} {SOFTWARE} ./gateway.deb")
        self.machine = rig.add_machine("shop", 11, layers)
        self.machine.write("/etc/mysql/mariadb.conf.d/60-own.cnf", "[mysqld]\nbind_address = 0.0.0.0\nlog_bin = old-bin\nbinlog_format = ROW\n")
        self.machine.power_on()
        wait("the stock server starts", lambda: self.machine.run("mariadb", "-e", "SELECT 1"))
        self.machine.run("mariadb", "-e", SOURCE)
        script = self.machine.receive(Path(__file__).parent / "writers/shop.php", "shop.php")
        for host, first in WRITERS.items():
            self.machine.run("systemd-run", f"--unit=writer{first}", f"--property=StandardOutput=append:/root/{host}.log", "php", script, host, first)

    def sql(self, text: str) -> str:
        return self.machine.run(*LOGIN, text).strip()

    def requests(self, host: str) -> list[tuple[float, int, str]]:
        text = self.machine.path(f"/root/{host}.log").read_text()
        return [(float(at), int(number), outcome) for at, number, outcome in re.findall(r"^([\d.]+) (\d+) (.*)\n", text, re.MULTILINE)]

    def await_writes(self) -> float:
        """Waits until both writers succeed, and returns the time."""
        now = time.time()
        wait("the writers succeed", lambda: all(any(at > now and outcome == "ok" for at, _, outcome in self.requests(host)) for host in WRITERS))
        return time.time()

    def longest_pause(self, since: float) -> float:
        times = [[at for at, _, outcome in self.requests(host) if outcome == "ok"] for host in WRITERS]
        return max(second - first for each in times for first, second in pairwise(each) if second > since)

    def stop(self, errorless_since: float) -> set[int]:
        """Returns the acknowledged orders."""
        self.machine.write("/root/stop", "")
        wait("the writers end", lambda: self.machine.attempt("pgrep", "php")[0])
        requests = [request for host in WRITERS for request in self.requests(host)]
        errors = [request for request in requests if request[0] > errorless_since and request[2] != "ok"]
        require(not errors, f"the application saw {len(errors)} errors, such as {errors[:3]}")
        return {number for _, number, outcome in requests if outcome == "ok"}


def allow_account(rig: Rig, shop: Shop) -> None:
    require("shop@localhost" in rig.command("import", "verify"), "verify does not name the local account")
    expect("1045", shop.machine, "mariadb -h127.0.0.1 -P3307 -ushop -pthe-password-of-shop", succeeds=False)
    wait("the gateway logs the login", lambda: "'shop'@'shop." in shop.machine.log("ddbnode").read_text())
    rig.command("gateway", "allow", "shop@localhost")


def take_over(rig: Rig, shop: Shop) -> float:
    """Returns the time for which the application was down."""
    began = shop.await_writes()
    with ThreadPoolExecutor() as pool:
        takeover = pool.submit(shop.machine.shell, "ddbnode gateway take-over >/root/take-over.log 2>&1 || cat /root/take-over.log")
        wait("the command waits", lambda: takeover.done() or "import cutover" in shop.machine.path("/root/take-over.log").read_text())
        rig.command("import", "cutover", "--reverse", "--yes")
        require(not takeover.result(), takeover.result())
    shop.await_writes()
    shop.machine.path("/root/take-over.log").unlink()
    require((pause := shop.longest_pause(began)) < DOWNTIME_SECONDS_MAX, f"the application was down for {pause:.1f} s")
    return pause


def move_in(rig: Rig, shop: Shop) -> float:
    rig.services[0].machine.shell("umask 077; echo 'a password' >/root/source.password")
    require("shop@localhost" in rig.command("import", "check", *FROM), "the check does not name the local account")
    shop.machine.run("ddbnode", "join", rig.token("--gateway"), "--gateway", "--mysql-listen", "127.0.0.1:3307", "--mysql-socket", "off")
    rig.command("import", "start", *FROM)
    allow_account(rig, shop)
    first = take_over(rig, shop)
    rig.command("import", "revert", "--yes")
    shop.machine.run("ddbnode", "gateway", "take-over", "--undo")
    shop.await_writes()
    rig.command("import", "abort", "--yes")
    # The source has received the copy of the account.
    rig.command("import", "start", *FROM)
    second = take_over(rig, shop)
    # Both services must find their addresses again.
    shop.machine.run("systemctl", "restart", "mariadb", "ddbnode")
    shop.await_writes()
    rig.command("import", "finish", "--yes")
    shop.machine.run("systemctl", "disable", "--now", "mariadb")
    return max(first, second)


def download_debian_13(rig: Rig) -> Path:
    script = "sed -i s/bookworm/trixie/ /etc/apt/sources.list /etc/apt/sources.list.d/*; apt-get update; "
    script += f"apt-get dist-upgrade -dy --no-install-recommends; {INSTALL} -d mariadb-server"
    with entered(OUTSIDE):
        return install_layer(rig.home / "trixie-layer", rig.node_layers[-1], {}, script, below=rig.node_layers[:-1])[0]


def apt(machine: Machine, *words: str) -> None:
    machine.run("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-y", "--no-download", "--no-install-recommends", *words)


def upgrade_named_node(rig: Rig, archives: Path) -> Service:
    service = rig.services[int(re.findall(r"Next: On node (\d)", rig.command("upgrade"))[0]) - 1]
    service.stop()
    # The machine has no route to a mirror.
    output("find", "etc/apt", "var/lib/apt", "var/cache/apt", "-type", "f", "-exec", "cp", "-p", "--parents", "-t", service.machine.root, "{}", "+",
           cwd=archives)
    apt(service.machine, "dist-upgrade")
    return service.start()


def switch_over(rig: Rig, shop: Shop) -> None:
    require("The way back is open" in (printed := rig.command("upgrade", "--yes")), printed)
    require(shop.sql("SELECT VERSION()").startswith("11.8"), "the master has not been upgraded")
    shop.sql("CREATE TABLE next (name VARCHAR(20) PRIMARY KEY) CHARSET utf8mb4; RENAME TABLE new TO former, next TO new; DROP TABLE former")
    shop.await_writes()


def upgrade(rig: Rig, shop: Shop) -> None:
    archives, old = download_debian_13(rig), rig.master_service()
    for _ in range(2):
        upgrade_named_node(rig, archives)
    switch_over(rig, shop)
    rig.command("upgrade", "revert", "--yes")
    require(shop.sql("SELECT VERSION()").startswith("10.11"), "the revert has not returned to the older series")
    old.power_off()
    shop.await_writes()
    old.start()
    wait("the role returns to the older series", lambda: shop.sql("SELECT VERSION()").startswith("10.11"), 180)
    switch_over(rig, shop)
    rig.command("upgrade", "finish", "--yes")
    upgrade_named_node(rig, archives)
    require("No upgrade is in progress" in (printed := rig.command("upgrade")), printed)
    rig.wait_until_well()


def leave(rig: Rig) -> Machine:
    master = rig.master_service()
    for service in rig.services:
        if service is not master:
            service.machine.run("systemctl", "disable", "--now", "ddbnode")
    # An operator is slower than the election timeout, so the master has stepped down. A stop during that step makes the export refuse.
    wait("the master has stepped down", lambda: re.search(r"(?m)^unsettled=\d", (master.data / "node.state").read_text()))
    master.machine.run("systemctl", "disable", "--now", "ddbnode")
    master.machine.run("ddbnode", "export", "--datadir", "/var/lib/mysql", "--defaults-file", "/etc/mysql/mariadb.conf.d/90-export.cnf", "--yes")
    apt(master.machine, "install", "mariadb-server")
    master.machine.run("systemctl", "start", "mariadb")
    return master.machine


def run(rig: Rig, _: bool) -> str:
    require(rig.suite == "bookworm", "this scenario begins on Debian 12")
    shop = Shop(rig, rig.packages)
    downtime = move_in(rig, shop)
    began = shop.await_writes()
    rig.command("config", "set", "database.options.max_allowed_packet", "48M")
    rig.sql("SET GLOBAL group_concat_max_len = 4096")
    moment = int(shop.await_writes())
    wait("the next second begins", lambda: time.time() > moment + 1)
    shop.sql("INSERT INTO old VALUES ('b')")
    upgrade(rig, shop)
    rig.command("restore-table", "shop.old", "--to", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(moment)))
    require(shop.sql("SELECT name FROM old_restored") == "a", "the restored table has other rows")
    orders = shop.stop(errorless_since=began)
    stock = leave(rig)
    found = {int(number) for number in stock.run(*LOGIN, "SELECT id FROM orders").split()}
    require(orders <= found, f"{len(orders - found)} acknowledged orders are lost")
    values = "n, @@max_allowed_packet, @@group_concat_max_len, @@innodb_snapshot_isolation"
    expect(f"{len(found)}\t{48 << 20}\t4096\t0", stock, f"mariadb -Ne 'SELECT {values} FROM shop.counter'")
    require("ddbnode" not in stock.run("mariadb", "-e", "SHOW DATABASES; SELECT User FROM mysql.user"), "the stock server has objects of the node")
    return f"the move took the application down for {downtime:.1f} s; it lost none of {len(orders)} orders, and saw no error during the upgrades"
