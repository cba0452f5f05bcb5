"""Changes the series of a node, and runs the commands of an upgrade."""

import json
from typing import Any

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT, Cluster, Node
from ScriptHarness.processes import attempt, output

NEWER = str(ROOT / "Tests/Support/debian13/mariadbd")


def choose(node: Node, program: str | None) -> Node:
    """None stands for the installed server."""
    database = {key: value for key, value in node.settings["database"].items() if key != "program"}
    node.settings["database"] = database | ({"program": program} if program else {})
    return node


def install_newer(node: Node) -> None:
    node.stop()
    choose(node, NEWER).start()
    wait(f"node {node.number} runs 11.8", lambda: not node.is_running or node.run("SELECT VERSION()")[0][0].startswith("11.8"), 300)
    node.wait_until_serving()


def enable_backups(nodes: Cluster) -> list[object]:
    options: list[object] = ["--repository", nodes.home / "repository", "--key-file", nodes.home / "backup.key"]
    output(nodes.nodes[0].binary, "backup", "enable", nodes.master().data, *options)
    return options


def upgrade(nodes: Cluster, *words: str) -> dict[str, Any]:
    master = nodes.master()
    printed = output(master.binary, "upgrade", *words, master.data, "--yes", "--json")
    result: dict[str, Any] = json.loads(printed[printed.index("{"):])
    return result


def expect_refusal(text: str, *command: object) -> None:
    code, printed = attempt(*command)
    require(code != 0 and text in printed, f"{command[1:]} exits with {code}; '{text}' is expected: {printed[-1500:]}")
