"""usage: python3 -m Series [PART ...]

scripts/test/series.sh is the command for users.
"""

import os
import sys
import time

from ScriptHarness.checks import exit_on_failure

from . import check, cycle, defaults, files, schemas

PARTS = {"defaults": defaults.run, "files": files.run, "check": check.run, "cycle": cycle.run, "schemas": schemas.run}


@exit_on_failure("series")
def main(*names: str) -> None:
    for name in names or PARTS:
        began = time.monotonic()
        result = PARTS[name](os.environ["DDBNODE"])
        print(f"ok {name} ({time.monotonic() - began:.0f} s): {result}", flush=True)


main(*sys.argv[1:])
