"""Runs the tests of drivers twice, straight at a MariaDB server and through a node, and compares test by test: see scripts/test/compatibility.sh."""
import argparse
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time
import xml.etree.ElementTree as xml

from drivers import Drivers
from frameworks import Frameworks
from ScriptHarness.checks import exit_on_failure
from servers import PASSWORD, RIG_PASSWORD, USER, RigServers, Servers, client, free_ports, network

HERE = pathlib.Path(__file__).parent
# These suites are defined for one role only.
SKIPPED = {("failover", "slave"), ("frameworks", "master")}


class Suites(Drivers):
    """Each gives what became of every test, by its name."""

    def __init__(self, home, environment, short, only):
        self.home, self.python, self.short, self.only = home, environment / "bin" / "python", short, only

    def run(self, command, port, seconds, cwd=None, **more):
        """`more`: environment."""
        variables = {**os.environ, "PYTHONPATH": str(HERE / "python"), "DDB_PORT": str(port), "DDB_USER": USER, "DDB_PASSWORD": PASSWORD, **more}
        return subprocess.run([str(word) for word in command], capture_output=True, text=True, errors="replace", timeout=seconds, cwd=cwd, env=variables)

    def alone(self, commands, port, cwd=None, **more):
        """Each command is a test; of those that speak TAP, also what did not pass in it."""
        outcomes = {}
        for name, command in commands.items():
            try:
                ran = self.run(command, port, 60, cwd, **more)
                notes = re.findall(r"^(?:not ok|ok \d+ # skip|1\.\.0).*", ran.stdout, re.M)
                outcomes[name] = "; ".join(["passed" if ran.returncode == 0 else "failed", *notes])
            except subprocess.TimeoutExpired:
                outcomes[name] = "hung"
        return outcomes

    def pytest(self, arguments, port, cwd, **more):
        report = self.home / "pytest.xml"
        report.unlink(missing_ok=True)
        ran = self.run([self.python, "-m", "pytest", "-q", f"--junitxml={report}", *arguments], port, 900, cwd, **more)
        if not report.exists():
            raise SystemExit(f"compatibility: pytest did not run in {cwd}: {(ran.stdout + ran.stderr)[-1000:]}")
        outcomes = {}
        for case in xml.parse(report).iter("testcase"):
            name = case.get("classname").split(".")[-1] + "." + case.get("name")
            outcomes[name] = next((part.tag for part in case if part.tag in ("failure", "error", "skipped")), "passed")
        return outcomes

    def source(self, package):
        """An unpacked release from PyPI, with its tests."""
        name = package.split("==")[0].lower()
        folder = self.home.parent / "sources"
        if not list(folder.glob(f"{name}-*/")):
            with network("outside"):
                subprocess.run([self.python, "-m", "pip", "-q", "download", "--no-deps", "--no-binary", name, "-d", folder, package], check=True)
            archive = next(file for file in folder.iterdir() if file.name.lower().startswith(name) and file.name.endswith(".tar.gz"))
            shutil.unpack_archive(archive, folder)
        return next(folder.glob(f"{name}-*/"))

    def programs(self, port, servers):
        """The same scenario in each language."""
        folder, arguments = HERE / "programs", [str(port), USER, PASSWORD, "test"]
        classes = f"/usr/share/java/mariadb-java-client.jar:{self.home}/java"
        if not (self.home / "java").exists():
            subprocess.run(["javac", "-encoding", "UTF-8", "-d", self.home / "java", "-cp", classes, folder / "Main.java"], check=True)
        go = {"GOPATH": "/usr/share/gocode", "GO111MODULE": "off", "GOCACHE": str(self.home / "go"), "GOFLAGS": ""}
        commands = {
            "mysqli (PHP)": ["php", "-d", "memory_limit=512M", folder / "mysqli.php"], "PDO (PHP)": ["php", folder / "pdo.php"], "DBI (Perl)": ["perl", folder / "dbi.pl"],
            "mysql2 (Ruby)": ["ruby", folder / "mysql2.rb"], "JDBC (Java)": ["java", "-Dfile.encoding=UTF-8", "-cp", classes, "Main"],
            "go-sql-driver (Go)": ["go", "run", folder / "main.go"], "mysql (Node)": ["node", folder / "mysql.js"],
        }
        outcomes = {}
        for name, command in commands.items():
            ran = self.run(command + arguments, port, 120, NODE_PATH="/usr/share/nodejs:/usr/lib/nodejs", **go)
            text = ran.stdout + ran.stderr
            if ran.returncode != 0 and port == servers.plain:
                raise SystemExit(f"compatibility: {name} does not run at a plain server: {text[-1000:]}")
            outcomes[name] = text if ran.returncode == 0 else f"exit code {ran.returncode}: {text[-600:]}"
        return outcomes

    def failover(self, port, servers):
        """Applications that write on while the master, which they are connected to, is killed: every row must be there once. At a plain server nobody is killed."""
        folder, classes = HERE / "failover", f"/usr/share/java/mariadb-java-client.jar:{self.home}/failover"
        if not (self.home / "failover").exists():
            subprocess.run(["javac", "-encoding", "UTF-8", "-d", self.home / "failover", "-cp", classes, folder / "Failover.java"], check=True)
        go = {"GOPATH": "/usr/share/gocode", "GO111MODULE": "off", "GOCACHE": str(self.home / "go"), "GOFLAGS": ""}
        commands = {
            "mysqli (PHP)": ["php", folder / "failover.php"], "JDBC (Java)": ["java", "-cp", classes, "Failover"],
            "mysql (Node)": ["node", folder / "failover.js"], "go-sql-driver (Go)": ["go", "run", folder / "failover.go"],
            "SQLAlchemy (Python)": [self.python, folder / "failover.py"], "PyMySQL (Python)": [self.python, folder / "once.py"],
        }
        outcomes = {}
        for name, command in commands.items():
            first = port if port == servers.plain else servers.leader()
            ports = [first] + [other for other in servers.nodes if other != first and port != servers.plain]
            client(first, "CREATE OR REPLACE TABLE test.f (v INT PRIMARY KEY)")
            variables = {**os.environ, "NODE_PATH": "/usr/share/nodejs:/usr/lib/nodejs", **go}
            command = [str(word) for word in command + [",".join(map(str, ports)), USER, PASSWORD, "test"]]
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=variables) as program:
                lines = []
                for line in program.stdout:
                    lines.append(line.strip())
                    if line.strip() == "100" and port != servers.plain:
                        servers.nodes[first].stop(signal.SIGKILL)
            if port != servers.plain:
                print(f"  {name}: {lines[-1]}", file=sys.stderr)
                servers.restart(first)
            rows = client(ports[-1], "SELECT COUNT(*), MAX(v) FROM test.f").stdout.split()
            outcomes[name] = "all rows are there" if program.returncode == 0 and rows == ["300", "300"] else f"{rows}, {lines[-3:]}"
        return outcomes

    def oracle(self, port, servers):
        """Oracle's MySQL Connector/Python, in Python and on libmysqlclient."""
        outcomes = {}
        for kind in ("pure", "libmysqlclient"):
            ran = self.run([self.python, HERE / "programs" / "mysql_connector.py", kind], port, 120)
            if ran.returncode != 0 and port == servers.plain:
                raise SystemExit(f"compatibility: Oracle's connector ends with {ran.returncode} at a plain server: {ran.stderr[-1000:]}")
            outcomes[kind] = ran.stdout + ran.stderr[-600:]
        return outcomes

    def sqlalchemy(self, port, servers):
        url = f"mysql+pymysql://{USER}:{PASSWORD}@127.0.0.1:{port}/test"
        only = ["-k", "InsertBehavior or DateTime or Numeric or JSON or Fetch or Returning"] if self.short else []
        found = self.pytest(["test/dialect/test_suite.py", "-p", "no:logging", "--dburi", url, *only], port, self.source("SQLAlchemy==2.1.*"))
        return {re.sub(r"_mariadb\+\w+?_[\d_]+", "", name): outcome for name, outcome in found.items()}

    def django(self, port, servers):
        apps = "basic backends transactions aggregation annotations queries schema introspection inspectdb select_for_update datatypes expressions".split()
        if self.short:
            apps = ["basic", "transactions"]
        command = [self.python, "runtests.py", "--settings=django_settings", "--parallel=1", "--verbosity=2", "--noinput", *apps]
        ran = self.run(command, port, 900, self.source("Django==5.2.*") / "tests")
        found = re.findall(r"^(test\w* \([\w.]+\)).*?\.\.\. (?:.*\n)??.*?(ok|FAIL|ERROR|skipped|expected failure)", ran.stderr, re.M)
        if not found:
            raise SystemExit(f"compatibility: Django's tests did not run: {ran.stderr[-1000:]}")
        return dict(found)

    def client(self, port, servers):
        """mariadb-client-test, of MariaDB itself: each test alone, since one that fails ends them all."""
        listed = subprocess.run(["mariadb-client-test", "--no-defaults", "-T"], capture_output=True, text=True).stdout
        names = re.findall(r"^\s*(test_\w+)\s*$", listed, re.M)
        command = ["mariadb-client-test", "--no-defaults", "-h", "127.0.0.1", "-P", port, "-u", USER, f"-p{PASSWORD}", "-s", "-v", self.home]
        return self.alone({name: [*command, name] for name in self.some(names)}, port)

    def applications(self, port, servers):
        # Which uses what is in here.
        from applications import Applications

        # Without the proxy: they know what to ask the master.
        return Applications(self.home, self.home.parent / "packages", servers.direct if port == servers.slave else port, servers).outcomes(self.short)

    def frameworks(self, port, servers):
        port = servers.slave_master_port if port == servers.slave else port
        home, packages = self.home / f"frameworks-{port}", self.home.parent / "packages"
        return Frameworks(home, packages, servers, client, port, free_ports(1)[0], USER, PASSWORD).outcomes(self.only)


