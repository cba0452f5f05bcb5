"""Checks that each mariadbd option of a list either works on a cluster or is refused by check-config, and prints a table.

The accepted options are tested together, in as few clusters as their values allow. A cluster that fails is bisected.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from ScriptHarness.checks import CheckError, require, wait
from ScriptHarness.cluster import cluster

Option = tuple[str, str]
# The configuration takes up to 200 options.
GROUP_SIZE_MAX = 190
SCHEMA = [
    "CREATE DATABASE Shop",
    "CREATE TABLE Shop.Orders (id INT AUTO_INCREMENT PRIMARY KEY, who VARCHAR(40), note TEXT, KEY (who)) ENGINE=InnoDB",
    "CREATE TABLE Shop.notes (id INT PRIMARY KEY, note VARCHAR(100), FULLTEXT (note))",
    "CREATE TABLE Shop.cache (id INT PRIMARY KEY) ENGINE=MEMORY",
    "CREATE VIEW Shop.names AS SELECT who FROM Shop.Orders",
    "CREATE USER clerk@localhost IDENTIFIED BY 'secret'",
    "GRANT ALL ON Shop.* TO clerk@localhost",
    "INSERT INTO Shop.notes VALUES (1, 'one note')",
    "INSERT INTO Shop.cache VALUES (1)",
]


def read_options(path: Path) -> list[Option]:
    """Reads a file in the syntax of my.cnf. An option may appear several times, with different values."""
    options = []
    for line in path.read_text().splitlines():
        name, has_value, value = line.partition("#")[0].strip().partition("=")
        if name and not name.startswith(("[", "!", ";")):
            options.append((name.strip().replace("-", "_"), value.strip().strip("\"'") if has_value else "ON"))
    return options


def refusal(binary: str, option: Option) -> str | None:
    with tempfile.TemporaryDirectory() as home:
        file = Path(home, "node.json")
        file.write_text(json.dumps({"role": "master", "data": f"{home}/data", "database": {"options": dict([option])}}))
        result = subprocess.run([binary, "check-config", str(file)], capture_output=True, text=True, timeout=60, check=False)
    require(result.returncode in (0, 2), f"check-config ended with {result.returncode} for {option}")
    return result.stderr.splitlines()[0].split("database.options", 1)[-1].split(": ", 1)[-1] if result.returncode else None


def exercise(binary: str, options: list[Option]) -> None:
    """Starts three nodes, one of them by snapshot, writes on both ports, fails over, and verifies."""
    with cluster({"loops": 1, "database": {"options": dict(options)}}) as nodes:
        written = 0

        def write() -> None:
            nonlocal written
            for node in filter(lambda node: node.is_running, nodes.nodes):
                insert = "INSERT INTO Shop.Orders (who, note) VALUES ('{}', REPEAT('x', 3000))"
                node.run(insert.format("text"), f".id write-{written}", insert.format("id"))
                node.run_by_driver(f"{insert.format('driver')}; COMMIT")
                written += 3

        first = nodes.add(binary)
        first.run(*SCHEMA)
        nodes.add(binary)
        write()
        nodes.add(binary, by_snapshot=True)
        nodes.wait_until_well()
        first.run("ALTER TABLE Shop.Orders ADD made DATETIME DEFAULT CURRENT_TIMESTAMP")
        write()
        first.stop(signal.SIGKILL)
        nodes.master()
        write()
        first.start().wait_until_serving()
        write()
        nodes.wait_until_well()
        wait(f"every node has {written} rows", lambda: all(node.run("SELECT COUNT(*) FROM Shop.names") == [[str(written)]] for node in nodes.nodes))
        nodes.verify(binary)
        for node in nodes.nodes:
            require(node.status()["database.corrections"] == "0", f"node {node.number} changed a setting back")
            require(node.status().get("rebuilds", "0") == "0", f"node {node.number} was rebuilt")


def outcomes(binary: str, group: list[Option]) -> dict[Option, str]:
    print(f"a cluster with {len(group)} option(s)", file=sys.stderr, flush=True)
    try:
        exercise(binary, group)
    except CheckError as error:
        print(error, file=sys.stderr, flush=True)
        failure = f"FAILS: {str(error).splitlines()[0]}"
        if len(group) == 1:
            return {group[0]: failure}
        found = outcomes(binary, group[: len(group) // 2]) | outcomes(binary, group[len(group) // 2 :])
        return dict.fromkeys(group, f"{failure} (only together)") if set(found.values()) == {"works"} else found
    return dict.fromkeys(group, "works")


def grouped(options: list[Option], size_max: int) -> list[list[Option]]:
    groups: list[list[Option]] = []
    for option in options:
        group = next((group for group in groups if len(group) < size_max and option[0] not in dict(group)), None)
        if group is None:
            groups.append([option])
        else:
            group.append(option)
    return groups


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/test/options.sh", description=__doc__, epilog="The exit code is 1 if an accepted option fails.")
    parser.add_argument("file", nargs="?", type=Path, default=Path(__file__).with_name("options.cnf"), help="a my.cnf (default: the built-in list)")
    parser.add_argument("--each", action="store_true", help="give every option a cluster of its own; this takes hours")
    arguments = parser.parse_args()
    binary = os.environ["DDBNODE"]
    try:
        options = read_options(arguments.file)
    except (OSError, UnicodeError) as error:
        parser.error(str(error))
    table = {option: f"refused: {reason}" for option in options if (reason := refusal(binary, option))}
    for group in grouped([option for option in options if option not in table], 1 if arguments.each else GROUP_SIZE_MAX):
        table |= outcomes(binary, group)
    print("| option | value | result |\n| --- | --- | --- |")
    for name, value in options:
        print(f"| `{name}` | `{value}` | {table[name, value]} |")
    counts = {word: sum(result.startswith(word) for result in table.values()) for word in ("works", "refused", "FAILS")}
    print(f"\n{counts['works']} work, {counts['refused']} are refused, {counts['FAILS']} fail")
    return 1 if counts["FAILS"] else 0


if __name__ == "__main__":
    sys.exit(main())
