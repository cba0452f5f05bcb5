"""What being looked at costs a master under full load. The dashboards' events are read and dropped: browsers run on other machines."""
import contextlib
import math
import pathlib
import re
import socket
import statistics
import time

from cluster import LOGIN, end, require, sysbench

SECONDS, DASHBOARDS, LOSS_MAX = 2, 10, 0.02


def measure(node, is_watched, counter, seconds=SECONDS):
    """How fast `counter` grows."""
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(socket.create_connection((node.host, node.http), 10)) for _ in range(DASHBOARDS * is_watched)]
        for stream in streams:
            stream.sendall(f"GET /live HTTP/1.1\r\nAuthorization: {LOGIN['Authorization']}\r\n\r\n".encode())
        # Until they have logged in and have the past, or the node has noticed that they left.
        time.sleep(1)
        before, began = counter(), time.monotonic()
        for _ in range(seconds):
            require(not is_watched or node.fetch("/metrics"), "no metrics")
            time.sleep(1)
            require(all(b"event: " in stream.recv(1 << 22) for stream in streams), "a dashboard gets no events")
        return (counter() - before) / (time.monotonic() - began)


def run(cluster, options):
    master = cluster.master()

    def statements():
        return int(re.search(r'statement_duration_seconds_count{class="read"} (\d+)', master.fetch("/metrics"))[1])

    def ticks():
        return sum(map(int, pathlib.Path(f"/proc/{master.process.pid}/stat").read_text().split()[13:15]))

    print(f"cost: {measure(master, True, ticks, 20) - measure(master, False, ticks, 20):.2f} % of one core of an idle master")
    load = cluster.start("selects", sysbench(master.host, master.mysql, "--threads=16", f"--time={options.pairs * 10 + 60}", "oltp_point_select", "run"))
    logs = []
    for pair in range(options.pairs):
        rates = {is_watched: measure(master, is_watched, statements) for is_watched in (pair % 2 == 0, pair % 2 == 1)}
        logs.append(math.log(rates[True] / rates[False]))
    end(load)
    ratio, error = math.exp(statistics.mean(logs)), 2 * statistics.stdev(logs) / len(logs) ** 0.5
    verdict = "under" if ratio - error >= 1 - LOSS_MAX else "over" if ratio + error < 1 - LOSS_MAX else "too noisy to tell from"
    print(f"cost: watched, it answers {ratio:.3f} ± {error:.3f} of what it does unwatched, in {options.pairs} pairs: the loss is {verdict} {LOSS_MAX:.0%}")
    require(verdict != "over", "being watched costs too much")
