"""Each loss gives at most one alarm from each speaker, and a recovery. Routine work gives none."""

import itertools
import os
import time
from collections import Counter
from collections.abc import Callable

from ScriptHarness.checks import require, wait
from ScriptHarness.machine import NAME_SERVERS, SWITCH
from ScriptHarness.network import entered
from ScriptHarness.receivers import Webhook
from ScriptHarness.rig import Rig

from .operations import writing

ROUTINE = ["backup create", "restart --rolling --yes", "verify /var/lib/ddbnode", "config set database.options.long_query_time 3", "switchover --yes",
           "rotate certificates --yes", "config unset database.options.long_query_time", "rotate secret --yes"]
# Any further alarm of a fault comes within this time after the first.
WATCH_SECONDS = 25


def lose(rig: Rig, receiver: Webhook, kind: str, fail: Callable[[], object], repair: Callable[[], object]) -> None:
    receiver.requests.clear()
    fail()
    wait(f"the alarm {kind} arrives", lambda: any(alarm["kind"] == kind for alarm in receiver.events("alarm")), 400)
    time.sleep(WATCH_SECONDS)
    repair()
    rig.wait_until_well()

    def speakers(event: str) -> Counter[str]:
        return Counter(details["speaker"] for details in receiver.events(event))

    wait(f"each alarm has its recovery after {kind}", lambda: speakers("recovery").total() >= speakers("alarm").total())
    require(max(speakers("alarm").values()) == 1, f"a speaker has raised several alarms: {receiver.events('alarm')}")


def lose_each(rig: Rig, receiver: Webhook) -> None:
    first, second, third = rig.services
    rig.make_master(first)
    share = rig.shares["/mnt/backup"]

    def resize(size: str) -> None:
        third.machine.shell(f"mount -o remount,size={size} {third.directory}")

    def set_links(is_up: bool) -> None:
        for service in (first, second):
            service.machine.set_link(is_up)

    lose(rig, receiver, "node-unreachable", second.power_off, second.start)
    lose(rig, receiver, "gateway-missing", rig.application.power_off, rig.application.power_on)
    with writing(rig):
        lose(rig, receiver, "backup", lambda: share.chmod(0), lambda: share.chmod(0o755))
        lose(rig, receiver, "disk-failed", lambda: resize(f"$(df -k --output=used {third.directory} | tail -n 1 | xargs)k"), lambda: resize("20g"))
    lose(rig, receiver, "no-master", lambda: set_links(False), lambda: set_links(True))


def work(rig: Rig, receiver: Webhook, minutes: float) -> int:
    """Returns the number of commands, which is at least one of each."""
    receiver.requests.clear()
    deadline = time.monotonic() + 60 * minutes
    for count, command in enumerate(itertools.cycle(ROUTINE)):
        if count >= len(ROUTINE) and time.monotonic() > deadline:
            break
        with writing(rig):
            rig.command(*command.split())
            rig.wait_until_well()
    time.sleep(WATCH_SECONDS)
    require(not receiver.events("alarm"), f"routine work has raised alarms: {receiver.events('alarm')}")
    require(any(request.path == "/beat" for request in receiver.requests), "no heartbeat has come")
    return count


def run(rig: Rig, _: bool) -> str:
    third = rig.services[2]
    rig.destroy_cluster()
    third.machine.run("mount", "-t", "tmpfs", "-o", "size=20g", "none", third.directory)
    # The host reaches the files of this mount only through the machine's first process.
    outer, third.data = third.data, third.machine.path("/run/") / ".." / third.directory.lstrip("/")
    rig.create_cluster()
    with entered(SWITCH):
        receiver = Webhook(NAME_SERVERS[0])
    rig.command("alarms", "enable", "--webhook", f"{receiver.url}/alarm", "--heartbeat", f"{receiver.url}/beat")
    lose_each(rig, receiver)
    count = work(rig, receiver, float(os.environ.get("MINUTES", "0")))
    rig.destroy_cluster()
    third.machine.run("umount", third.directory)
    third.data = outer
    rig.create_cluster()
    return f"five losses gave one alarm from each speaker, and {count} routine commands gave none"
