"""The manual's commands for pt-online-schema-change work."""

import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import attempt, output
from ScriptHarness.rig import ADMIN_PASSWORD, Rig

from .operations import writing


def alter_through_failover(rig: Rig, line: str, manual: str) -> None:
    """The first run is killed. The second goes through a power failure and a switchover, and its triggers must carry all changes."""
    options = f"--no-version-check --password {ADMIN_PASSWORD} --chunk-size 500 --sleep 0.8"
    command = shlex.split(line.replace("--ask-pass", options).replace("shop", "writer"))

    def await_copy() -> None:
        wait("the copy has begun", lambda: int(rig.sql("SELECT COUNT(*) FROM writer._books_new")) >= 2000)

    with writing(rig), ThreadPoolExecutor() as pool:
        rig.sql("CREATE TABLE writer.books (id INT PRIMARY KEY); INSERT INTO writer.books SELECT seq FROM writer.seq_1_to_20000")
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as killed:
            try:
                await_copy()
            finally:
                killed.kill()
        rig.sql(re.findall(r"(?s)DROP TRIGGER IF EXISTS shop.*?_new;", manual)[0].replace("shop", "writer"))
        tool, master = pool.submit(attempt, *command), rig.master_service()
        await_copy()
        rig.sql("DELETE FROM writer.books WHERE id IN (1, 20000)")
        master.power_off()
        rig.sql("DELETE FROM writer.books WHERE id IN (2, 19999)")
        master.start()
        rig.wait_until_well()
        rig.command("switchover", "--yes")
        require(not tool.done(), "the tool has ended before the switchover did")
        rig.sql("DELETE FROM writer.books WHERE id IN (3, 19998)")
        require("Successfully altered" in tool.result()[1], tool.result()[1])
    found = rig.sql("SELECT COUNT(*), MIN(id), MAX(id), COUNT(pages) FROM writer.books")
    require(found.split() == ["19994", "4", "19997", "0"], f"after the failover, the table has {found}")


def run(rig: Rig, _: bool) -> str:
    rig.sql("CREATE DATABASE shop; CREATE TABLE shop.books (id INT PRIMARY KEY); INSERT INTO shop.books SELECT seq FROM shop.seq_1_to_20000")
    manual = (ROOT / "Docs/Applications.md").read_text()
    lines = re.findall(r"(?m)^pt-online-schema-change .*", manual)
    for line in lines:
        command = line.replace("--ask-pass", f"--no-version-check --password {ADMIN_PASSWORD}").replace("db1", rig.services[1].machine.address)
        require("Successfully altered" in output(*shlex.split(command)), f"this has failed: {line}")
    counts = rig.sql("SELECT COUNT(*), COUNT(pages), COUNT(isbn) FROM shop.books")
    require(counts.split() == ["20000", "0", "0"], f"the table has {counts}")
    alter_through_failover(rig, lines[0], manual)
    rig.verify()
    return f"{len(lines)} commands have altered the table, and the first also through a failover and a switchover"
