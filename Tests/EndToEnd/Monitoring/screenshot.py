"""The README's picture of the dashboard: a loaded cluster with a slow query, a failover and a blocker."""

import base64
import time

from Activity import incidents
from browser import Browser, Page
from cluster import PASSWORD, USER, end, free_port, sysbench, wait
from Generated.client import Client

# Six phases fill the quarter of an hour that the plot shows.
PHASE_SECONDS = 150


def run(cluster, options):
    former = cluster.master()
    node = next(node for node in cluster.nodes if node is not former)

    gateway = ("127.0.0.1", free_port())
    cluster.start_gateway(mysql_port=gateway[1])

    def client():
        session = Client(gateway, "sbtest", seconds=2 * PHASE_SECONDS, user=USER, password=PASSWORD)
        session.rows(f"SET innodb_lock_wait_timeout = {2 * PHASE_SECONDS}")
        return session

    wait("the gateway serves", client).close()
    with client() as session:
        for sql in incidents.SCHEMA:
            session.rows(sql)
    work = ["--rate=40", "--threads=4", f"--time={8 * PHASE_SECONDS}", "--db-ps-mode=disable", "--mysql-ignore-errors=all", "oltp_read_write", "run"]
    load = cluster.start("load", sysbench(*gateway, *work))
    time.sleep(PHASE_SECONDS)
    with incidents.missing_index(client):
        time.sleep(PHASE_SECONDS)
    time.sleep(PHASE_SECONDS)
    end(former.process)
    wait("another node is master", lambda: any(other.fetch("/primary") for other in cluster.nodes))
    former.start()
    cluster.settle()
    time.sleep(PHASE_SECONDS)
    with incidents.row_lock(client):
        time.sleep(PHASE_SECONDS - 10)
    time.sleep(PHASE_SECONDS)
    page = Page(Browser(cluster), node)
    wait("the plot has the failover and the wait", lambda: "failover" in page.text("marks") and "row lock" in page.text("causes"))
    bottom = page.run("byID('statements').rows[2].getBoundingClientRect().bottom + scrollY")
    area = {"x": 0, "y": 0, "width": page.run("innerWidth"), "height": bottom, "scale": 1}
    options.pictures.mkdir(parents=True, exist_ok=True)
    picture = page.ask("Page.captureScreenshot", captureBeyondViewport=True, clip=area)
    (options.pictures / "dashboard.png").write_bytes(base64.b64decode(picture["data"]))
    end(page.browser.process)
    end(load)
    print(f"screenshot: the picture is {options.pictures / 'dashboard.png'}")
