"""Runs MariaDB's `main` test files straight at a server and through the master's node, and compares what they print: see scripts/test/compatibility.sh."""
import argparse
import collections
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

from ScriptHarness.checks import exit_on_failure, require
from servers import HOST, RIG_PASSWORD, RigServers, Servers, client, network

HERE = pathlib.Path(__file__).parent
TESTS = pathlib.Path("/usr/share/mysql/mysql-test")
# The files' own is root, which a node lets nobody in as.
ACCOUNT = "tests" if RIG_PASSWORD else "admin"
# A gateway's clients are not local, so the files' accounts are for every host there.
LOCAL_ACCOUNT = re.compile(rb"(?i)@\s*(['\"`]?)localhost\1")
LOGIN = re.compile(rb"(?i)(connect\s*\(?\s*[\w$']+\s*,\s*[\w.$]*\s*,\s*|change_user\s+|-u\s*|--user=)root\b")
SECONDS = 20
NOT_SUPPORTED = 62
SHORT = """dirty_close func_replace grant_kill group_by_innodb insert_update kill_query-6728 limit mysqldump-compat null prepare sp-cursor sp-for-loop sp-vars temp_table
    type_datetime union update""".split()
REFUSED = re.compile(r"\b(ADMIN-REFUSED|NODE-OWNED|FILES-REFUSED|MULTI-REFUSED|NOT-REPEATABLE)\b")
# Files that restart or debug the server, read its binlog's files, or change its accounts or system tables by hand, would need one each.
OWN_SERVER = re.compile(
    rb"(?im)(restart|start|shutdown|kill)_mysqld|^ *(--)?shutdown(_server)?\b|mysqld_bootstrap|binlog_xa_prepared|switch_to_mysql_|mysql_upgrade|mysql_binlog\b"
    rb"|include/(have_debug|have_debug_sync|big_test|master-slave)\.inc"
    rb"|(delete +from|update|rename +table|truncate( +table)?|alter +table|drop +table|replace( +into)?|insert( +into)?) +mysql\.(user|global_priv)\b")
USES_DATA_DIRECTORY = re.compile(rb"(?i)@@(global\.)?(datadir|pid_file)|\$MYSQLD_DATADIR")
# A gateway shows other values of these after a change of master.
OF_ONE_NODE = re.compile(r"SET GLOBAL (SERVER_ID|\w+_LOG_FILE|LOG_SLOW_QUERY_FILE)=")
# These files may leave a server that later files cannot use, so each runs on new servers.
DAMAGES_SERVER = re.compile(rb"(?i)(create|replace|drop|rename) +table +mysql\.|xa +prepare")


def with_sourced_tests(file):
    """A file may run another one with other settings."""
    text = file.read_bytes()
    sourced = [TESTS / "main" / name.decode() for name in re.findall(rb"source +(?:\S*/)?([\w-]+\.test)", text)]
    return b"\n".join([text, *(other.read_bytes() for other in sourced if other.exists())])


def copy_tests(home):
    copy = home / "tests"
    copy.mkdir()
    for entry in TESTS.iterdir():
        if entry.name not in ("main", "include"):
            (copy / entry.name).symlink_to(entry)
    for folder in ("main", "include"):
        shutil.copytree(TESTS / folder, copy / folder, ignore=shutil.ignore_patterns("*.result", "*.rdiff"))
        for file in (copy / folder).iterdir():
            if file.suffix in (".test", ".inc"):
                text = LOGIN.sub(rb"\1" + ACCOUNT.encode(), file.read_bytes())
                file.write_bytes(LOCAL_ACCOUNT.sub(b"@" + HOST.encode(), text) if RIG_PASSWORD else text)
    # This file deadlocks if another statement overtakes its blocked ALTER. With WAIT, a node leaves the ALTER in the server's queue.
    queued = copy / "main/flush-innodb.test"
    queued.write_bytes(queued.read_bytes().replace(b"ALTER TABLE t1 ADD INDEX i1(b)", b"ALTER TABLE t1 WAIT 600 ADD INDEX i1(b)"))
    # A node's own connections come and go.
    for name in ("count_sessions.inc", "wait_until_count_sessions.inc"):
        (copy / "include" / name).write_text("")
    return copy


