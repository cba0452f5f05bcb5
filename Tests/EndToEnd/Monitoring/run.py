"""A cluster of three nodes, looked at by the tools that operators use.

  metrics  promtool on every node's metrics and on the alerts; every metric that the alerts, Grafana's dashboard and the documents name exists
  faults   faults under load: each is on every node's page within 2 s and fires its alert, and nothing fires without one
  haproxy  sysbench through Docs/Examples/haproxy while the master is killed
  cost     a loaded master's throughput with a scrape every second and ten dashboards, against the same without
  slowness the dashboard names blockers, causes and plans
  screenshot
           the README's picture of the dashboard

Without a part: all but screenshot. Splits need root, for network namespaces. $DDBNODE names a binary to test instead of building one.
exit codes: 0 all is as promised; 1 something is not; 2 wrong command line
"""
import argparse
import pathlib
import signal
import sys

import balancer
import cost
import faults
import metrics
import screenshot
import slowness
from cluster import ROOT, Cluster
from ScriptHarness.checks import exit_on_failure

PARTS = {"metrics": metrics.run, "faults": faults.run, "haproxy": balancer.run, "cost": cost.run, "slowness": slowness.run,
         "screenshot": screenshot.run}

parser = argparse.ArgumentParser("scripts/test/monitoring.sh", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("parts", nargs="*", metavar="part")
parser.add_argument("--minutes", type=int, default=60, help="of faults, each kind once at least (60)")
parser.add_argument("--fault", action="append", choices=faults.FAULTS, help="only this kind; may be repeated")
parser.add_argument("--within", type=float, default=2, help="seconds until a fault is on the page (2)")
parser.add_argument("--kills", type=int, default=10, help="behind HAProxy (10)")
parser.add_argument("--pairs", type=int, default=30, help="of measurements of the cost (30)")
parser.add_argument("--pictures", type=pathlib.Path, default=ROOT / ".build/monitoring", help="where screenshots go (.build/monitoring)")
options = parser.parse_args()
if set(options.parts) - set(PARTS):
    parser.error(f"the parts are: {', '.join(PARTS)}")
sys.stdout.reconfigure(line_buffering=True)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
with exit_on_failure("monitoring"), Cluster() as cluster:
    cluster.begin()
    for part in options.parts or [name for name in PARTS if name != "screenshot"]:
        cluster.settle()
        PARTS[part](cluster, options)
