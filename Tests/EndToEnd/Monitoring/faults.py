"""Faults, one after another under load, while Prometheus scrapes the nodes and a browser has the page of each open."""
import collections
import contextlib
import itertools
import os
import signal
import subprocess
import time

from browser import Browser, Page
from cluster import PASSWORD, USER, call, end, require, sysbench, wait
from metrics import Prometheus


# Each makes its fault, yields, and mends it.

def kill(_, *nodes):
    for node in nodes:
        end(node.process)
    yield
    for node in nodes:
        node.start()


def hold(pid):
    os.kill(pid, signal.SIGSTOP)
    yield
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGCONT)


def crash(_, node):
    os.kill(node.database(), signal.SIGKILL)
    yield


def split(cluster, node):
    def route(verb):
        for one, other in itertools.permutations(cluster.nodes, 2):
            if node in (one, other):
                require(call("ip", "-n", one.namespace, "route", verb, "blackhole", other.host) is not None, "a route can't be changed")
    route("add")
    yield
    route("del")


def lag(cluster, node):
    """Somebody at its database keeps a table locked."""
    command = ["mariadb", "--no-defaults", "-nN", "-S", node.data / "mariadb.sock", "-u", USER, f"-p{PASSWORD}"]
    client = cluster.start("lock", command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    client.stdin.write(b"LOCK TABLES sbtest.sbtest1 READ; SELECT 1;\n")
    require(client.stdout.readline(), "the table can't be locked")
    # It lags from the next write on, which the load makes at random.
    require(cluster.master().say("UPDATE sbtest.sbtest1 SET k = k + 1 WHERE id = 1") is not None, "the master takes no write")
    yield
    end(client)


def say(node, begin, undo=".ping"):
    require(node.say(begin) is not None, f"{begin} failed")
    yield
    require(node.say(undo) is not None, f"{undo} failed")


# `fires` must, and nothing but `may` besides.
Fault = collections.namedtuple("Fault", "victims make fires may")
FAULTS = {
    "failover": Fault("master", kill, "Failover NodeDown MemberAway NoRedundancy", ""),
    "lag": Fault("slave", lag, "ReplicationLag", ""),
    "split": Fault("master", split, "Failover MemberAway NoRedundancy", "DatabaseDown"),
    "bootstrap": Fault("slave", lambda _, node: say(node, ".rebuild"), "Rebuilding", "NoRedundancy"),
    "slave-killed": Fault("slave", kill, "NodeDown MemberAway NoRedundancy", ""),
    "master-frozen": Fault("master", lambda _, node: hold(node.process.pid), "Failover NodeDown MemberAway NoRedundancy", ""),
    "slave-frozen": Fault("slave", lambda _, node: hold(node.process.pid), "NodeDown MemberAway NoRedundancy", ""),
    "database-killed": Fault("master", crash, "DatabaseCrashed Failover", ""),
    "database-frozen": Fault("slave", lambda _, node: hold(node.database()), "DatabaseDown NoRedundancy", ""),
    "slave-split": Fault("slave", split, "MemberAway NoRedundancy", "ReplicationLag"),
    "majority-lost": Fault("slaves", kill, "NoWrites NodeDown", "Failover DatabaseDown"),
    "paused": Fault("slave", lambda _, node: say(node, ".pause", ".resume"), "FailoverPaused", ""),
}
QUIET_SECONDS = 15


class Drill:
    def __init__(self, cluster, options):
        self.cluster, self.options = cluster, options
        # It ends when its node is gone for long.
        again = ["timeout", f"{options.minutes + 30}m", "sh", "-c", 'while :; do "$@"; sleep 1; done', "sh"]
        work = ["--rate=10", "--time=0", "--db-ps-mode=disable", "--mysql-ignore-errors=all", "--point-selects=2", "--range-selects=off", "oltp_read_write", "run"]
        self.loads = [cluster.start("load", again + sysbench(node.host, node.mysql, *work)) for node in cluster.nodes]
        self.prometheus, self.browser = Prometheus(cluster), Browser(cluster)
        self.pages = {node: Page(self.browser, node) for node in cluster.nodes}
        self.checked, self.problems, self.delays = time.time(), [], []
        options.pictures.mkdir(parents=True, exist_ok=True)

    def check_alerts(self, when, allowed):
        """Of all the time since the last check."""
        now = time.time()
        self.problems += [f"{when}: {name} fired" for name in self.prometheus.firing(now - self.checked) - allowed]
        self.checked = now

    def rest(self, when):
        time.sleep(QUIET_SECONDS)
        self.check_alerts(when, set())

    def check_page(self):
        page = self.pages[self.cluster.nodes[0]]
        reached = [page.tab().partition(" (")[0] for _ in range(6)]
        require(reached == ["Node 1", "Node 2", "Node 3", "history", "time", "Statements"], f"the keyboard reaches {reached}")
        page.run("[...document.querySelectorAll('.statement')].at(-1).focus()")
        reached = [page.tab() for _ in range(3)]
        require(reached == ["minutes", "steps", "events"], f"the keyboard reaches {reached}")
        page.run("document.activeElement.blur(); scrollTo(0, 0)")
        page.picture(self.options.pictures / "quiet.png")
        gateway = self.cluster.start_gateway()
        wait("the page lists the gateway", lambda: "0 clients, version" in page.text("gateways"))
        page.picture(self.options.pictures / "gateway.png")
        self.cluster.retire(gateway)
        wait("the page has forgotten the gateway", lambda: not page.text("gateways"))

    def pictures(self, name, page, victims_page):
        page.picture(self.options.pictures / f"{name}.png")
        victims_page.picture(self.options.pictures / f"{name}-own-page.png")
        for look, how in (("phone", {"width": 375}), ("dark", {"scheme": "dark"})) if name == "failover" else ():
            page.look(**how)
            page.picture(self.options.pictures / f"{name}-{look}.png")
            page.look()

    def delay(self, node, victims, before, made):
        """Until that node's page names the fault's place; a victim's own may only know that something is wrong."""
        def tells(words):
            return "All is well" not in words and (node in victims or all(f"Node {victim.number} " in words for victim in victims))
        first = wait(f"the fault on the page of node {node.number}", lambda: [at for at, words in self.pages[node].seen(before) if tells(words)], 30)[0]
        return max(0, first - made)

    def suffer(self, name, is_first, is_last):
        fault, master = FAULTS[name], self.cluster.master()
        slaves = [node for node in self.cluster.nodes if node is not master]
        victims = {"master": [master], "slave": slaves[:1], "slaves": slaves}[fault.victims]
        bystander = self.pages[next(node for node in self.cluster.nodes if node not in victims)]
        fires, before = set(fault.fires.split()), time.time()
        steps = fault.make(self.cluster, *victims)
        next(steps)
        made = time.time()
        self.delays.append(max(self.delay(node, victims, before, made) for node in self.pages))
        wait(f"{name} fires {fires}", lambda: fires <= self.prometheus.firing(time.time() - before), 60)
        print(f"{name}: on all pages after {self.delays[-1]:.2f} s; {fault.fires} fired after {time.time() - made:.0f} s")
        if self.delays[-1] > self.options.within:
            self.problems.append(f"{name}: on a page after {self.delays[-1]:.2f} s")
        if "Failover" in fires:
            wait("the page tells of the failover", lambda: f"since node {master.number} " in bystander.text("change"), 10)
        if is_first:
            self.pictures(name, bystander, self.pages[victims[0]])
        next(steps, None)
        self.cluster.settle()
        wait("all pages are live and well again", lambda: all("All is well" in page.text("verdict") and not page.text("limited") for page in self.pages.values()))
        if not is_last:
            wait("no alert fires any more", lambda: not self.prometheus.firing(2))
        self.check_alerts(name, fires | set(fault.may.split()))


def run(cluster, options):
    names = options.fault or list(FAULTS)
    require(cluster.nodes[0].namespace or all(FAULTS[name].make is not split for name in names), "splits need root; name the other faults by --fault")
    drill, began = Drill(cluster, options), time.time()
    require(cluster.master().fetch("/switchover", "POST"), "the master can't be changed")
    cluster.settle()
    drill.rest("after a switchover, which is no fault")
    drill.check_page()
    for count, name in enumerate(itertools.cycle(names), 1):
        is_last = count >= len(names) and time.time() - began >= options.minutes * 60
        drill.suffer(name, count <= len(names), is_last)
        if is_last:
            break
        drill.rest(f"without a fault, after {name}")
    drill.pages[cluster.master()].picture(options.pictures / "end.png")
    for process in [*drill.loads, drill.prometheus.process, drill.browser.process]:
        end(process)
    print(f"faults: {count} in {(time.time() - began) / 60:.0f} minutes, on all pages within {max(drill.delays):.2f} s; pictures are in {options.pictures}")
    require(not drill.problems, "; ".join(drill.problems))