class Place:
    """A server or a node at which each file begins in the same state."""

    # What would undo each part of the state. A file makes a database `MYSQL`, which a node takes for the server's own.
    STATE = """
        SELECT CONCAT('DROP DATABASE `', REPLACE(SCHEMA_NAME, '`', '``'), '`') FROM information_schema.SCHEMATA WHERE SCHEMA_NAME <> 'MYSQL';
        SELECT CONCAT('DROP ', IF(JSON_VALUE(Priv, '$.is_role'), CONCAT('ROLE ', QUOTE(User)), CONCAT('USER ', QUOTE(User), '@', QUOTE(Host))))
            FROM mysql.global_priv WHERE User <> 'PUBLIC';
        SELECT CONCAT('SET GLOBAL ', VARIABLE_NAME, '=', IF(VARIABLE_TYPE RLIKE 'INT|DOUBLE|BOOL', GLOBAL_VALUE, QUOTE(GLOBAL_VALUE)))
            FROM information_schema.SYSTEM_VARIABLES WHERE READ_ONLY = 'NO' AND GLOBAL_VALUE IS NOT NULL AND VARIABLE_NAME NOT RLIKE 'gtid|^timestamp$|^max_user_connections$|^innodb_tmpdir$'"""

    def __init__(self, port, tests, folder=None):
        self.port, self.tests, self.is_rig = port, tests, folder is not None
        client(port, "CREATE OR REPLACE DATABASE mtr; CREATE PROCEDURE mtr.add_suppression(pattern TEXT) BEGIN END")
        files, self.data = client(port, "SELECT @@secure_file_priv, @@datadir").stdout.split()
        self.folder = folder or pathlib.Path(files)
        for name in ("tmp", "log"):
            (self.folder / name).mkdir(parents=True)
        (self.folder / "std_data").symlink_to(TESTS / "std_data")
        options = f"--no-defaults --protocol=tcp --host=localhost --port={port} --user={ACCOUNT}"
        self.command = [
            "mariadb-test", *options.split(), "--silent", "--database=test", f"--basedir={tests}", f"--tmpdir={self.folder}/tmp",
            f"--logdir={self.folder}/log", "--character-sets-dir=/usr/share/mysql/charsets", "--continue-on-error"]
        programs = {
            "MYSQL": "mariadb", "MYSQL_DUMP": "mariadb-dump", "MYSQL_CHECK": "mariadb-check", "MYSQL_SHOW": "mariadb-show",
            "MYSQL_IMPORT": "mariadb-import", "MYSQL_SLAP": "mariadb-slap", "MYSQLADMIN": "mariadb-admin", "MYSQL_BINLOG": "mariadb-binlog"}
        self.environment = {
            **os.environ, **{name: f"{program} {options}" for name, program in programs.items()}, "EXE_MYSQL": "mariadb", "MY_PERROR": "perror",
            "REPLACE": "replace", "MYSQL_TEST": " ".join(self.command), "MASTER_MYPORT": str(port), "MASTER_MYSOCK": f"{self.folder}/none.sock",
            "MYSQL_TEST_DIR": str(tests), "MYSQLTEST_VARDIR": str(self.folder), "MYSQL_TMP_DIR": f"{self.folder}/tmp",
            "MYSQL_SHAREDIR": "/usr/share/mysql", "MYSQL_CHARSETSDIR": "/usr/share/mysql/charsets", "LC_ALL": "C", "TZ": "GMT-3"}
        self.first = self.state()

    def state(self):
        return client(self.port, self.STATE).stdout.splitlines()

    def clear(self):
        shutil.rmtree(self.folder / "tmp")
        (self.folder / "tmp").mkdir()
        # A file that was broken off may have left some, with their locks.
        for prepared in client(self.port, "XA RECOVER FORMAT='SQL'").stdout.splitlines():
            client(self.port, "XA ROLLBACK " + prepared.split("\t")[3])
        now = self.state()
        undo = [line for line in now if line not in self.first and line.startswith("DROP")]
        undo += [line for line in self.first if line not in now and line.startswith("SET") and not (self.is_rig and OF_ONE_NODE.match(line))]
        account = [f"CREATE OR REPLACE USER {ACCOUNT}@{HOST}", f"GRANT ALL ON *.* TO {ACCOUNT}@{HOST} WITH GRANT OPTION"]
        made = client(self.port, "; ".join(["SET foreign_key_checks=0, sql_mode='', lock_wait_timeout=120", *undo, "CREATE DATABASE test", *account]))
        if made.returncode != 0:
            raise SystemExit(f"compatibility: port {self.port} can't be cleared: {made.stderr}")

    def start(self, file):
        self.clear()
        return subprocess.Popen(
            [*self.command, f"--test-file={file}"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=self.environment,
            cwd=self.tests, start_new_session=True)

    def end(self, process, until, ports):
        """What it printed; None: it took too long."""
        try:
            output, errors = process.communicate(timeout=max(0.1, until - time.monotonic()))
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, 9)
            process.communicate()
            return None
        # Why it ended, without what client programs say in between.
        text = (output + errors[errors.rfind(b"mysqltest: "):]).decode("utf-8", "backslashreplace")
        text = text.replace(str(self.folder), "VARDIR").replace(self.data, "DATADIR/")
        # A port's number may also be data, which both sides then have.
        text = re.sub(rf"(?<!MDEV-)\b({'|'.join(map(str, ports))})\b", "PORT", text)
        if RIG_PASSWORD:
            text = re.sub(r"app1\.example\.test(:\d+)?|localhost:\d+", "localhost", text)
        return f"{text}\nexit code {process.returncode}\n"


