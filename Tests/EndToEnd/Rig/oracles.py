"""Points the oracles of the other tiers at the rig's gateway."""

import os
import random

from Generated import logins as logins_oracle
from Generated import replay as replay_oracle
from Generated.testbed import Testbed
from ScriptHarness.checks import CheckError
from ScriptHarness.cluster import ROOT
from ScriptHarness.network import entered
from ScriptHarness.processes import attempt
from ScriptHarness.rig import ADMIN_PASSWORD, GATEWAY, OUTSIDE, Rig

SHORT_DRIVERS = ["oracle", "mysqlclient", "sqlalchemy", "django", "client"]
LONG_DRIVERS = [*SHORT_DRIVERS, "programs", "go", "php", "perl", "node", "aiomysql", "connector"]
SUITE_SECONDS_MAX = 4 * 3600


class SuiteError(CheckError):
    """A suite that runs beside a plain server has failed. It has caused no fault, so later scenarios can use the cluster."""


def logins(rig: Rig, _: bool) -> str:
    master = rig.master_service()
    logins_oracle.create_operator(master)
    return logins_oracle.check(rig.home, master, {"the gateway": GATEWAY})


def compare(rig: Rig, name: str, script: str, *arguments: str) -> str:
    """The script installs what it needs, and then enters the application's network. Its log shows the progress."""
    log = ROOT / f".build/test-rig-{rig.suite}-{name}.log"
    with entered(OUTSIDE), log.open("wb") as file:
        code, _ = attempt(ROOT / "scripts/test" / script, *arguments, seconds=SUITE_SECONDS_MAX, stdout=file,
                          env=os.environ | {"DDBNODE": "none", "DDBNODE_RIG_PASSWORD": ADMIN_PASSWORD})
    printed = log.read_text(errors="replace")
    if code != 0:
        raise SuiteError(f"{log} ends with:\n{printed[-6000:]}")
    return "\n" + printed[max(printed.rfind("\nsuite "), printed.rfind("\nmysqltest through")):].strip()


def mysqltest(rig: Rig, is_long: bool) -> str:
    """$ONLY is a regular expression that selects files."""
    selection = ["--only", os.environ["ONLY"]] if "ONLY" in os.environ else [] if is_long else ["--short"]
    return compare(rig, "mysqltest", "suite.sh", *selection)


def drivers(rig: Rig, is_long: bool) -> str:
    """$DRIVERS names the suites."""
    suites = os.environ.get("DRIVERS", "").split() or (LONG_DRIVERS if is_long else SHORT_DRIVERS)
    return compare(rig, "drivers", "compatibility.sh", *suites, *([] if is_long else ["--short"]))


def replay(rig: Rig, is_long: bool) -> str:
    rig.grant("marks", r"kill\_%", r"switchover\_%")
    results = []
    for seed in [32, *(random.randrange(1000, 1_000_000) for _ in range(3 * is_long))]:
        print(f"  replay, seed {seed}")
        results.append(replay_oracle.check(Testbed("ddbnode", rig), seed, may_rebuild_killed_master=True))
        for name in rig.sql(r"SHOW DATABASES WHERE `Database` RLIKE '^(kill|switchover)_'", "app").split():
            rig.sql(f"DROP DATABASE {name}", "app")
    return "; ".join(results)
