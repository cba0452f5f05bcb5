"""Three nodes with accounts: each in a network namespace of its own where those can be made, else on loopback."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
USER, PASSWORD = "operator", "operators-password"
LOGIN = {"Authorization": "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()}
# Below those of the other tests.
PORTS = iter(range(8200 + os.getpid() % 80 * 20, 10000))


def require(holds, what):
    if not holds:
        raise SystemExit(f"monitoring: {what}")


def wait(what, look, seconds=120):
    until = time.monotonic() + seconds
    while not (found := look()):
        require(time.monotonic() < until, f"not within {seconds} s: {what}")
        time.sleep(0.2)
    return found


def free_port():
    for port in PORTS:
        with socket.socket() as trial:
            if trial.connect_ex(("127.0.0.1", port)) != 0:
                return port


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


def end(process):
    """With all that it has started."""
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Node:
    def __init__(self, cluster, number, host, namespace):
        self.cluster, self.number, self.host, self.namespace = cluster, number, host, namespace
        self.port, self.mysql, self.http = free_port(), free_port(), free_port()
        self.data = cluster.home / f"node{number}"

    def start(self):
        first = self.cluster.nodes[0]
        role = {"role": "master"} if self is first else {"role": "slave", "master": f"{first.host}:{first.port}"}
        file = self.data.with_suffix(".json")
        file.write_text(json.dumps({
            **role, "id": self.number, "listen": f"{self.host}:{self.port}", "data": str(self.data), "authentication": "accounts",
            "mysql": {"listen": f"{self.host}:{self.mysql}"}, "http": {"listen": f"{self.host}:{self.http}"},
            "cluster": {"name": "shop", "secret": "the-secret-of-these-nodes"}}))
        file.chmod(0o600)
        within = ["ip", "netns", "exec", self.namespace] if self.namespace else []
        self.process = self.cluster.start(self.data.name, [*within, os.environ["DDBNODE"], "--config", file, "--no-console"])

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
        hosts = self.make_hosts() or [("127.0.0.1", None)] * 3
        self.nodes = [Node(self, number, *host) for number, host in enumerate(hosts, 1)]
        for node in self.nodes:
            node.start()
        self.settle()
        for text in (f"CREATE USER {USER} IDENTIFIED BY '{PASSWORD}'", f"GRANT ALL ON *.* TO {USER}", "CREATE DATABASE sbtest"):
            require(self.master().say(text) is not None, f"{text} failed")
        master = self.master()
        require(call(*sysbench(master.host, master.mysql, "oltp_read_write", "prepare")), "sysbench can't make its table")
        wait("all have it", lambda: all(sql(node.host, node.mysql, "SELECT 1 FROM sbtest.sbtest1 USE INDEX (k_1) LIMIT 1") for node in self.nodes))

    def make_hosts(self):
        # Within 198.18.0.0/15, which is set apart for tests (RFC 2544).
        bridge, net = f"ddbm{os.getpid()}", f"198.{18 + os.getpid() // 256 % 2}.{os.getpid() % 256}"
        hosts = [(f"{net}.{number}", f"{bridge}-{number}") for number in (1, 2, 3)]
        steps = [f"link add {bridge} up type bridge", f"addr add {net}.254/24 dev {bridge}"]
        self.callback(call, "ip", "link", "del", bridge)
        for host, name in hosts:
            self.callback(call, "ip", "netns", "del", name)
            steps += [f"netns add {name}", f"link add {name} up master {bridge} type veth peer name eth0 netns {name}",
                      f"-n {name} addr add {host}/24 dev eth0", f"-n {name} link set eth0 up", f"-n {name} link set lo up"]
        return all(call("ip", *step.split()) is not None for step in steps) and hosts

    def start(self, name, command, **more):
        with open(self.home / f"{name}.log", "a") as log:
            process = subprocess.Popen(command, **{"stdout": log, **more}, stderr=log, start_new_session=True)
        self.callback(end, process)
        return process

    def master(self):
        return wait("a master", lambda: next((node for node in self.nodes if node.fetch("/primary")), None))

    def settle(self):
        wait("all is well", lambda: all(json.loads(node.fetch("/cluster") or "{}").get("level") == "well" for node in self.nodes))

    def show_logs(self, failure, *_):
        for log in sorted(self.home.glob("*.log")) if failure else []:
            print(f"--- {log.name}", *(line[:300] for line in log.read_text(errors="replace").splitlines()[-12:]), sep="\n")