def differences(straight, through, folder):
    """Each with the statement that it belongs to: what lies between the ends of the last two."""
    (folder / "straight").write_text(straight)
    (folder / "through").write_text(through)
    lines = straight.splitlines()
    found = subprocess.run(["diff", "--text", folder / "straight", folder / "through"], capture_output=True, text=True, errors="replace").stdout
    for part in re.split(r"^(?=\d)", found, flags=re.M)[1:]:
        at = int(re.match(r"\d+", part)[0])
        ends = [number for number in range(max(0, at - 200), at) if lines[number].endswith((";", "//", "|", "$$"))]
        begin = ends[-2] + 1 if len(ends) > 1 else 0
        yield "\n".join(lines[begin:at]), part


def known_differences():
    """File, text in the statement, reason. scripts/test/suite.sh runs the same files by a program of its own."""
    lines = (HERE.parent / "ServerSuite" / "known-differences.txt").read_text().splitlines()
    own = (HERE / "known-differences.txt").read_text().splitlines()
    lines += [line.removeprefix("mysqltest\t").replace("\t", " | ") for line in own if line.startswith("mysqltest\t")]
    return [[field.strip() for field in line.split("|", 2)] for line in lines if line and not line.startswith("#")]


def reason(file, statement, part, known):
    """Why a difference is meant, or None, and whether what comes behind it is another story: the server ran what the node refused."""
    if refused := REFUSED.search(part):
        return refused[0], True
    if "UNKNOWN-STATEMENT" in part:
        if re.search(r"^< .*(ERROR |Error\t|\(\d+\): )", part, re.M):
            return "UNKNOWN-STATEMENT", False
        # Such as signs beyond ASCII outside quotes, or more statements behind a change of sql_mode. Anything else is a statement that the node should know.
        if "ASCII" in part or "it changes sql_mode" in part:
            return "UNKNOWN-STATEMENT", True
    statement = statement.lower()
    for name, text, why in known:
        text = text.lower()
        holds = text[1:] in re.split(";?\n|;$", statement) if text.startswith("=") else text == "*" or text in statement
        if holds and (name == "*" or file.endswith(name)):
            return why, False
    return None, False


