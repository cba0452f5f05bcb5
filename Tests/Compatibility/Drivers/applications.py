"""Applications and tools, run as their users run them, each giving what came out: see scripts/test/compatibility.sh."""
import contextlib
import html
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import xmlrpc.client

from servers import PASSWORD, USER, client, free_ports, wait

HERE = pathlib.Path(__file__).parent / "applications"
# What phpMyAdmin's forms send.
EXPORT = {
    "export_type": "table", "what": "sql", "quick_or_custom": "custom", "asfile": "sendit", "filename_template": "books", "single_table": "1",
    "sql_structure_or_data": "structure_and_data", "sql_create_table": "1", "sql_auto_increment": "1", "sql_create_trigger": "1", "sql_backquotes": "1",
    "sql_type": "INSERT", "sql_insert_syntax": "both", "sql_max_query_size": "50000", "sql_hex_for_binary": "1"}
IMPORT = {"import_type": "database", "format": "sql", "charset_of_file": "utf-8", "sql_delimiter": ";", "import_file": f"@{HERE}/shop.sql"}
# What shows that they did their work.
DONE = {
    "mariadb": "title: Buch № 1", "mariadb-dump": "dearer", "mariadb-dump of a snapshot": "gtid_slave_pos", "mariadb-dump of all": "`shop`",
    "mariadb-dump, loaded": "dearer", "mydumper": "dearer", "pt-online-schema-change": "`pages`", "pt-table-checksum": "shop.books",
    "sysbench": "no error", "mysqld-exporter": "mysql_up 1", "phpMyAdmin, browse": "Buch № 1", "phpMyAdmin, structure": "varchar(200)",
    "phpMyAdmin, export": "INSERT INTO `books`", "phpMyAdmin, import": "dearer", "WordPress": "all posts are there"}


@contextlib.contextmanager
def serving(command, port, log, **environment):
    """A program that listens at this port, for as long as it is needed."""
    with open(log, "w") as output:
        process = subprocess.Popen(
            [str(word) for word in command], stdout=output, stderr=subprocess.STDOUT, start_new_session=True, env={**os.environ, **environment})
    try:
        wait(f"{command[0]} at port {port}", lambda: socket.socket().connect_ex(("127.0.0.1", port)) == 0)
        yield
    finally:
        os.killpg(process.pid, signal.SIGTERM)
        process.wait()


def printed(*command, **more):
    """What it said, without what is another each time."""
    ran = subprocess.run([str(word) for word in command], capture_output=True, text=True, errors="replace", timeout=120, **more)
    text = ran.stdout + ran.stderr + (f"exit code {ran.returncode}" if ran.returncode != 0 else "")
    return re.sub(r"MASTER_LOG_FILE='.*?', MASTER_LOG_POS=\d+|\b0-\d+-\d+\b", "a position", text)


