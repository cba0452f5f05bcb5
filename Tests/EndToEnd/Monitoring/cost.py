"""What being looked at costs a master under full load. The dashboards' events are read and dropped: browsers run on other machines."""
import contextlib
import math
import re
import socket
import statistics
import time

from cluster import LOGIN, end, require, sysbench

SECONDS, DASHBOARDS, LOSS_MAX = 2, 10, 0.02


def cpu_seconds(*pids):
    """Of all their threads. The clock is the one that clock_getcpuclockid(3) gives on Linux."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def measure(node, is_watched, counters, seconds=SECONDS):
    """How fast each of `counters()` grows."""
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(socket.create_connection((node.host, node.http), 10)) for _ in range(DASHBOARDS * is_watched)]
        for stream in streams:
            stream.sendall(f"GET /live HTTP/1.1\r\nAuthorization: {LOGIN['Authorization']}\r\n\r\n".encode())
        # Until they have logged in and have the past, or the node has noticed that they left.
        time.sleep(1)
        before, began = counters(), time.monotonic()
        for _ in range(seconds):
            time.sleep(0.5)
            require(not is_watched or node.fetch("/metrics"), "no metrics")
            time.sleep(0.5)
            require(all(b"event: " in stream.recv(1 << 22) for stream in streams), "a dashboard gets no events")
        return [(last - first) / (time.monotonic() - began) for first, last in zip(before, counters())]


def judge(what, ratios):
    logs = [math.log(ratio) for ratio in ratios]
    ratio, error = math.exp(statistics.mean(logs)), 2 * statistics.stdev(logs) / len(logs) ** 0.5
    verdict = "under" if ratio - error >= 1 - LOSS_MAX else "over" if ratio + error < 1 - LOSS_MAX else "too noisy to tell from"
    print(f"cost: {what}, watched against unwatched: {ratio:.3f} ± {error:.3f} in {len(logs)} pairs: the loss is {verdict} {LOSS_MAX:.0%}")
    return verdict


def run(cluster, options):
    master = cluster.master()
    [watched], [unwatched] = (measure(master, is_watched, lambda: [cpu_seconds(master.process.pid)], 20) for is_watched in (True, False))
    print(f"cost: {watched - unwatched:.2%} of one core of an idle master")
    load = cluster.start("selects", sysbench(master.host, master.mysql, "--threads=16", f"--time={options.pairs * 10 + 60}", "oltp_point_select", "run"))

    def counters():
        answers = int(re.search(r'statement_duration_seconds_count{class="read"} (\d+)', master.fetch("/metrics"))[1])
        return answers, cpu_seconds(load.pid, master.database()), cpu_seconds(*(node.process.pid for node in cluster.nodes))

    # Client and database do the same for each answer, watched or not: so on full cores the throughput goes with their share of the CPU time. That
    # share does not change with the speed of a machine that others use, too.
    def figures(is_watched):
        answers, useful, nodes = measure(master, is_watched, counters)
        return answers, useful / (useful + nodes)

    pairs = []
    for pair in range(options.pairs):
        found = {is_watched: figures(is_watched) for is_watched in (pair % 2 == 0, pair % 2 == 1)}
        pairs.append([one / other for one, other in zip(found[True], found[False])])
    end(load)
    verdicts = [judge(what, ratios) for what, ratios in zip(("answers", "the share of CPU time left to client and database"), zip(*pairs))]
    require("over" not in verdicts, "being watched costs too much")
