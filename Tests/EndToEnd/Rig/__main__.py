"""usage: python3 -m Rig SUITE PACKAGES short|long SCENARIO...

scripts/test/rig.sh is the command for users.
"""

import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

from ScriptHarness.checks import CheckError, exit_on_failure, require
from ScriptHarness.cluster import ROOT
from ScriptHarness.rig import Rig, rig

from . import (
    alarms,
    applications,
    distance,
    faults,
    firewall,
    frameworks,
    hangs,
    incidents,
    keepalived,
    lifetime,
    names,
    operations,
    oracles,
    percona,
    playbook,
    restore,
    sandbox,
    sharing,
    sizes,
    soak,
    upgrade,
)

# A scenario also receives whether this is the long form.
SCENARIOS: dict[str, Callable[[Rig, bool], str]] = {
    "sandbox": sandbox.run, "logins": oracles.logins, "names": names.run, "mysqltest": oracles.mysqltest, "drivers": oracles.drivers,
    "replay": oracles.replay, "faults": faults.run, "applications": applications.run, "percona": percona.run, "restore": restore.run,
    "firewall": firewall.run, "operations": operations.run, "upgrade": upgrade.run, "keepalived": keepalived.run, "distance": distance.run,
    "frameworks": frameworks.run, "sizes": sizes.run, "soak": soak.run, "lifetime": lifetime.run, "incidents": incidents.run, "hangs": hangs.run,
    "alarms": alarms.run, "playbook": playbook.run, "sharing": sharing.run}


@exit_on_failure("rig")
def main(suite: str, packages: str, form: str, *scenarios: str) -> None:
    # An exception unwinds the blocks that remove the machines.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    began = time.monotonic()
    failed: list[str] = []
    with rig(suite, Path(packages), keep=ROOT / ".build/rig-logs" / suite) as machines:
        machines.create_cluster()
        print(f"ok set-up ({time.monotonic() - began:.0f} s): {machines.command('--version').strip()} on MariaDB {machines.sql('SELECT VERSION()')}")
        for name in scenarios:
            began = time.monotonic()
            try:
                result = SCENARIOS[name](machines, form == "long")
                machines.check_no_crash()
            except oracles.SuiteError as error:
                print(f"FAILED {name}: {error}")
                failed.append(name)
                continue
            except OSError as error:
                raise CheckError(f"FAILED {name}: {type(error).__name__}: {error}") from error
            except CheckError as error:
                raise CheckError(f"FAILED {name}: {error}") from error
            print(f"ok {name} ({time.monotonic() - began:.0f} s): {result}")
        require(not failed, f"FAILED: {', '.join(failed)}")


main(*sys.argv[1:])