class Applications:
    """They connect to `port`. What a slave refuses (DROP, CREATE DATABASE) goes to its master, as the message of the refusal says."""

    def __init__(self, home, packages, port, servers):
        self.home, self.packages, self.port, self.servers = home, packages, port, servers
        self.master = servers.master if port == servers.direct else port

    def outcomes(self, short):
        every = [self.client, self.dump, self.mydumper, self.percona, self.sysbench, self.exporter] + ([] if short else [self.phpmyadmin, self.wordpress])
        outcomes = {name: outcome for application in every for name, outcome in application().items()}
        useless = [name for name, words in DONE.items() if name in outcomes and words not in outcomes[name]]
        if self.port == self.servers.plain and useless:
            raise SystemExit(f"compatibility: these do not run at a plain server: {[(name, outcomes[name][-600:]) for name in useless]}")
        return outcomes

    def database(self, name):
        client(self.master, f"CREATE DATABASE {name}")
        self.follow()
        return name

    def follow(self):
        """Until a slave has what its master was told."""
        if self.port != self.master:
            client(self.port, f".wait {client(self.master, 'SELECT @@gtid_binlog_pos').stdout.strip()} 60000")

    def mariadb(self, port, program, *arguments, **more):
        account = ["--no-defaults", "-h", "127.0.0.1", "-P", port, "-u", USER, f"-p{PASSWORD}", "--default-character-set=utf8mb4"]
        return printed(program, *account, *arguments, **more)

    def dumped(self, *arguments):
        return self.mariadb(self.port, "mariadb-dump", "--skip-dump-date", "--routines", "--triggers", "--events", *arguments)

    def client(self):
        with open(HERE / "shop.sql") as script:
            return {"mariadb": self.mariadb(self.port, "mariadb", "--table", "--force", "--show-warnings", self.database("shop"), stdin=script)}

    def dump(self):
        # A snapshot is dumped on the slave, whose triggers and routines also have the replica threads' NO_DIR_IN_CREATE.
        dumps = {
            "mariadb-dump": self.dumped("shop"), "mariadb-dump of a snapshot": self.dumped("--single-transaction", "--master-data=2", "--gtid", "shop").replace("NO_DIR_IN_CREATE,", ""),
            "mariadb-dump of all": self.dumped("--all-databases", "--ignore-database=mysql", "--ignore-database=ddbnode")}
        file = self.home / "dump.sql"
        file.write_text(dumps["mariadb-dump"])
        with open(file) as script:
            loaded = self.mariadb(self.master, "mariadb", self.database("copy"), stdin=script)
        self.follow()
        return {**dumps, "mariadb-dump, loaded": loaded + self.dumped("copy")}

    def mydumper(self):
        folder, account = self.home / f"mydumper-{self.port}", ["-h", "127.0.0.1", "-u", USER, "-p", PASSWORD, "-t", 2]
        # Its FLUSH TABLES WITH READ LOCK is for masters alone.
        said = printed("mydumper", *account, "-P", self.port, "--lock-all-tables", "-G", "-E", "-R", "-B", "shop", "-o", folder)
        said += printed("myloader", *account, "-P", self.master, "-s", "shop", "-B", self.database("moved"), "-d", folder)
        self.follow()
        return {"mydumper": said + self.dumped("moved")}

    def percona(self):
        account = f"h=127.0.0.1,P={self.master},u={USER},p={PASSWORD}"
        options = ["--no-version-check", "--recursion-method=none"]
        altered = printed(
            "pt-online-schema-change", *options, "--alter", "ADD pages INT NOT NULL DEFAULT 5", "--alter-foreign-keys-method=rebuild_constraints", "--execute",
            f"{account},D=shop,t=authors")
        self.follow()
        summed = printed("pt-table-checksum", *options, "--databases=shop", account)
        return {
            "pt-online-schema-change": altered.splitlines()[-1] + self.dumped("shop"),
            "pt-table-checksum": re.sub(r"(?m)^\S+T[\d:]+|\d\.\d+", "", summed),
        }

    def sysbench(self):
        account = ["--mysql-host=127.0.0.1", f"--mysql-port={self.port}", f"--mysql-user={USER}", f"--mysql-password={PASSWORD}"]
        command = [
            "sysbench", "oltp_read_write", *account, f"--mysql-db={self.database('sbtest')}", "--mysql-ignore-errors=1213", "--db-ps-mode=auto",
            "--tables=2", "--table-size=1000", "--threads=4", "--time=3"]
        said = printed(*command, "prepare") + printed(*command, "run")
        return {"sysbench": "no error" if re.search(r"transactions: +[1-9]", said) and "exit code" not in said else said}

    def exporter(self):
        port, log = free_ports(1)[0], self.home / "exporter.log"
        command = [self.packages / "usr/bin/prometheus-mysqld-exporter", f"--web.listen-address=127.0.0.1:{port}"]
        with serving(command, port, log, DATA_SOURCE_NAME=f"{USER}:{PASSWORD}@(127.0.0.1:{self.port})/"):
            figures = printed("curl", "-sS", f"http://127.0.0.1:{port}/metrics")
        names = {name for name in re.findall(r"(?m)^mysql_\w+", figures) if not name.startswith("mysql_slave_status")}
        errors = re.findall("(?m)^.*level=error.*$", log.read_text())
        return {"mysqld-exporter": "\n".join(re.findall(r"(?m)^mysql_up .*$", figures) + errors + sorted(names))}

    def phpmyadmin(self):
        folder, port = self.home / f"phpmyadmin-{self.port}", free_ports(1)[0]
        shutil.copytree("/usr/share/phpmyadmin", folder)
        paths = folder / "libraries/vendor_config.php"
        paths.write_text(re.sub("'/(etc|var/lib)/phpmyadmin/", "ROOT_PATH . '", paths.read_text()))
        (folder / "tmp").mkdir()
        shutil.copy(HERE / "phpmyadmin.php", folder / "config.inc.php")
        browser = PhpMyAdmin(f"http://127.0.0.1:{port}/index.php", folder / "cookies")
        with serving(["php", "-S", f"127.0.0.1:{port}", "-t", folder], port, self.home / "phpmyadmin.log", DB_PORT=str(self.port)):
            browser.page("/")
            browser.page("/", pma_username=USER, pma_password=PASSWORD, set_session="")
            return {
                "phpMyAdmin, browse": browser.page("/sql&db=shop&table=books&pos=0"),
                # What follows are estimates.
                "phpMyAdmin, structure": browser.page("/table/structure&db=shop&table=books").split("Cardinality")[0],
                "phpMyAdmin, export": re.sub("(?m)^-- (Host|Generation Time):.*", "", browser.page("/export", db="shop", table="books", **EXPORT)),
                "phpMyAdmin, import": browser.page("/import", db=self.database("imported"), **IMPORT) + self.dumped("imported"),
            }

    def wordpress(self):
        """Posts are written, then read as pages; through a slave, its master is killed meanwhile."""
        folder, port = self.packages / "usr/share/wordpress", free_ports(1)[0]
        shutil.copy(HERE / "wordpress.php", folder / "wp-config.php")
        settings = {"DB_NAME": self.database("wordpress"), "DB_USER": USER, "DB_PASSWORD": PASSWORD, "DB_HOST": f"127.0.0.1:{self.port}"}
        address, account = f"http://127.0.0.1:{port}", f"user_name={USER}&admin_password={PASSWORD}&admin_password2={PASSWORD}"
        # While it is installed it asks itself for a page.
        with serving(["php", "-S", f"127.0.0.1:{port}", "-t", folder], port, self.home / "wordpress.log", PHP_CLI_SERVER_WORKERS="2", **settings):
            printed("curl", "-sS", "-d", f"weblog_title=Shop&admin_email=suite@example.com&{account}", f"{address}/wp-admin/install.php?step=2")
            written, refused = write_posts(address, 0)
            if self.port != self.master:
                written.update(self.written_in_a_change(address))
            more, others = write_posts(address, 40)
            written.update(more)
            pages = {title: printed("curl", "-sSL", f"{address}/?p={post}") for title, post in written.items()}
        lost = [title for title, page in pages.items() if title not in page or "🐬" not in page]
        return {"WordPress": f"refused: {refused + others}, lost: {lost}" if refused or others or lost else "all posts are there"}

    def written_in_a_change(self, address):
        """The posts that were taken from when the master is killed until another leads."""
        self.servers.nodes[self.master].stop(signal.SIGKILL)
        written, refused = write_posts(address, 20)
        wait("a new master", self.servers.leader)
        print(f"  WordPress: {len(refused)} of 20 posts were refused while the master changed {refused[:1]}", file=sys.stderr)
        self.servers.restart(self.master)
        return written


