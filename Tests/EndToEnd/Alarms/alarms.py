"""The manual's recipes for alarms, and who speaks when a gateway, a node or the majority is lost."""

import json
import os
import re
import signal
from pathlib import Path
from typing import Any

from ScriptHarness.checks import exit_on_failure, require, wait
from ScriptHarness.cluster import ROOT, Cluster, Node, cluster
from ScriptHarness.processes import attempt, output
from ScriptHarness.receivers import MailServer, Webhook

BINARY = os.environ["DDBNODE"]
SECRET = "the-secret-part"


def command(nodes: Cluster, *words: object) -> dict[str, Any]:
    printed = output(BINARY, *words, nodes.master().data, "--json")
    result: dict[str, Any] = json.loads(re.findall(r"(?m)^\{.*", printed)[0])
    return result


def mail_hook(home: Path, server: MailServer) -> dict[str, Any]:
    """Returns the manual's settings, with its script and a local server."""
    manual = (ROOT / "Docs/Alarms.md").read_text().split("### Mail")[1].replace("/etc/ddbnode", str(home))
    settings, script, options = re.findall(r"(?s)```\w+\n(.*?)```", manual)[:3]
    (home / "mail.sh").write_text(script)
    (home / "mail.curl").write_text(options.replace("smtps://mail.example.com", server.url))
    events: dict[str, Any] = json.loads(settings)["events"]
    return events


def check_recipes(nodes: Cluster, receiver: Webhook, mail: MailServer) -> None:
    require(command(nodes, "alarms", "test")["tests"] and len(mail.messages) == 3, f"the mails are {mail.messages}")
    require(mail.messages[0].startswith("Subject: ddbnode test alarm"), mail.messages[0])
    url = f"{receiver.url}/{SECRET}"
    receiver.is_failing = True
    code, printed = attempt(BINARY, "alarms", "enable", nodes.master().data, "--webhook", url)
    require(code == 1 and "503" in printed and SECRET not in printed, f"a failed test exits with {code}: {printed}")
    require(command(nodes, "alarms", "status")["webhook"] is None, "a receiver that fails was stored")
    receiver.is_failing = False
    command(nodes, "alarms", "enable", "--webhook", url, "--format", "slack")
    require("Nothing has failed" in json.loads(receiver.requests[-1].body)["text"], f"a chat gets {receiver.requests[-1]}")
    command(nodes, "alarms", "enable", "--webhook", url, "--format", "ntfy")
    require("test alarm" in receiver.requests[-1].headers["Title"], f"ntfy gets {receiver.requests[-1]}")
    enable = ["alarms", "enable", "--webhook", url, "--heartbeat", f"{url}/beat"]
    require([command(nodes, *enable)["changed"] for _ in range(2)] == [True, False], "the repeated command has changed something")
    require(len({event["speaker"] for event in receiver.events("test alarm")}) == 4, "not every node and gateway has sent a test")
    wait("a heartbeat follows that of the test", lambda: sum(request.path.endswith("/beat") for request in receiver.requests) > 1)


def told(receiver: Webhook, event: str, kind: str) -> list[str]:
    return [details["speaker"] for details in receiver.events(event) if details["kind"] == kind]


def replace_gateway(nodes: Cluster, gateway: Node) -> Node:
    """The link of a suspended gateway outlasts the arrival of its successor, so the next master has to pair them."""
    def expected() -> set[str]:
        return set(re.findall(r'instance\W+([\w-]+)', (nodes.master().data / "cluster.config").read_text()))

    before = wait("the gateway is expected", expected)
    assert gateway.process is not None
    gateway.process.send_signal(signal.SIGSTOP)
    successor = nodes.add_gateway(BINARY)
    wait("the successor is expected", lambda: expected() - before)
    command(nodes, "switchover", "--yes")
    gateway.stop(signal.SIGKILL)
    wait("the first gateway is no longer expected", lambda: not expected() & before)
    return successor


def check_lost_gateway(nodes: Cluster, receiver: Webhook, gateway: Node) -> None:
    """The first attempts fail, and the recovery comes from another master."""
    receiver.is_failing, receiver.refused_count = True, 0
    gateway.stop(signal.SIGKILL)
    wait("an attempt has failed", lambda: receiver.refused_count)
    receiver.is_failing = False
    wait("the alarm arrives", lambda: told(receiver, "alarm", "gateway-missing"))
    wait("every node knows of it", lambda: all("gateway-missing" in (node.data / "cluster.config").read_text() for node in nodes.nodes))
    command(nodes, "switchover", "--yes")
    wait("the new master misses the gateway", lambda: "has vanished" in nodes.master().status()["health"])
    gateway.start()
    wait("the recovery arrives", lambda: told(receiver, "recovery", "gateway-missing"))


def check_lost_majority(nodes: Cluster, receiver: Webhook, gateway: Node) -> None:
    """The gateway restarts without a master, so it has the address only from its file."""
    master = nodes.master()
    first, survivor = (node for node in nodes.nodes if node is not master)
    first.power_off()
    wait("the master reports the slave", lambda: told(receiver, "alarm", "node-unreachable") == [f"node {master.number}"])
    wait("the survivor knows of that alarm", lambda: "node-unreachable" in (survivor.data / "cluster.config").read_text())
    master.power_off()
    gateway.stop()
    gateway.start()
    wait("the survivors speak", lambda: len(told(receiver, "alarm", "no-master")) == 2)
    require(f"node {survivor.number}" in told(receiver, "alarm", "no-master"), "the surviving node is silent")
    for node in (first, master):
        node.start()
    wait("all recover", lambda: len(told(receiver, "recovery", "no-master")) >= 2 and told(receiver, "recovery", "node-unreachable"))


def check_dismissal(nodes: Cluster, receiver: Webhook, gateway: Node) -> None:
    nodes.wait_until_well()
    gateway.stop()
    wait("the last gateway is missed", lambda: told(receiver, "alarm", "no-gateway"))
    require(command(nodes, "gateway", "dismiss", "--all")["changed"], "no gateway was dismissed")
    wait("that ends the alarm", lambda: told(receiver, "recovery", "no-gateway"))
    shown = [output(BINARY, *words, nodes.master().data) for words in (["history"], ["config", "history"], ["config", "get"], ["alarms", "status"])]
    logs = [path.read_text(errors="replace") for pattern in ("*.log", "*/audit.log") for path in nodes.home.glob(pattern)]
    require(not any(SECRET in text for text in shown + logs), "the receiver's address is shown or logged")


@exit_on_failure("alarms")
def main() -> None:
    receiver, mail = Webhook(), MailServer()
    with cluster({}) as nodes:
        nodes.settings["events"] = mail_hook(nodes.home, mail) | {"alarmDelayMs": 4000}
        for _ in range(3):
            nodes.add(BINARY)
        gateway = nodes.add_gateway(BINARY)
        nodes.wait_until_well()
        wait("the gateway serves", lambda: gateway.run_by_driver("SELECT 1"))
        mail.messages.clear()
        check_recipes(nodes, receiver, mail)
        gateway = replace_gateway(nodes, gateway)
        for check in (check_lost_gateway, check_lost_majority, check_dismissal):
            check(nodes, receiver, gateway)
        require(any("Subject: ddbnode alarm: no-master" in message for message in mail.messages), "the outage has sent no mail")
    print(f"ok alarms: {len(receiver.events('alarm'))} alarms and {len(receiver.events('recovery'))} recoveries")


main()
