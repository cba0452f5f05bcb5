"""ddbnode upgrade names exactly those programs that the newer server breaks, whether or not that server is installed."""

import json
import re
import shutil
from pathlib import Path
from typing import Any

from Generated.client import Client
from Generated.testbed import SETTINGS, SMALL, connect
from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node, cluster
from ScriptHarness.processes import attempt, output

from .files import ALL_NEWER
from .support import NEWER, install_newer

WORDS_SQL = "SELECT WORD FROM information_schema.KEYWORDS UNION SELECT `FUNCTION` FROM information_schema.SQL_FUNCTIONS"
# A trigger that does not parse gives the first error, and a routine the second.
SYNTAX_ERROR, UNLOADABLE = 1064, 1457
# Each is valid on both series.
HARMLESS = [
    "CREATE PROCEDURE quoted() SELECT `vector`, t.vector, 'vector', @vector /* vector */ FROM t",
    "CREATE TRIGGER harmless BEFORE UPDATE ON t FOR EACH ROW SET NEW.vector = CONCAT('it''s \\\\', \"\n\")",
    "CREATE AGGREGATE FUNCTION total(n INT) RETURNS INT "
    "BEGIN DECLARE CONTINUE HANDLER FOR NOT FOUND RETURN n; LOOP FETCH GROUP NEXT ROW; END LOOP; END",
    "SET sql_mode = 'ANSI_QUOTES'", 'CREATE PROCEDURE ansi() SELECT "vector" FROM t',
    "SET sql_mode = 'ORACLE'", "CREATE PACKAGE pack AS FUNCTION one RETURN INT; END",
    "CREATE PACKAGE BODY pack AS FUNCTION one RETURN INT AS BEGIN RETURN 1; END; END", "SET sql_mode = 'NO_BACKSLASH_ESCAPES'",
    r"CREATE PROCEDURE slash() SELECT '\', ' vector '", "SET sql_mode = DEFAULT", "CREATE VIEW plain AS SELECT vector FROM t"]
BROKEN = {"trigger added": "CREATE TRIGGER added AFTER INSERT ON t FOR EACH ROW UPDATE other SET vector = 1",
          "event nightly": "CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO UPDATE t SET vector = 1",
          "view common": "CREATE VIEW common AS WITH vector AS (SELECT i FROM t) SELECT i FROM vector",
          "procedure removed": "CREATE PROCEDURE removed() SELECT @@innodb_defragment"}
# Each variable has the value that is set, and the one that the server then prints.
NEWER_DEFAULTS = {"histogram_type": ("JSON_HB", "JSON_HB"), "character_set_collations": ("utf8mb4=uca1400_ai_ci", "utf8mb4=utf8mb4_uca1400_ai_ci"),
                  "innodb_snapshot_isolation": ("ON", "1"), "optimizer_switch": ("cset_narrowing=on,rowid_filter=off", "cset_narrowing=on"),
                  "max_tmp_session_space_usage": ("1T", str(1 << 40)), "max_tmp_total_space_usage": ("1T", str(1 << 40))}


def words_of_newer_server(binary: str) -> list[str]:
    with cluster(SETTINGS | {"database": ALL_NEWER}) as nodes, connect(nodes.add(binary)) as client:
        return sorted({word.lower() for word, in client.rows(WORDS_SQL) if word and re.fullmatch(r"\w+", word)})


def create_programs(client: Client, words: list[str]) -> list[str]:
    """A procedure uses each word as a column, and a function has it as its name. Returns the words that 10.11 allows as a column."""
    for sql in ["CREATE DATABASE d", "USE d", "CREATE TABLE t (i INT PRIMARY KEY, vector TEXT)", *HARMLESS, *BROKEN.values()]:
        client.rows(sql)
    for word in words:
        client.run(f"CREATE PROCEDURE p_{word}() UPDATE t SET {word} = 1")
        if client.run(f"SELECT `{word}`()").error == 1305:
            client.rows(f"CREATE FUNCTION `{word}`() RETURNS INT DETERMINISTIC RETURN 77")
    return [name or "" for name, in client.rows("SELECT name FROM mysql.proc WHERE db = 'd' AND name LIKE 'p\\_%'")]