class Run:
    def __init__(self, home, servers):
        self.home, self.known, self.tests = home, known_differences(), copy_tests(home)
        # Events show the server ID, which changes with the master. InnoDB would refresh its estimates at another moment on each side.
        server_id = client(servers.master, "SELECT @@server_id").stdout.strip()
        for port, settings in [(servers.plain, f", GLOBAL server_id={server_id}"), (servers.master, "")]:
            made = client(port, f"SET GLOBAL innodb_stats_auto_recalc=OFF{settings}")
            require(made.returncode == 0, made.stderr)
        # The rig's databases are on other machines, and refuse statements that use their files.
        self.plain, self.master = Place(servers.plain, self.tests), Place(servers.master, self.tests, home / "client" if RIG_PASSWORD else None)

    def outcome(self, file):
        """One word or a reason, and the differences without one."""
        if OWN_SERVER.search(file.read_bytes()):
            return "skipped: needs a server of its own", []
        if RIG_PASSWORD and USES_DATA_DIRECTORY.search(file.read_bytes()):
            return "skipped: needs the server's machine", []
        sides = [(place, place.start(file)) for place in (self.plain, self.master)]
        began = time.monotonic()
        ports = [self.plain.port, self.master.port]
        straight = self.plain.end(sides[0][1], began + SECONDS, ports)
        through = self.master.end(sides[1][1], began + max(3 * SECONDS, 5 * (time.monotonic() - began)) if straight else 0, ports)
        if straight is None:
            return "skipped: takes too long", []
        if sides[0][1].returncode == NOT_SUPPORTED:
            return "skipped: not supported", []
        if through is None:
            why, _ = reason(f"main/{file.name}", "", "", self.known)
            return (f"known: {why}", []) if why else ("different", ["it did not end"])
        why, unknown = None, []
        for statement, part in differences(straight, through, self.home):
            found, ends = reason(f"main/{file.name}", statement, part, self.known)
            why = why or found
            if found is None:
                unknown.append(f"{statement[-200:]}\n{part[:600]}")
            if ends:
                why = found
                break
        return ("different" if unknown else f"known: {why}" if why else "equal"), unknown


def run_files(names, home, ddbnode, counts):
    home.mkdir()
    servers = (RigServers if RIG_PASSWORD else Servers)(home, ddbnode, files=True)
    try:
        servers.begin()
        run = Run(home, servers)
        for name in names:
            file = run.tests / "main" / name
            outcome, unknown = run.outcome(file)
            counts[outcome] += 1
            print(f"{file.stem}: {outcome}", file=sys.stderr, flush=True)
            for difference in unknown[:10]:
                print(f"{file.name}: {difference}\n", flush=True)
        run.master.clear()
        client(servers.master, "SET GLOBAL innodb_stats_auto_recalc=DEFAULT")
    finally:
        servers.end()


@exit_on_failure("compatibility")
def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--ddbnode", required=True)
    parser.add_argument("--home", type=pathlib.Path, required=True)
    parser.add_argument("--short", action="store_true")
    parser.add_argument("--only", action="append", default=[])
    options = parser.parse_args()
    counts, began = collections.Counter(), time.monotonic()
    files = [
        file for file in sorted((TESTS / "main").glob("*.test"))
        if (not options.short or file.stem in SHORT) and (not options.only or any(re.search(text, file.stem) for text in options.only))]
    alone = [file.name for file in files if DAMAGES_SERVER.search(with_sourced_tests(file))]
    groups = [[file.name for file in files if file.name not in alone], *([name] for name in alone)]
    # The rig has only one cluster.
    if RIG_PASSWORD:
        groups, counts["skipped: needs a server of its own"] = groups[:1], len(alone)
    for number, names in enumerate(filter(None, groups)):
        run_files(names, options.home / str(number), options.ddbnode, counts)
    print(f"mysqltest through the {'gateway' if RIG_PASSWORD else 'master'}: {counts.total()} files in {time.monotonic() - began:.0f} s")
    for outcome, count in counts.most_common():
        print(f"{count:6}  {outcome}")
    sys.exit(1 if counts["different"] else 0)


if __name__ == "__main__":
    with network("app1"):
        main()