@exit_on_failure("compatibility")
def main():
    every = "programs go php perl node mysqlclient aiomysql connector oracle sqlalchemy django client applications failover frameworks".split()
    parser = argparse.ArgumentParser()
    parser.add_argument("suites", nargs="*")
    parser.add_argument("--through", choices=["master", "slave", "both"], default="both")
    parser.add_argument("--short", action="store_true")
    parser.add_argument("--only", action="append", default=[])
    parser.add_argument("--ddbnode", required=True)
    parser.add_argument("--home", type=pathlib.Path, required=True)
    parser.add_argument("--python", type=pathlib.Path, required=True)
    options = parser.parse_args()
    known = {}
    for line in (HERE / "known-differences.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            suite, name, reason = line.split("\t")
            known[suite, name] = reason
    servers = (RigServers if RIG_PASSWORD else Servers)(options.home, options.ddbnode)
    # So that the servers end, too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    suites, lines, isRight = Suites(options.home, options.python, options.short, options.only), [], True
    try:
        servers.begin()
        for name in options.suites or every:
            places = [place for place in ("master", "slave") if options.through in (place, "both") and (name, place) not in SKIPPED]
            places = ["gateway"] if RIG_PASSWORD else places
            servers.clear()
            began = time.monotonic()
            straight = getattr(suites, name)(servers.plain, servers)
            taken, differing = time.monotonic() - began, set()
            for place in places:
                servers.clear()
                began = time.monotonic()
                through = getattr(suites, name)(getattr(servers, place), servers)
                other = [test for test in {**straight, **through} if straight.get(test) != through.get(test)]
                unknown = [test for test in other if not known.keys() & {(name, test), (f"{name} {place}", test)}]
                isRight = isRight and not unknown
                differing.update(other)
                lines.append((name, place, len(straight), len(straight) - len(other), len(other) - len(unknown), len(unknown), taken, time.monotonic() - began))
                print(f"{name} through the {place}: {len(unknown)} different", file=sys.stderr, flush=True)
                for test in unknown[:40]:
                    texts = [str(outcomes.get(test)) for outcomes in (straight, through)]
                    at = max(0, len(os.path.commonprefix(texts)) - 100)
                    print(f"  {test}\n    straight: {texts[0][at:at + 400]!r}\n    through:  {texts[1][at:at + 400]!r}", flush=True)
            if options.through == "both" and not RIG_PASSWORD:
                for suite, test in known:
                    if suite.split()[0] == name and test in straight and test not in differing:
                        print(f"  listed, but equal in this run: {suite}\t{test}", flush=True)
    finally:
        servers.end()
    print(f"{'suite':14}{'through':9}{'tests':>7}{'equal':>7}{'known':>7}{'different':>11}{'straight':>10}{'through':>9}")
    for name, place, tests, equal, listed, unknown, straight, through in lines:
        print(f"{name:14}{place:9}{tests:7}{equal:7}{listed:7}{unknown:11}{straight:9.0f}s{through:8.0f}s")
    sys.exit(0 if isRight else 1)


if __name__ == "__main__":
    with network("app1"):
        main()