def named(node: Node, method: str) -> dict[str, set[str]]:
    """Returns the programs that each kind of finding names."""
    code, printed = attempt(node.binary, "upgrade", node.data, "--no-backup", "--yes", "--json")
    result: dict[str, Any] = json.loads(printed[printed.index("{"):])
    require(code == 1 and method in result["check"] and not result["steps"], f"the upgrade has gone on: {printed[-1500:]}")
    found: dict[str, set[str]] = {}
    for finding in result["findings"]:
        name = re.findall(r"(\w+) `d`\.`(\w+)`|(variable) (\w+)", finding["message"])[0]
        found.setdefault(finding["check"], set()).add(" ".join(filter(None, name)))
    return found


def observed(client: Client, procedures: list[str]) -> dict[str, set[str]]:
    functions = [name for name, in client.rows("SELECT name FROM mysql.proc WHERE db = 'd' AND body = 'RETURN 77'")]
    require(client.run("INSERT INTO t VALUES (1, '')").error == SYNTAX_ERROR, "the trigger still works")
    require(client.run("SELECT * FROM common").error and client.run("CALL removed()").error, "the view or the procedure still works")
    return {"series-program": {f"procedure {name}" for name in procedures if client.run(f"CALL {name}()").error == UNLOADABLE} | set(BROKEN),
            "series-function": {f"function {name}" for name in functions if client.run(f"SELECT `{name}`() INTO @result").error
                                or client.value("SELECT @result") != "77"},
            "series-variable": {"variable innodb_defragment"}}


def replace_programs(link: Path, node: Node) -> None:
    link.unlink()
    link.symlink_to(Path(NEWER).parent)
    wait("status names the newer programs", lambda: "11.8 is installed" in attempt(node.binary, "status", node.data)[1])


def take_newer_defaults(node: Node) -> None:
    """The manual says that config set takes each default that the cluster has kept."""
    for name, (value, _) in NEWER_DEFAULTS.items():
        output(node.binary, "config", "set", node.data, f"database.options.{name}", value)
    wait("the collations change without a restart", lambda: "uca1400" in node.run_by_driver("SELECT @@GLOBAL.character_set_collations"))
    output(node.binary, "config", "unset", node.data, "database.options.optimizer_switch")
    wait("the kept flag returns", lambda: "sargable_casefold=off" in node.run_by_driver("SELECT @@GLOBAL.optimizer_switch"))
    require("cset_narrowing=off" in node.run_by_driver("SELECT @@GLOBAL.optimizer_switch"), "config unset has left a flag")
    output(node.binary, "config", "set", node.data, "database.options.optimizer_switch", NEWER_DEFAULTS["optimizer_switch"][0])
    node.stop()
    node.start().wait_until_serving()
    for name, (_, printed) in NEWER_DEFAULTS.items():
        found = node.run_by_driver(f"SELECT @@{name}")
        require(printed in found, f"{name} is {found} after a restart")


def run(binary: str) -> str:
    words = words_of_newer_server(binary)
    with cluster(SETTINGS) as nodes:
        older, installed = nodes.home / "older", nodes.home / "installed"
        older.mkdir()
        (older / "mariadbd").symlink_to(shutil.which("mariadbd") or "/usr/sbin/mariadbd")
        installed.symlink_to(older)
        nodes.settings = SETTINGS | {"database": {"options": SMALL, "program": str(installed / "mariadbd")}}
        node = nodes.add(binary)
        with connect(node) as client:
            procedures = create_programs(client, words)
            client.rows("SET GLOBAL innodb_defragment = ON")
            client.rows("SET GLOBAL optimizer_switch = 'rowid_filter=off'")
        known = named(node, "not installed yet")
        replace_programs(installed, node)
        asked = named(node, "has checked")
        output(binary, "upgrade", node.data, "--no-backup", "--yes", "--force")
        install_newer(node)
        with connect(node, "d") as client:
            real = observed(client, procedures)
            require(known == asked == real, f"the known list names {known}, the scratch server {asked}, and the upgrade has changed {real}")
            require("rowid_filter=off" in client.value("SELECT @@optimizer_switch"), "the operator's optimizer_switch is lost")
        take_newer_defaults(node)
    return f"of {len(words)} words, the check named the {len(real['series-program']) + len(real['series-function'])} programs that changed"
