"""Headless Chromium, by its DevTools protocol over pipes."""
import base64
import json
import os
import select
import subprocess

from cluster import PASSWORD, USER, require, wait

# Notes when the banner changes: how late it is asked does not count.
RECORDER = """
window.seen = [];
new MutationObserver(() => {
  const words = ["verdict", "problems"].map(id => document.getElementById(id).textContent).join(" ");
  if (words !== seen.at(-1)?.[1]) seen.push([Date.now() / 1000, words]);
}).observe(document.getElementById("banner"), {subtree: true, childList: true});
"""


class Browser:
    def __init__(self, cluster):
        command = ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--no-proxy-server", "--disable-background-networking",
                   "--disable-dev-shm-usage", "--remote-debugging-pipe", f"--user-data-dir={cluster.home}/browser", "about:blank"]
        self.process = cluster.start(
            "browser", ["sh", "-c", 'exec "$@" 3<&0 4>&1 >&2', "sh", *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
            env={**os.environ, "TMPDIR": str(cluster.home), "HOME": str(cluster.home)})
        self.unread, self.sent = b"", 0

    def send(self, method, page, **parameters):
        self.sent += 1
        self.process.stdin.write(json.dumps({"id": self.sent, "method": method, "params": parameters, **({"sessionId": page} if page else {})}).encode() + b"\0")
        return self.sent

    def heard(self, method=None, sessionId=None, params=None, **_):
        """Fills the dialog for a password in, as a person would."""
        if method == "Fetch.requestPaused":
            self.send("Fetch.continueRequest", sessionId, requestId=params["requestId"])
        elif method == "Fetch.authRequired":
            answer = {"response": "ProvideCredentials", "username": USER, "password": PASSWORD} if self.logs_in else {"response": "CancelAuth"}
            self.send("Fetch.continueWithAuth", sessionId, requestId=params["requestId"], authChallengeResponse=answer)

    def ask(self, method, page=None, **parameters):
        number = self.send(method, page, **parameters)
        while True:
            while b"\0" not in self.unread:
                more = select.select([self.process.stdout], [], [], 120)[0] and self.process.stdout.read(1 << 20)
                require(more, f"the browser does not answer {method}")
                self.unread += more
            text, self.unread = self.unread.split(b"\0", 1)
            message = json.loads(text)
            require("error" not in message and message.get("method") != "Runtime.exceptionThrown", f"in the browser: {message}")
            if message.get("id") == number:
                return message["result"]
            self.heard(**message)


class Page:
    """One node's dashboard."""

    def __init__(self, browser, node, is_operator=True):
        self.browser, browser.logs_in = browser, is_operator
        target = browser.ask("Target.createTarget", url="about:blank", newWindow=True)
        self.id = browser.ask("Target.attachToTarget", **target, flatten=True)["sessionId"]
        self.ask("Runtime.enable")
        self.look()
        self.ask("Fetch.enable", patterns=[{"urlPattern": "*/live"}], handleAuthRequests=True)
        self.ask("Page.navigate", url=f"http://{node.host}:{node.http}/")
        if not is_operator:
            return
        wait(f"the page of node {node.number}", lambda: "All is well" in self.text("verdict") and self.text("plots") and "sbtest1" in self.text("statements"))
        self.ask("Fetch.disable")
        self.run(RECORDER)

    def ask(self, method, **parameters):
        return self.browser.ask(method, self.id, **parameters)

    def run(self, script):
        return self.ask("Runtime.evaluate", expression=script, returnByValue=True)["result"].get("value")

    def text(self, name):
        return self.run(f"document.getElementById('{name}')?.textContent") or ""

    def seen(self, since):
        """When the banner said what."""
        return self.run(f"seen.filter(([time]) => time >= {since})")

    def look(self, width=1280, scheme="light"):
        self.ask("Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=False)
        self.ask("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def picture(self, file):
        require(self.run("showPlots(), document.documentElement.scrollWidth <= innerWidth"), f"{file.name}: the page is wider than its window")
        file.write_bytes(base64.b64decode(self.ask("Page.captureScreenshot", captureBeyondViewport=True)["data"]))

    def tab(self):
        """What has the focus then."""
        for kind in ("keyDown", "keyUp"):
            self.ask("Input.dispatchKeyEvent", type=kind, key="Tab", windowsVirtualKeyCode=9)
        return self.run("(e => e.id || e.name || e.ariaLabel || e.textContent)(document.activeElement)")
