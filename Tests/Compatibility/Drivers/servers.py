"""A plain MariaDB server, and a cluster of nodes, with the same account."""
import contextlib
import os
import pathlib
import subprocess

import drops
from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node
from ScriptHarness.network import entered, free_port
from ScriptHarness.processes import spawn, stop
from ScriptHarness.server import install_database, server_command

USER, PASSWORD = "suite", "suite-password"
DATABASES = ["test", "test_schema"]
# With this, the tests run in the network of the production rig, and compare its gateway instead of a cluster of their own.
RIG_PASSWORD = os.environ.get("DDBNODE_RIG_PASSWORD")
HOST = "`%`" if RIG_PASSWORD else "localhost"


def network(namespace):
    """In the rig, downloads need the namespace `outside`, and everything else `app1`."""
    return entered(namespace) if RIG_PASSWORD else contextlib.nullcontext()


def free_ports(count):
    """Below the range that the kernel hands out itself and those of the other tests, and others for runs that begin together."""
    candidates = iter(range(10001 + os.getpid() % 480 * 10, 65536))
    return [free_port(candidates) for _ in range(count)]


def client(port, sql, user=USER, password=PASSWORD):
    command = ["mariadb", "--no-defaults", "--skip-ssl", "-h", "127.0.0.1", "-P", str(port), "-u", user, f"-p{password}", "-N", "-e", sql]
    return subprocess.run(command, capture_output=True, text=True)


class Servers:
    """A plain server, and a cluster of three nodes with the same account."""

    def __init__(self, home, ddbnode, files=False):
        """`files`: statements may write into a folder of the server's."""
        self.home, self.ddbnode, self.files, self.processes, self.nodes = home, ddbnode, files, [], {}

    def start_plain(self, accounts):
        data = self.home / "plain"
        own = ["--user=root"] if os.geteuid() == 0 else []
        install_database(data, "--auth-root-authentication-method=normal", *own)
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
        command = server_command(
            self.plain, datadir=data, socket=self.home / "plain.sock", tmpdir=self.home, init_file=first, character_set_server="utf8mb4",
            collation_server="utf8mb4_general_ci", binlog_format="ROW", server_id=1, log_bin_trust_function_creators=1, max_allowed_packet="64M",
            performance_schema=0, innodb_flush_log_at_trx_commit=0, secure_file_priv=files, ssl_cert=certificate, ssl_key=certificate)
        self.processes.append(spawn(self.home / "plain.log", [*command, "--log-bin", *own]))

    def begin(self):
        ports = free_ports(8)
        self.plain, self.master, self.slave_master_port = ports[0], ports[4], ports[7]
        accounts = f"CREATE USER {USER}@localhost IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON *.* TO {USER}@localhost WITH GRANT OPTION"
        self.start_plain(accounts)
        nodes = zip(ports[1:4], ports[4:7])
        environment = {**os.environ, "HOME": str(self.home)}
        for number, (port, drivers) in enumerate(nodes, 1):
            settings = {"authentication": "accounts", "http": {"listen": "off"}}
            if number == 1 and self.files:
                settings["session"] = {"files": True}
            if number == 2:
                settings["mysql"] = {"listen": f"127.0.0.1:{drivers}", "masterListen": f"127.0.0.1:{self.slave_master_port}"}
            self.nodes[drivers] = Node(
                self.home, number, self.ddbnode, self.nodes.get(self.master), settings, port=port, mysql_port=drivers, environment=environment).start()
            if number == 1:
                folder = [self.ddbnode, "console", str(self.home / "node1"), "-e"]
                for sql in accounts.split("; "):
                    wait("the master", lambda: subprocess.run([*folder, sql], capture_output=True).returncode == 0)
        self.direct = ports[5]
        self.slave = drops.Proxy(self.direct, self.catch_up).server_address[1]
        for port in (self.plain, *self.nodes, self.slave):
            wait(f"a server at port {port}", lambda: client(port, "SELECT 1").returncode == 0)
        for port in (self.plain, self.master):
            client(port, drops.PROCEDURE)

    def leader(self):
        """The port for drivers of the node that is master."""
        return next((port for port in self.nodes if client(port, ".role").stdout.split()[1:2] == ["master"]), None)

    def restart(self, port):
        self.nodes[port].start()
        wait(f"the node at port {port}", lambda: client(port, "SELECT 1").returncode == 0)

    def clear(self):
        """New databases, and no others, on all; the first node leads, also after a suite that killed it."""
        wait("a change of master back", lambda: self.leader() == self.master or client(self.leader(), ".switchover 1") is None)
        self.clear_databases()
        self.catch_up()

    def clear_databases(self):
        kept = "'information_schema','performance_schema','mysql','sys','ddbnode','suite_drops'"
        for port in (self.plain, self.master):
            names = client(port, f"SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN ({kept})").stdout.split()
            sql = ["SET foreign_key_checks=0"] + [f"DROP DATABASE `{name}`" for name in names] + [f"CREATE DATABASE {name}" for name in DATABASES]
            made = client(port, "; ".join(sql))
            if made.returncode != 0:
                raise SystemExit(f"compatibility: {made.stderr}")

    def catch_up(self):
        position = client(self.master, "SELECT @@gtid_binlog_pos").stdout.strip()
        client(self.direct, f".wait {position} 60000")

    def end(self):
        stop([node.process for node in reversed(self.nodes.values())] + self.processes, seconds=60)


class RigServers(Servers):
    """A plain server, and the rig's gateway. Unless `files` is set, the account has no global privilege."""

    def begin(self):
        self.plain, self.master, self.gateway, self.direct, self.slave = free_ports(1)[0], 3306, 3306, None, None
        scopes = ["*.*"] if self.files else [f"`{name}`.*" for name in ("test%", "perl", "client_test_db", "default", "other")]
        # An anonymous account for localhost, which some test files create, would hide the account for every host at the plain server.
        users = [USER, f"{USER}@localhost"] if self.files else [USER]
        creations = [f"CREATE OR REPLACE USER {user} IDENTIFIED BY '{PASSWORD}'" for user in users]
        accounts = "; ".join([*creations, *(f"GRANT ALL ON {scope} TO {', '.join(users)} WITH GRANT OPTION" for scope in scopes)])
        self.start_plain(accounts)
        made = client(self.gateway, accounts, "admin", RIG_PASSWORD)
        require(made.returncode == 0, made.stderr)
        wait("the plain server", lambda: client(self.plain, "SELECT 1").returncode == 0)

    def clear(self):
        self.clear_databases()
