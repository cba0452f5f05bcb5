"""A plain MariaDB server, and a cluster of nodes, with the same account."""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import time

import drops

USER, PASSWORD = "suite", "suite-password"
DATABASES = ["test", "test_schema"]


def free_ports(count):
    """Below the range that the kernel hands out itself and those of the other tests, and others for runs that begin together."""
    found, port = [], 10000 + os.getpid() % 480 * 10
    while len(found) < count:
        port += 1
        with socket.socket() as trial:
            if trial.connect_ex(("127.0.0.1", port)) != 0:
                found.append(port)
    return found


def wait(what, check, seconds=90):
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        if check():
            return
        time.sleep(0.1)
    raise SystemExit(f"compatibility: {what} did not happen within {seconds} s")


def client(port, sql, user=USER, password=PASSWORD):
    command = ["mariadb", "--no-defaults", "--skip-ssl", "-h", "127.0.0.1", "-P", str(port), "-u", user, f"-p{password}", "-N", "-e", sql]
    return subprocess.run(command, capture_output=True, text=True)


class Servers:
    """A plain server, and a cluster of three nodes with the same account."""

    def __init__(self, home, ddbnode, files=False):
        """`files`: statements may write into a folder of the server's."""
        self.home, self.ddbnode, self.files, self.processes, self.nodes = home, ddbnode, files, [], {}

    def start(self, command, log, **more):
        with open(self.home / log, "w") as output:
            self.processes.append(subprocess.Popen(command, stdout=output, stderr=subprocess.STDOUT, start_new_session=True, **more))
        return self.processes[-1]

    def begin(self):
        ports = free_ports(7)
        self.plain, self.master = ports[0], ports[4]
        data = self.home / "plain"
        own = ["--user=root"] if os.geteuid() == 0 else []
        subprocess.run(
            ["mariadb-install-db", "--no-defaults", f"--datadir={data}", "--skip-test-db", "--auth-root-authentication-method=normal", *own],
            check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        accounts = f"CREATE USER {USER}@localhost IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON *.* TO {USER}@localhost WITH GRANT OPTION"
        first = self.home / "first.sql"
        first.write_text(accounts.replace("; ", ";\n") + ";\n")
        files = self.home / "files"
        files.mkdir()
        # Nodes have one, too.
        certificate = self.home / "certificate.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", certificate, "-out", f"{certificate}.new", "-subj", "/CN=plain"],
                       check=True, capture_output=True)
        certificate.write_text(certificate.read_text() + pathlib.Path(f"{certificate}.new").read_text())
        # As a node's own server, where that can show.
        self.start(
            [shutil.which("mariadbd", path=os.environ["PATH"] + ":/usr/sbin"), "--no-defaults", f"--datadir={data}", f"--socket={self.home}/plain.sock",
             f"--tmpdir={self.home}", f"--port={self.plain}", "--bind-address=127.0.0.1", f"--init-file={first}", "--character-set-server=utf8mb4",
             "--collation-server=utf8mb4_general_ci", "--log-bin", "--binlog-format=ROW", "--server-id=1", "--log-bin-trust-function-creators=1",
             "--max-allowed-packet=64M", "--performance-schema=0", "--innodb-flush-log-at-trx-commit=0", f"--secure-file-priv={files}",
             f"--ssl-cert={certificate}", f"--ssl-key={certificate}", *own], "plain.log")
        nodes = zip(ports[1:4], ports[4:7])
        environment = {**os.environ, "HOME": str(self.home)}
        for number, (port, drivers) in enumerate(nodes, 1):
            role = {"role": "master"} if number == 1 else {"role": "slave", "master": f"127.0.0.1:{ports[1]}"}
            settings = {**role, "id": number, "listen": f"127.0.0.1:{port}", "mysql": {"listen": f"127.0.0.1:{drivers}"}, "authentication": "accounts",
                        "http": {"listen": "off"}, "data": str(self.home / f"node{number}")}
            if number == 1 and self.files:
                settings["session"] = {"files": True}
            file = self.home / f"node{number}.json"
            file.write_text(json.dumps(settings))
            command = [self.ddbnode, "--config", str(file), "--no-console"], f"node{number}.log"
            self.nodes[drivers] = (self.start(*command, env=environment), command, environment)
            if number == 1:
                folder = [self.ddbnode, "console", str(self.home / "node1"), "-e"]
                for sql in accounts.split("; "):
                    wait("the master", lambda: subprocess.run([*folder, sql], capture_output=True).returncode == 0)
        self.direct = ports[5]
        self.slave = drops.Proxy(self.direct, self.catch_up).server_address[1]
        for port in (self.plain, self.master, self.slave):
            wait(f"a server at port {port}", lambda: client(port, "SELECT 1").returncode == 0)
        for port in (self.plain, self.master):
            client(port, drops.PROCEDURE)

    def leader(self):
        """The port for drivers of the node that is master."""
        return next((port for port in self.nodes if client(port, "SELECT @@read_only").stdout.strip() == "0"), None)

    def restart(self, port):
        _, command, environment = self.nodes[port]
        self.nodes[port] = (self.start(*command, env=environment), command, environment)
        wait(f"the node at port {port}", lambda: client(port, "SELECT 1").returncode == 0)

    def clear(self):
        """New databases, and no others, on all; the first node leads, also after a suite that killed it."""
        wait("a change of master back", lambda: self.leader() == self.master or client(self.leader(), ".switchover 1") is None)
        kept = "'information_schema','performance_schema','mysql','sys','ddbnode','suite_drops'"
        for port in (self.plain, self.master):
            names = client(port, f"SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN ({kept})").stdout.split()
            sql = ["SET foreign_key_checks=0"] + [f"DROP DATABASE `{name}`" for name in names] + [f"CREATE DATABASE {name}" for name in DATABASES]
            made = client(port, "; ".join(sql))
            if made.returncode != 0:
                raise SystemExit(f"compatibility: {made.stderr}")
        self.catch_up()

    def catch_up(self):
        position = client(self.master, "SELECT @@gtid_binlog_pos").stdout.strip()
        client(self.direct, f".wait {position} 60000")

    def end(self):
        for process in reversed(self.processes):
            process.terminate()
        for process in self.processes:
            try:
                process.wait(60)
            except subprocess.TimeoutExpired:
                process.kill()
