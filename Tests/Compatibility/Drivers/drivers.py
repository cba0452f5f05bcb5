"""The suites that drivers ship themselves: where each comes from, and how it is told where the server is."""
import os
import re
import shutil
import subprocess

from servers import PASSWORD, USER, client, network

# Of go-sql-driver's tests: it dials a public address.
DIALS_ABROAD = "TestConnectorReturnsTimeout"


class Drivers:
    """For `Suites`, whose `run`, `alone`, `pytest` and `source` these use."""

    def some(self, names):
        return names[::8] if self.short else names

    def debian(self, package, name):
        """What a Debian package was made of, with its tests, in a folder whose name begins with `name`."""
        folder = self.home.parent / "sources" / "debian"
        if not list(folder.glob(f"{name}-*/")):
            (folder / "lists" / "partial").mkdir(parents=True, exist_ok=True)
            places = ["apt-get", "indextargets", "--format", "deb-src $(SITE) $(RELEASE) $(COMPONENT)", "Created-By: Packages", "Label: Debian"]
            (folder / "sources.list").write_bytes(subprocess.run(places, capture_output=True, check=True).stdout)
            places = [f"Dir::Etc::SourceList={folder}/sources.list", "Dir::Etc::SourceParts=/dev/null", f"Dir::State::Lists={folder}/lists"]
            apt = ["apt-get", "-qq", *(word for place in places for word in ("-o", place))]
            with network("outside"):
                subprocess.run([*apt, "update"], check=True)
                # Of a package made of several archives the first has the tests.
                ran = subprocess.run([*apt, "source", "--download-only", "--tar-only", package], cwd=folder, capture_output=True, text=True)
            archive = next(folder.glob(f"{package}_*.orig.tar.*"), None)
            if not archive:
                raise SystemExit(f"compatibility: no source of {package}: {ran.stderr}")
            shutil.unpack_archive(archive, folder)
        return next(folder.glob(f"{name}-*/"))

    def go(self, port, servers):
        """go-sql-driver's."""
        folder, program = "/usr/share/gocode/src/github.com/go-sql-driver/mysql", self.home / "go.test"
        if not program.exists():
            go = {**os.environ, "GOPATH": "/usr/share/gocode", "GO111MODULE": "off", "GOCACHE": str(self.home / "go"), "GOFLAGS": ""}
            subprocess.run(["go", "test", "-c", "-o", program], cwd=folder, env=go, check=True)
        names = subprocess.run([program, "-test.list", "."], capture_output=True, text=True, check=True).stdout.split()
        only = "|".join(name for name in self.some(names) if name != DIALS_ABROAD)
        server = {"MYSQL_TEST_ADDR": f"127.0.0.1:{port}", "MYSQL_TEST_USER": USER, "MYSQL_TEST_PASS": PASSWORD, "MYSQL_TEST_DBNAME": "test"}
        ran = self.run([program, "-test.v", "-test.run", f"^({only})$"], port, 600, folder, **server)
        return {name: outcome for outcome, name in re.findall(r"^\s*--- (\w+): (\S+)", ran.stdout, re.M)}

    def php(self, port, servers):
        """mysqli's and PDO's, of PHP itself, which leaves what was wrong in a test in a .diff beside it."""
        version = subprocess.run(["php", "-r", "echo PHP_MAJOR_VERSION, '.', PHP_MINOR_VERSION;"], capture_output=True, text=True, check=True).stdout
        folder = self.debian(f"php{version}", "php")
        tests = self.some(sorted(file.relative_to(folder) for name in ("mysqli", "pdo_mysql") for file in folder.glob(f"ext/{name}/tests/*.phpt")))
        server = {"HOST": "127.0.0.1", "PORT": str(port), "USER": USER, "DB": "test"}
        variables = {f"{driver}_TEST_{name}": value for driver in ("MYSQL", "PDO_MYSQL") for name, value in server.items()}
        variables |= {"MYSQL_TEST_PASSWD": PASSWORD, "PDO_MYSQL_TEST_PASS": PASSWORD, "PDO_MYSQL_TEST_DSN": f"mysql:host=127.0.0.1;port={port};dbname=test"}
        ran = self.run(["php", "run-tests.php", "-p", shutil.which("php"), "-q", "--no-progress", "--no-color", *tests], port, 1800, folder, **variables)
        # The run through the node would overwrite these.
        for file in folder.glob("ext/*/tests/*.diff") if port == servers.plain else []:
            file.replace(file.with_suffix(".plain-diff"))
        return {name: outcome for outcome, name in re.findall(r"^(PASS|FAIL|SKIP|XFAIL|BORK|WARN)\b.*?\[ext/(\S+)\.phpt\]", ran.stdout, re.M)}

    def perl(self, port, servers):
        """DBD::MariaDB's."""
        folder = self.debian("libdbd-mariadb-perl", "DBD-MariaDB")
        client(port, "CREATE OR REPLACE DATABASE perl COLLATE utf8mb4_unicode_ci")
        server = {"DBI_DSN": f"DBI:MariaDB:database=perl;host=127.0.0.1;port={port}", "DBI_USER": USER, "DBI_PASS": PASSWORD}
        return self.alone({file.name: ["perl", "-It", file] for file in self.some(sorted(folder.glob("t/*.t")))}, port, folder, **server)

    def node(self, port, servers):
        """mysql's, for Node."""
        folder = self.debian("node-mysql", "mysql")
        server = {"HOST": "127.0.0.1", "PORT": str(port), "USER": USER, "PASSWORD": PASSWORD, "DATABASE": "test"}
        variables = {"NODE_PATH": "/usr/share/nodejs:/usr/lib/nodejs", **{f"MYSQL_{name}": value for name, value in server.items()}}
        return self.alone({file.stem: ["node", file] for file in self.some(sorted(folder.glob("test/integration/*/test-*.js")))}, port, folder, **variables)

    def mysqlclient(self, port, servers):
        settings = {"host": "127.0.0.1", "port": port, "user": USER, "password": PASSWORD, "database": "test", "default-character-set": "utf8mb4"}
        file = self.home / f"mysqlclient-{port}.cnf"
        file.write_text("[MySQLdb-tests]\n" + "".join(f"{key}={value}\n" for key, value in settings.items()))
        # These test the driver's own lock with a race between two threads, whose outcome does not depend on the server.
        return self.pytest(["tests", "-k", "not concurrent_use_raises"], port, self.source("mysqlclient==2.*"), TESTDB=str(file))

    def connector(self, port, servers):
        """MariaDB's own for Python."""
        server = {"HOST": "127.0.0.1", "PORT": str(port), "USER": USER, "PASSWORD": PASSWORD, "DATABASE": "test"}
        tests = ["test/integration/test_cursor.py" if self.short else "test/integration"]
        variables = {"LOCAL_DB": "local", **{f"TEST_DB_{name}": value for name, value in server.items()}}
        # This test dials a public address.
        return self.pytest([*tests, "-k", "not test_conn_timeout_exception"], port, self.source("mariadb==1.1.*") / "testing", **variables)

    def aiomysql(self, port, servers):
        """Without its tests for SQLAlchemy, which are for an older one."""
        tests = ["-p", "aiomysql_server", "--ignore=tests/sa", "-k", "not uvloop and not sa_", "tests/test_cursor.py" if self.short else "tests"]
        return self.pytest(tests, port, self.source("aiomysql==0.3.*"))
