"""`join` refuses a machine whose node port is closed in either direction, and `doctor` names a port that is closed later."""

import re
import subprocess
import sys

from machines import Machine, Site, site
from ScriptHarness.checks import exit_on_failure, require


def block(source: Machine, target: Machine, verb: str) -> None:
    source.run("ip", "rule", verb, "to", target.address, "ipproto", "tcp", "dport", 7001, "prohibit")


def refusal(machine: Machine, *arguments: object) -> str:
    words = ["ip", "netns", "exec", machine.namespace, machine.binary, *map(str, arguments)]
    result = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
    require(result.returncode == 1, f"{arguments[0]} exited with {result.returncode}: {result.stdout}{result.stderr}")
    return result.stdout + result.stderr


def check(machines: Site) -> None:
    machines.create_cluster()
    (first, second, third), new = machines.nodes, machines.application
    token = re.findall(r"ddb1:\S+", machines.command("token create"))[0]
    join = ["join", token, "--listen", f"{new.address}:7001", "--config", new.config, "--data", new.data, "--no-start"]
    for source, target, sentence in [(second, new, f"{second.address}:7001 cannot connect to"), (new, third, f"at {third.address}:7001, which runs")]:
        block(source, target, "add")
        said = refusal(new, *join)
        require(sentence in said and not new.config.exists(), said)
        block(source, target, "del")
    new.run(new.binary, *join)

    for source in (first, second):
        block(source, third, "add")
    for node in machines.nodes:
        said = refusal(node, "doctor", node.data)
        require(f"{third.address}:7001 cannot be reached from node 1" in said and "remove" not in said, said)


if __name__ == "__main__":
    with exit_on_failure("firewall"), site(sys.argv[1]) as created:
        check(created)
