"""The command line of scripts/test/generated.sh."""

import argparse
import os
import random
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

from ScriptHarness.checks import CheckError

from . import (
    admin,
    apply,
    archive,
    breaks,
    ddl,
    direct,
    failures,
    housekeeping,
    identified,
    imports,
    kills,
    logins,
    replay,
    scripts,
    sessions,
    shortcuts,
    variables,
)
from .testbed import SETTINGS, ServerCrashError

ORACLES: dict[str, Callable[[str, int], str]] = {
    "apply": apply.run, "replay": replay.run, "admin": admin.run, "breaks": breaks.run, "archive": archive.run, "import": imports.run,
    "direct": direct.run, "logins": logins.run, "housekeeping": housekeeping.run, "variables": variables.run, "ddl": ddl.run,
    "failures": failures.run, "scripts": scripts.run, "sessions": sessions.run, "shortcuts": shortcuts.run, "identified": identified.run}
# In release 0.2.0, these seeds find a crash in a merged cascade (apply 7 and 2), and an upsert that is replayed onto other rows (replay 32).
# After changing the generator, check that they still do.
DEFAULT_SEEDS = {"apply": apply.FIXED_SEEDS, "replay": [32], "admin": [1], "breaks": [1], "archive": [1], "import": [1], "direct": [1],
                 "logins": [1], "housekeeping": [1], "variables": [1], "ddl": [1], "failures": [1], "scripts": [1], "sessions": [1],
                 "shortcuts": [1], "identified": [1]}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/test/generated.sh",
        description="Runs generated schemas and workloads on real clusters, and judges them by independent oracles.",
        epilog="$DDBNODE names a binary to test instead of building one. The exit code is 0 if all is clean, 1 after a failure, and 2 for a wrong "
               "command line. Tests/Generated/README.md describes the oracles.")
    parser.add_argument("oracles", nargs="*", metavar="ORACLE", help=f"one of {', '.join(ORACLES)} (default: all)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--seed", type=int, action="append", help="run this seed instead of the fixed ones; may be repeated")
    mode.add_argument("--minutes", type=float, help="start fresh seeds for this long")
    mode.add_argument("--kills", type=int, help="measure the share of plain transactions that are replayed through this many kills of the master")
    mode.add_argument("--imports", type=int, nargs=2, metavar=("FIRST", "COUNT"), help="run the oracle import with this many seeds on one cluster")
    mode.add_argument("--list", action="store_true", help="print the names of the oracles")
    parser.add_argument("--pool", type=int, metavar="SIZE", help="give each node a pool of this size, which other sessions keep full")
    parser.add_argument("--keep-going", action="store_true", help="continue after a failure")
    arguments = parser.parse_args()
    if unknown := set(arguments.oracles) - ORACLES.keys():
        parser.error(f"there is no oracle {', '.join(sorted(unknown))}")
    if any(value is not None and value <= 0 for value in (arguments.minutes, arguments.kills, arguments.pool)):
        parser.error("--minutes, --kills and --pool must be positive")
    return arguments


def plan(arguments: argparse.Namespace) -> Iterator[tuple[str, int]]:
    oracles = arguments.oracles or list(ORACLES)
    if arguments.minutes is None:
        yield from ((name, seed) for name in oracles for seed in arguments.seed or DEFAULT_SEEDS[name])
        return
    # A seed changes little in the oracles admin, breaks, logins, housekeeping and variables, and archive is slow, so the others get most time.
    cycle = [name for name in oracles if name in ("apply", "replay", "direct", "failures", "scripts", "sessions", "shortcuts")] * 7 + oracles
    deadline, turn = time.monotonic() + 60 * arguments.minutes, 0
    while time.monotonic() < deadline:
        yield cycle[turn % len(cycle)], random.randrange(1000, 1_000_000)
        turn += 1


def attempt(title: str, command: str, test: Callable[[str, int], str], number: int) -> bool:
    start = time.monotonic()
    try:
        result = test(os.environ["DDBNODE"], number)
    except (CheckError, OSError, subprocess.TimeoutExpired) as error:
        print(f"FAILED {title}: {error}\nThis command repeats it: scripts/test/generated.sh {command}", flush=True)
        return False
    print(f"ok {title} ({time.monotonic() - start:.0f} s): {result}", flush=True)
    return True


def main() -> int:
    arguments = parse_arguments()
    if arguments.list:
        print(*ORACLES, sep="\n")
        return 0
    # An exception unwinds the blocks that stop the servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if arguments.pool:
        SETTINGS["pool"] = {"connectionsMax": arguments.pool}
    if arguments.kills:
        return int(not attempt(f"{arguments.kills} kills", f"--kills {arguments.kills}", kills.run, arguments.kills))
    if arguments.imports:
        first, count = arguments.imports
        seeds = range(first, first + count)
        return int(not attempt(f"{count} imports", f"--imports {first} {count}", lambda binary, _: imports.run_many(binary, seeds), 0))
    failed, skipped = [], []
    pool_option = f" --pool {arguments.pool}" if arguments.pool else ""
    for name, seed in plan(arguments):
        try:
            is_clean = attempt(f"{name}, seed {seed}", f"{name} --seed {seed}{pool_option}", ORACLES[name], seed)
        except ServerCrashError as error:
            print(f"SKIPPED {name}, seed {seed}: a plain server crashes too, at {error}", flush=True)
            skipped.append(f"{name} --seed {seed}")
            continue
        if not is_clean:
            failed.append(f"{name} --seed {seed}")
            if not arguments.keep_going:
                break
    if skipped:
        print(f"skipped: {', '.join(skipped)}")
    print(f"failed: {', '.join(failed)}" if failed else f"All {'other ' * bool(skipped)}seeds are clean.")
    # Only a search for fresh seeds may leave one out.
    return int(bool(failed or (skipped and arguments.minutes is None)))


sys.exit(main())
