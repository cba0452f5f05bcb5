"""The command line of scripts/test/applications.sh."""

import argparse
import os
import random
import signal
import sys
import time
from collections import Counter

from Generated.client import Client
from ScriptHarness.checks import exit_on_failure, require
from ScriptHarness.cluster import ROOT
from ScriptHarness.releases import release_binary

from .clients import DATABASE, SCHEMA, Load, read_tables
from .faults import FAULTS
from .history import clock
from .sites import sites

LOGS = ROOT / ".build/applications"
# Most faults of sessions need a change of master at the right moment.
EXTRA_FAULTS = ["kill-master", "kill-master", "isolate-master", "lose-one-direction", "switch-over"]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/test/applications.sh", description="Runs application-like clients on two gateways through faults, and judges their history.",
        epilog=f"It needs root. $DDBNODE names a binary to test instead of building one. The logs stay in {LOGS.relative_to(ROOT)}. "
               "The exit code is 0 if all is clean, 1 after a failure, 2 for a wrong command line, and 77 if this machine cannot run it.")
    parser.add_argument("--seed", type=int, help="choose the faults of the first cluster; without it any, which is printed")
    parser.add_argument("--minutes", type=float, default=0, help="start clusters with fresh seeds for this long; without it, one cluster runs")
    parser.add_argument("--only", action="append", choices=FAULTS, metavar="FAULT", help=f"one of {', '.join(FAULTS)}; may be repeated")
    parser.add_argument("--release", metavar="COMMIT", help="test the program of this commit")
    return parser.parse_args()


def run(binary: str, seed: int, names: list[str]) -> None:
    dice = random.Random(seed)
    print(f"seed {seed}", flush=True)
    with sites(binary, LOGS) as cluster:
        sockets = [gateway.sql_socket for gateway in cluster.gateways]
        with Client(sockets[0], user="app") as client:
            for sql in [f"CREATE DATABASE {DATABASE}", f"USE {DATABASE}", *SCHEMA]:
                client.rows(sql)
        load = Load(sockets, seed)
        load.start()
        try:
            for name in dice.sample(names, len(names)):
                time.sleep(dice.uniform(0.3, 1.5))
                began = time.monotonic()
                print(f"  {clock(time.time())} {name}", end="", flush=True)
                FAULTS[name](cluster, dice)
                cluster.heal()
                load.wait_until_all_work()
                cluster.wait_until_well()
                print(f", well after {time.monotonic() - began:.0f} s", flush=True)
        finally:
            load.stop()
        history = load.history
        violations = list(history.violations(read_tables(sockets[0])))
        kinds = Counter(violation.partition(":")[0] for violation in violations)
        examples = [f"BROKEN {found}" for kind in kinds for found in [other for other in violations if other.startswith(kind + ":")][:3]]
        require(not violations, f"seed {seed}: {dict(kinds)}\n" + "\n".join(examples))
        cluster.master().command("verify")
        counts = ", ".join(f"{count} {outcome.value}" for outcome, count in Counter(write.outcome for write in history.writes).most_common())
        holds = sum(map(len, history.guarded.values()))
        print(f"ok: {counts} writes, {len(history.drawn)} values of a sequence, {holds} holds of a lock, and {history.read_count} reads",
              flush=True)


@exit_on_failure("applications.sh")
def main() -> None:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    binary = release_binary(arguments.release) if arguments.release else os.environ["DDBNODE"]
    LOGS.mkdir(parents=True, exist_ok=True)
    deadline, seed = time.monotonic() + 60 * arguments.minutes, arguments.seed
    while True:
        run(binary, seed or random.randrange(1, 1_000_000), arguments.only or [*FAULTS, *EXTRA_FAULTS])
        if time.monotonic() >= deadline:
            return
        seed = None


main()
