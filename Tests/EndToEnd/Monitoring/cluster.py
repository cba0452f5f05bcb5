"""Three nodes with accounts: each in a network namespace of its own where those can be made, else on loopback."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import tempfile

from ScriptHarness import checks, network
from ScriptHarness.cluster import ROOT, Node as HarnessNode
from ScriptHarness.processes import kill_group as end, spawn

USER, PASSWORD = "operator", "operators-password"
LOGIN = {"Authorization": "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()}
# Below those of the other tests.
PORTS = iter(range(8200 + os.getpid() % 80 * 20, 10000))


def require(holds, what):
    if not holds:
        raise SystemExit(f"monitoring: {what}")


def wait(what, look, seconds=120):
    return checks.wait(what, look, seconds, 0.2)


def free_port():
    return network.free_port(PORTS)


def call(*command, **more):
    """What it printed; None where it failed."""
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=300, **more)
    return done.stdout if done.returncode == 0 else None


def fetch(host, port, path, method="GET"):
    """The body; None unless the answer is 200."""
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=10)) as connection, contextlib.suppress(OSError):
        connection.request(method, path, headers=LOGIN)
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else None


def sql(host, port, text):
    return call("mariadb", "--no-defaults", "--skip-ssl", "-h", host, "-P", port, "-u", USER, f"-p{PASSWORD}", "-N", "-e", text)


def sysbench(host, port, *more):
    return ["sysbench", f"--mysql-host={host}", f"--mysql-port={port}", f"--mysql-user={USER}", f"--mysql-password={PASSWORD}", "--table-size=20000",
            "--rand-type=uniform", *more]


class Node(HarnessNode):
    def __init__(self, home, number, master, host):
        port, self.mysql, self.http = free_port(), free_port(), free_port()
        settings = {"authentication": "accounts", "http": {"listen": f"{host.address}:{self.http}"},
                    "cluster": {"name": "shop", "secret": "the-secret-of-these-nodes"}, "backup": {"repository": f"{home}/repository"}}
        super().__init__(home, number, os.environ["DDBNODE"], master, settings, host, port, self.mysql)

    def fetch(self, path, method="GET"):
        return fetch(self.host, self.http, path, method)

    def say(self, request):
        return call(os.environ["DDBNODE"], "console", self.data, "-e", request)

    def database(self):
        return int((self.data / "mariadb/mariadb.pid").read_text())


class Cluster(contextlib.ExitStack):
    def begin(self):
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="ddbwatch-", ignore_cleanup_errors=True)))
        self.push(self.show_logs)
        hosts, self.nodes = network.Network(f"ddbm{os.getpid()}"), []
        self.callback(hosts.delete)
        for number, host in enumerate(hosts.hosts if hosts.create() else [network.LOOPBACK] * 3, 1):
            self.nodes.append(Node(self.home, number, self.nodes[0] if self.nodes else None, host).start())
            self.callback(lambda node: end(node.process), self.nodes[-1])
        self.settle()
        for text in (f"CREATE USER {USER} IDENTIFIED BY '{PASSWORD}'", f"GRANT ALL ON *.* TO {USER}", "CREATE DATABASE sbtest"):
            require(self.master().say(text) is not None, f"{text} failed")
        master = self.master()
        require(call(*sysbench(master.host, master.mysql, "oltp_read_write", "prepare")), "sysbench can't make its table")
        wait("all have it", lambda: all(sql(node.host, node.mysql, "SELECT 1 FROM sbtest.sbtest1 USE INDEX (k_1) LIMIT 1") for node in self.nodes))

    def start(self, name, command, **more):
        process = spawn(self.home / f"{name}.log", command, **more)
        self.callback(end, process)
        return process

    def start_gateway(self, http="off", mysql_port=None):
        binary, node = os.environ["DDBNODE"], self.nodes[0]
        key = call(binary, "gateway", "key", json.loads(call(binary, "token", "create", node.data, "--gateway", "--json"))["token"])
        flags = ["--master", node.address, "--data", self.home / "gateway", "--mysql-listen", f"127.0.0.1:{mysql_port or free_port()}",
                 "--http-listen", http]
        return self.start("gateway", [binary, "--role", "gateway", *flags], env={**os.environ, "DDBNODE_GATEWAY_KEY": key.strip()})

    def retire(self, gateway):
        end(gateway)
        wait("the gateway is missing", lambda: json.loads(self.master().fetch("/cluster"))["level"] != "well")
        require(call(os.environ["DDBNODE"], "gateway", "dismiss", self.master().data, "--all"), "the gateway was not dismissed")

    def master(self):
        return wait("a master", lambda: next((node for node in self.nodes if node.fetch("/primary")), None))

    def settle(self):
        wait("all is well", lambda: all(json.loads(node.fetch("/cluster") or "{}").get("level") == "well" for node in self.nodes))

    def show_logs(self, failure, *_):
        for log in sorted(self.home.glob("*.log")) if failure else []:
            print(f"--- {log.name}", *(line[:300] for line in log.read_text(errors="replace").splitlines()[-12:]), sep="\n")
