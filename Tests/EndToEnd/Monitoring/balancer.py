"""sysbench through HAProxy with the example's configuration, while the master is killed."""
import itertools
import os
import re

from cluster import ROOT, end, free_port, require, sql, sysbench, wait

# What any application tries again: a transaction that was rolled back, a lost connection.
PASSING = {"1213", "1927", "2006", "2013"}
# Every node reports read_only as 0, but a slave's server has a reserved ID.
IS_SLAVE = "SELECT @@server_id >= 0xffffff00"
# A check without a method or a path, as clusters of Patroni have it.
BARE = "\nlisten bare\n    bind 127.0.0.1:{port}\n    option httpchk\n    http-check expect status 200\n"


def run(cluster, options):
    writes, reads, bare = free_port(), free_port(), free_port()
    text = (ROOT / "Docs/Examples/haproxy/haproxy.cfg").read_text().replace(":5000", f":{writes}").replace(":5001", f":{reads}")
    text += BARE.format(port=bare) + "".join(re.findall(r"    server .*\n", text)[:3])
    for node in cluster.nodes:
        text = text.replace(f"127.0.0.1:710{node.number} check port 720{node.number}", f"{node.host}:{node.mysql} check port {node.http}")
    (cluster.home / "haproxy.cfg").write_text(text)
    proxy = cluster.start("haproxy", ["haproxy", "-f", cluster.home / "haproxy.cfg"])

    def routed():
        wanted = [(writes, "0\n"), (reads, "1\n"), (bare, "0\n")] * 4
        wait("writes go to the master, and reads to slaves", lambda: all(sql("127.0.0.1", port, IS_SLAVE) == is_slave for port, is_slave in wanted))

    def rates(name):
        require(loads[name].poll() is None, f"sysbench {name} has ended with {loads[name].returncode}")
        return [float(rate) for rate in re.findall(r"tps: ([\d.]+)", (cluster.home / f"{name}.log").read_text())]

    def working():
        before = {name: len(rates(name)) for name in loads}
        wait("sysbench goes on", lambda: all(any(rates(name)[count + 1:]) for name, count in before.items()))

    routed()
    common = ["--threads=2", "--time=3600", "--report-interval=1", "--range-selects=off", "--db-ps-mode=disable", ROOT / "Tests/EndToEnd/Monitoring/reconnecting.lua", "run"]
    loads = {name: cluster.start(name, sysbench("127.0.0.1", port, *common), env={**os.environ, "WORKLOAD": name})
             for name, port in (("oltp_read_write", writes), ("oltp_point_select", reads))}
    working()
    for _ in range(options.kills):
        master = cluster.master()
        end(master.process)
        routed()
        working()
        master.start()
        cluster.settle()
    for name, load in loads.items():
        idle = max((len(list(seconds)) for is_busy, seconds in itertools.groupby(rates(name), bool) if not is_busy), default=0)
        print(f"haproxy: {name} went on through {options.kills} kills: {sum(rates(name)):.0f} transactions, at most {idle} whole seconds without one")
        end(load)
        errors = set(re.findall(r"error (\d+)", (cluster.home / f"{name}.log").read_text()))
        require(errors <= PASSING, f"{name} has seen the errors {errors}")
    end(proxy)
    require(sql(master.host, master.mysql, "SELECT COUNT(*) FROM sbtest.sbtest1") == "20000\n", "a transaction was done in part")
