"""WordPress and MediaWiki know only `localhost`. They are installed through a gateway, and used while each machine is powered off in turn."""

import json
import re
import shutil
import threading
import urllib.parse
import urllib.request
import xmlrpc.client
from collections.abc import Callable
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.machine import Machine
from ScriptHarness.processes import output
from ScriptHarness.rig import APP_PASSWORD as PASSWORD
from ScriptHarness.rig import Rig

WORDPRESS_CONFIG = ROOT / "Tests/Compatibility/Drivers/applications/wordpress.php"
PACKAGES = ROOT / ".build/compatibility/packages"
WRITES_MAX = 5000
WRITES_PER_PHASE = 5
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def fetch(url: str, form: dict[str, str] | bytes | None = None) -> str:
    with OPENER.open(url, urllib.parse.urlencode(form).encode() if isinstance(form, dict) else form, 60) as response:
        return str(response.read().decode())


class Visitor(threading.Thread):
    """Writes a label, and reads it back in a page. It repeats nothing."""

    def __init__(self, name: str, visit: Callable[[str], str], stored_sql: str) -> None:
        super().__init__(name=name, daemon=True)
        self.visit, self.stored_sql, self.is_ending = visit, stored_sql, threading.Event()
        self.labels: list[str] = []
        self.errors: list[str] = []

    def run(self) -> None:
        for number in range(WRITES_MAX):
            if self.is_ending.is_set():
                return
            label = f"label-{number}-end"
            try:
                page = self.visit(label)
                require(label in page and "🐬" in page, f"the page lacks it: {page[-300:]}")
                self.labels.append(label)
            except Exception as error:
                self.errors.append(f"{self.name}, {label}: {error!r}")


class Applications:
    def __init__(self, machine: Machine, packages: Path, socket: Path) -> None:
        self.machine, self.packages = machine, packages
        # PHP is the host's, which sees the gateway's socket under another path.
        self.php: list[object] = ["php", "-d", f"mysqli.default_socket={socket}", "-d", "opcache.enable_cli=1", "-d", "log_errors=1"]
        self.exceptions = machine.home / "mediawiki-exceptions.log"

    def serve(self, name: str, port: int, root: Path, *variables: str) -> str:
        address = f"{self.machine.address}:{port}"
        self.machine.add_program(name, ["env", "PHP_CLI_SERVER_WORKERS=2", *variables, *self.php, "-S", address, "-t", root])
        wait(f"{name} listens", lambda: "started" in self.machine.log(name).read_text())
        return f"http://{address}"

    def wordpress(self) -> Visitor:
        root = self.packages / "usr/share/wordpress"
        shutil.copy(WORDPRESS_CONFIG, root / "wp-config.php")
        url = self.serve("wordpress", 8001, root, "DB_HOST=localhost", "DB_NAME=wordpress", "DB_USER=app", f"DB_PASSWORD={PASSWORD}")
        form = {"weblog_title": "Blog", "admin_email": "a@example.com", "user_name": "a", "admin_password": PASSWORD, "admin_password2": PASSWORD}
        require("Success!" in fetch(f"{url}/wp-admin/install.php?step=2", form), "WordPress was not installed")

        def visit(label: str) -> str:
            post = {"post_title": label, "post_content": "🐬", "post_status": "publish"}
            reply = fetch(f"{url}/xmlrpc.php", xmlrpc.client.dumps((1, "a", PASSWORD, post), "wp.newPost").encode())
            return fetch(f"{url}/?p={xmlrpc.client.loads(reply)[0][0]!s}")

        return Visitor("WordPress", visit, "SELECT post_title FROM wordpress.wp_posts WHERE post_title LIKE 'label-%' AND post_type = 'post'")

    def mediawiki(self) -> Visitor:
        root, settings = self.packages / "usr/share/mediawiki", self.machine.home / "LocalSettings.php"
        output(
            *self.php, root / "maintenance/install.php", "--dbserver=localhost", "--dbname=wiki", "--dbuser=app", f"--dbpass={PASSWORD}",
            f"--confpath={settings.parent}", f"--server=http://{self.machine.address}:8002", "--scriptpath=", "--skins=Vector",
            f"--pass={PASSWORD}", "Wiki", "Admin")
        with settings.open("a") as file:
            file.write(f"$wgRateLimits = [];\n$wgCacheDirectory = '{settings.parent}/cache';\n")
            file.write(f"$wgDebugLogGroups['exception'] = '{self.exceptions}';\n")
        self.exceptions.touch()
        url = self.serve("mediawiki", 8002, root, f"MW_CONFIG_FILE={settings}")

        def visit(label: str) -> str:
            title = f"Page_{int(label.split('-')[1]) // 10}"
            form = {"action": "edit", "format": "json", "title": title, "summary": label, "token": "+\\", "appendtext": f"\n* 🐬 [[{label}]]"}
            reply = json.loads(fetch(f"{url}/api.php", form))
            require(reply.get("edit", {}).get("newrevid"), str(reply)[:600])
            return fetch(f"{url}/index.php?title={title}")

        stored = """SELECT comment_text FROM wiki.revision_comment_temp JOIN wiki.comment ON comment_id = revcomment_comment_id
            WHERE comment_text LIKE 'label-%'"""
        return Visitor("MediaWiki", visit, stored)


def wait_for_writes(visitors: list[Visitor]) -> None:
    goals = [len(visitor.labels) + WRITES_PER_PHASE for visitor in visitors]
    wait("the applications write", lambda: all(len(each.labels) >= goal or each.errors for each, goal in zip(visitors, goals, strict=True)))
    require(not any(visitor.errors for visitor in visitors), f"an application failed: {[visitor.errors[:3] for visitor in visitors]}")


def run(rig: Rig, _: bool) -> str:
    rig.grant("wordpress", "wiki")
    rig.sql("CREATE DATABASE wordpress; CREATE DATABASE wiki", "app")
    applications = Applications(rig.application, PACKAGES, rig.application.path("/run/mysqld/mysqld.sock"))
    visitors = [applications.wordpress(), applications.mediawiki()]
    for visitor in visitors:
        visitor.start()
    for node in rig.services:
        rig.make_master(node)
        wait_for_writes(visitors)
        node.power_off()
        wait_for_writes(visitors)
        node.start()
    rig.wait_until_well()
    wait_for_writes(visitors)
    for visitor in visitors:
        visitor.is_ending.set()
        visitor.join(120)
        require(not visitor.errors, f"{visitor.name} failed: {visitor.errors[:3]}")
        stored = rig.sql(visitor.stored_sql).split()
        require(sorted(stored) == sorted(visitor.labels), f"{visitor.name} has lost or doubled writes: {set(stored) ^ set(visitor.labels)}")
    # WordPress logs a failed query, and goes on.
    require("database error" not in rig.application.log("wordpress").read_text(), "WordPress has logged a database error")
    for line in re.findall(r"(?m)^\d{4}-.*", applications.exceptions.read_text(errors="replace")):
        print(f"MediaWiki has logged: {line[:400]}")
    rig.verify()
    rig.application.remove_programs()
    return ", ".join(f"{visitor.name} made {len(visitor.labels)} writes and page views" for visitor in visitors) + " without an error"
