"""The manual's commands for pt-online-schema-change work."""

import re
import shlex

from ScriptHarness.checks import require
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import output
from ScriptHarness.rig import ADMIN_PASSWORD, Rig


def run(rig: Rig, _: bool) -> str:
    rig.sql("CREATE DATABASE shop; CREATE TABLE shop.books (id INT PRIMARY KEY); INSERT INTO shop.books SELECT seq FROM shop.seq_1_to_20000")
    lines = re.findall(r"(?m)^pt-online-schema-change .*", (ROOT / "Docs/Applications.md").read_text())
    for line in lines:
        command = line.replace("--ask-pass", f"--no-version-check --password {ADMIN_PASSWORD}").replace("db1", rig.services[1].machine.address)
        require("Successfully altered" in output(*shlex.split(command)), f"this has failed: {line}")
    counts = rig.sql("SELECT COUNT(*), COUNT(pages), COUNT(isbn) FROM shop.books")
    require(counts.split() == ["20000", "0", "0"], f"the table has {counts}")
    rig.verify()
    return f"{len(lines)} commands have altered the table"
