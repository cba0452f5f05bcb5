"""The dashboard's blockers, its plot of time by cause, and what a visitor without a login sees."""

import json

from Activity import incidents
from browser import Browser, Page
from cluster import PASSWORD, USER, end, require, wait
from Generated.client import Client


def drag(page, start, stop):
    """Both are shares of the plot's width."""
    box = json.loads(page.run("byID('time').scrollIntoView({block: 'center'}), JSON.stringify(byID('time').getBoundingClientRect())"))
    for kind, share in (("mousePressed", start), ("mouseMoved", stop), ("mouseReleased", stop)):
        page.ask("Input.dispatchMouseEvent", type=kind, x=box["x"] + share * box["width"], y=box["y"] + 80, button="left", clickCount=1)


def open_statement(page, beginning):
    page.run(f"[...document.querySelectorAll('.statement')].find(button => button.textContent.startsWith('{beginning}')).click()")


def check_visitor(browser, node, pictures):
    page = Page(browser, node, is_operator=False)
    wait("the page asks for a login", lambda: "Only operators" in page.run("document.body?.innerText ?? ''"))
    require("Where the time went" not in page.run("document.body.innerText"), "a visitor sees empty panels")
    page.picture(pictures / "visitor.png")


def run(cluster, options):
    master, pictures, browser = cluster.master(), options.pictures, Browser(cluster)
    pictures.mkdir(parents=True, exist_ok=True)

    def client():
        return Client((master.host, master.mysql), "sbtest", user=USER, password=PASSWORD)

    with client() as session:
        for sql in [*incidents.SCHEMA, "CREATE TABLE `<b>x</b>` (i INT)", "SELECT SLEEP(0.2), COUNT(*) FROM sbtest1"]:
            session.rows(sql)
    node = next(node for node in cluster.nodes if node is not master)
    check_visitor(browser, node, pictures)
    page = Page(browser, node)
    with incidents.missing_index(client):
        wait("a plan is taken", lambda: page.run("whole.statements.some(row => row.statement.includes('SHA2') && row.plan.length)"))
    with incidents.blocked_alter(client):
        wait("the page names the ALTER's blocker", lambda: "SELECT n FROM stock" in page.text("blockers") and "metadata lock" in page.text("causes"))
    with incidents.row_lock(client):
        wait("the page names the row's blocker", lambda: "SET note = ?" in page.text("blockers") and ".kill" in page.text("blockers"))
        wait("the plot has the wait", lambda: "row lock" in page.text("causes"))
        page.picture(pictures / "blocker.png")
    require(master.fetch("/switchover", "POST"), "the master can't be changed")
    cluster.settle()
    wait("the change is marked", lambda: "switchover" in page.text("time") and "<b>x</b>" in page.text("marks"))
    drag(page, 0.1, 0.5)
    wait("an earlier period is empty", lambda: "no statement ran" in page.text("period"))
    drag(page, 0.8, 0.999)
    wait("the period's statements are listed", lambda: "SHA2" in page.text("statements"))
    open_statement(page, "SELECT id FROM visits")
    open_statement(page, "UPDATE stock SET n =")
    shown = page.text("statements")
    require("visitsALL" in shown and "by an idle transaction of the user operator" in shown, f"the plan or the blocker is missing: {shown}")
    require(incidents.SECRET not in page.run("document.body.textContent"), "the page shows a value")
    for name, how in (("time", {}), ("time-phone", {"width": 375}), ("time-dark", {"scheme": "dark"})):
        page.look(**how)
        page.picture(pictures / f"{name}.png")
    end(browser.process)
    print(f"slowness: the page names blockers, causes and plans; pictures are in {pictures}")
