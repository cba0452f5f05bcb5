"""usage: python3 -m Activity [PART ...]

scripts/test/activity.sh is the command for users.
"""

import os
import sys
import time

from ScriptHarness.checks import exit_on_failure

from . import alter, orm, top

PARTS = {"top": top.run, "orm": orm.run, "alter": alter.run}


@exit_on_failure("activity")
def main(*names: str) -> None:
    for name in names or PARTS:
        began = time.monotonic()
        result = PARTS[name](os.environ["DDBNODE"])
        print(f"ok {name} ({time.monotonic() - began:.0f} s): {result}", flush=True)


main(*sys.argv[1:])