class PhpMyAdmin:
    """A browser in which it is open."""

    def __init__(self, address, cookies):
        self.address, self.cookies, self.token = address, cookies, ""

    def page(self, route, **form):
        """The text of a page, from its heading on. A form holds the token that the page before it had."""
        fields = {**form, "token": self.token} if form else {}
        words = [word for name, value in fields.items() for word in ("-F" if value[:1] == "@" else "--form-string", f"{name}={value}")]
        text = printed("curl", "-sSL", "-b", self.cookies, "-c", self.cookies, *words, f"{self.address}?route={route}")
        self.token = html.unescape((re.findall(r'name="token" value="(.*?)"', text) or [self.token])[0])
        text = re.sub(r'(?s)^.*?<div id="page_content">|<(script|style).*?</\1>|<.*?>|Query took.*?\)', "\n", text)
        return re.sub(r"\s*\n\s*", "\n", html.unescape(text))


def write_posts(address, first):
    """Twenty: those that were taken, with their numbers, and the errors of the others."""
    written, refused = {}, []
    for number in range(first, first + 20):
        title = f"Post {number}."
        try:
            post = {"post_title": title, "post_content": "🐬", "post_status": "publish"}
            written[title] = xmlrpc.client.ServerProxy(f"{address}/xmlrpc.php").wp.newPost(1, USER, PASSWORD, post)
        except (xmlrpc.client.Error, OSError) as error:
            refused.append(f"{title} {error}")
    return written, refused
