"""The manual's commands for pt-online-schema-change work on a cluster that `init` has made."""

import re
import shlex
import sys
from pathlib import Path

from machines import PASSWORD, Site, site
from ScriptHarness.checks import exit_on_failure, require, wait

MANUAL = Path(__file__).parents[3] / "Docs/Applications.md"


def check(machines: Site) -> None:
    machines.create_cluster()
    token = re.findall(r"ddb2:\S+", machines.command("token create", "--gateway"))[0]
    machines.application.set_up("join", token, "--gateway", "--mysql-socket", machines.application.home / "mysqld.sock")
    wait("the cluster lists the gateway", lambda: machines.wait_until_healthy()["gateways"])
    machines.sql("CREATE DATABASE shop; CREATE TABLE shop.books (id INT PRIMARY KEY)", "127.0.0.1")
    machines.sql("INSERT INTO shop.books SELECT seq FROM shop.seq_1_to_20000", "127.0.0.1")
    for line in re.findall(r"(?m)^pt-online-schema-change .*", MANUAL.read_text()):
        command = line.replace("--ask-pass", f"--no-version-check --password {PASSWORD}").replace("db1", machines.nodes[1].address)
        require("Successfully altered" in machines.application.run(*shlex.split(command)), f"this has failed: {line}")
    counts = machines.sql("SELECT COUNT(*), COUNT(pages), COUNT(isbn) FROM shop.books", "127.0.0.1")
    require(counts.split() == ["20000", "0", "0"], f"the table has {counts}")
    machines.command("verify")


if __name__ == "__main__":
    with exit_on_failure("schema change"), site(sys.argv[1]) as created:
        check(created)
