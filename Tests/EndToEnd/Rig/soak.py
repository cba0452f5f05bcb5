"""Memory, descriptors and files level off under logins, DDL, switchovers and restarts of the gateway.

MINUTES sets the duration. The log is kept for half of it, which is the default of one hour in a soak of two.
"""

import itertools
import os
import statistics
import time
from collections import defaultdict

from Generated.client import Client
from ScriptHarness.checks import require, wait
from ScriptHarness.machine import Machine
from ScriptHarness.rig import ADMIN_PASSWORD, GATEWAY, Rig

ROUND_SECONDS, SESSIONS_PER_SECOND = 30, 3
# The last quarter may exceed the third by a twentieth, and by this much.
SLACK = {"node KiB": 1024, "node descriptors": 4, "node threads": 2, "database KiB": 8192, "database descriptors": 8, "files": 4}


def usage(machine: Machine, directory: str | None) -> dict[str, int]:
    pids = {"node": "$(systemctl show --value -p MainPID ddbnode)"} | ({"database": f"$(cat {directory}/mariadb/mariadb.pid)"} if directory else {})
    commands = {"node threads": f"ls /proc/{pids['node']}/task | wc -l"}
    if directory:
        # The activity history grows for a week, so require_expired_history checks it instead.
        commands["files"] = f"find {directory} -path {directory}/activity -prune -o -type f -print | wc -l"
    for name, pid in pids.items():
        commands |= {f"{name} KiB": f"grep RssAnon /proc/{pid}/status | tr -dc '0-9\\n'", f"{name} descriptors": f"ls /proc/{pid}/fd | wc -l"}
    return dict(zip(commands, map(int, machine.shell("; ".join(commands.values())).split()), strict=True))


def require_expired_history(machine: Machine, directory: str) -> None:
    """Steps of 10 s are kept for an hour, and deleted every ten minutes."""
    starts = [int(name.split("-")[0]) for name in machine.shell(f"ls {directory}/activity/10").split()]
    minutes = (max(starts) - min(starts)) / 60
    require(minutes < 72, f"{machine.name} has {minutes:.0f} minutes of the history's finest steps")


def connect(user: str = "admin") -> Client:
    return Client(GATEWAY, "soak", user=user, password=ADMIN_PASSWORD)


def change_schema(number: int) -> None:
    """No name is used twice."""
    with connect() as admin:
        for sql in [f"CREATE SEQUENCE s{number}", f"CREATE TABLE t{number} (id INT PRIMARY KEY DEFAULT NEXTVAL(s{number}), v INT)",
                    f"CREATE TRIGGER g{number} BEFORE INSERT ON t{number} FOR EACH ROW SET NEW.v = {number}",
                    f"CREATE VIEW v{number} AS SELECT id FROM t{number}", f"CREATE PROCEDURE p{number}() SELECT COUNT(*) FROM v{number}",
                    f"CREATE USER u{number} IDENTIFIED BY '{ADMIN_PASSWORD}'", f"GRANT ALL ON soak.* TO u{number}"]:
            admin.rows(sql)
        for kind, prefix in [("USER", "u"), ("PROCEDURE", "p"), ("VIEW", "v"), ("TABLE", "t"), ("SEQUENCE", "s")]:
            admin.rows(f"DROP {kind} IF EXISTS {prefix}{number - 1}")


def run_session(number: int, serial: int) -> None:
    with connect(f"u{number}") as client:
        for sql in ["BEGIN", f"INSERT INTO t{number} () VALUES ()", f"CALL p{number}()", "COMMIT", f"SELECT {serial} AS c{serial}"]:
            client.rows(sql)
        require(not client.prepare(f"SELECT id, {serial} FROM t{number} WHERE id = ?").error, "a statement cannot be prepared")
        require(client.run(f"SELECT * FROM missing{serial}").error == 1146, "a missing table gives another error")


def run(rig: Rig, _: bool) -> str:
    seconds = float(os.environ.get("MINUTES", "120")) * 60
    rig.command("config", "set", "replication.binlogKeepMs", int(seconds * 500))
    rig.sql("CREATE OR REPLACE DATABASE soak")
    samples: dict[tuple[str, str], list[int]] = defaultdict(list)
    serials, deadline, number = itertools.count(), time.monotonic() + seconds, 0
    while time.monotonic() < deadline:
        number, round_end = number + 1, time.monotonic() + ROUND_SECONDS
        change_schema(number)
        rig.make_master(rig.services[number % 3])
        if number % 10 == 0:
            rig.application.run("systemctl", "restart", "ddbnode")
            wait("the gateway serves", lambda: rig.sql("SELECT 1"))
        while time.monotonic() < round_end:
            run_session(number, next(serials))
            time.sleep(1 / SESSIONS_PER_SECOND)
        for machine, directory in [*((service.machine, service.directory) for service in rig.services), (rig.application, None)]:
            for name, value in usage(machine, directory).items():
                samples[machine.name, name].append(value)
        if number % 20 == 0:
            print(f"round {number}:", ", ".join(f"{name} {values[-1]}" for (host, name), values in samples.items() if host == "db1"))
    growing = []
    for (host, name), values in samples.items():
        means = [statistics.mean(values[quarter * len(values) // 4:(quarter + 1) * len(values) // 4]) for quarter in range(4)]
        print(f"{host} {name}, by quarter:", *(f"{mean:.0f}" for mean in means))
        growing += [f"{host} {name}"] if means[3] > means[2] * 1.05 + SLACK[name] else []
    require(not growing, f"these still grow: {', '.join(growing)}")
    for service in rig.services:
        require_expired_history(service.machine, service.directory)
    rig.verify()
    rig.command("config", "unset", "replication.binlogKeepMs")
    return f"{number} switchovers and {next(serials)} sessions"
