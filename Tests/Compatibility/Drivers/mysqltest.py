"""Runs MariaDB's test files straight at a server and through the master's node, and compares what they print: see scripts/test/suite.sh."""
import argparse
import collections
import itertools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time

from ScriptHarness.checks import CheckError, exit_on_failure, require
from server_files import FOLDERS, SUITES, TESTS, select, with_includes
from servers import HOST, RIG_PASSWORD, RigServers, Servers, client, network
from slaves import Slaves

HERE = pathlib.Path(__file__).parent
# The files' own is root, which a node lets nobody in as.
ACCOUNT = "tests" if RIG_PASSWORD else "admin"
# A gateway's clients are not local, so the files' accounts are for every host there.
LOCAL_ACCOUNT = re.compile(rb"(?i)@\s*(['\"`]?)localhost\1")
LOGIN = re.compile(rb"(?i)(connect\s*\(?\s*[\w$']+\s*,\s*[\w.$]*\s*,\s*|change_user\s+|-u\s*|--user=)root\b")
# A file skips itself unless the next query prints exactly a given text, which has no affected rows.
REQUIREMENT = re.compile(rb"(?m)^[ \t]*(--)?[ \t]*require +\S+\.require")
SECONDS = 20
NOT_SUPPORTED = 62
FAILURES = ("different", "slaves stopped or differ", "cannot be cleared")
REFUSED = re.compile(r"\b(ADMIN-REFUSED|NODE-OWNED|FILES-REFUSED|MULTI-REFUSED|NOT-REPEATABLE)\b")
# A server takes a table's statistics when a connection opens it, which a node's comparison of definitions does at any moment after DDL.
PLAN = re.compile(r"(?im)^\s*(explain|analyze(?!\s+(table|no_write_to_binlog|local)\b))\b")
OTHER_PLAN = "a plan depends on estimates, which vary between runs"
# A node adds this to its answer to some SET GLOBAL statements.
NODE_NOTICE = re.compile(r"(?m)^info: The change of .* affects only the master's own database.*\n")
# Files that restart or debug the server, read its binlog's files, or change its accounts or system tables by hand, would need one each.
OWN_SERVER = re.compile(
    rb"(?im)(restart|start|shutdown|kill)_mysqld|^ *(--)?shutdown(_server)?\b|mysqld_bootstrap|binlog_xa_prepared|switch_to_mysql_|mysql_upgrade|mysql_binlog\b"
    rb"|include/(have_debug|have_debug_sync|big_test|master-slave)\.inc"
    rb"|(delete +from|update|rename +table|truncate( +table)?|alter +table|drop +table|replace( +into)?|insert( +into)?) +mysql\.(user|global_priv)\b")
USES_DATA_DIRECTORY = re.compile(rb"(?i)@@(global\.)?(datadir|pid_file)|\$MYSQLD_DATADIR")
CHANGES_FILES = re.compile(rb"(?im)^[ \t]*(--)?[ \t]*((copy|move|remove|write|append)_file|remove_files_wildcard|perl|exec|mkdir|rmdir|chmod)\b")
# A gateway shows other values of these after a change of master.
OF_ONE_NODE = re.compile(r"SET GLOBAL (SERVER_ID|\w+_LOG_FILE|LOG_SLOW_QUERY_FILE)=")
# These files may leave a server that later files cannot use, so each runs on new servers.
DAMAGES_SERVER = re.compile(rb"(?i)(create|replace|drop|rename) +table +mysql\.|xa +prepare")


def damages_server(name):
    """A file may run another one with other settings."""
    text = (TESTS / name).read_bytes()
    sourced = [TESTS / "main" / other.decode() for other in re.findall(rb"source +(?:\S*/)?([\w-]+\.test)", text)]
    return DAMAGES_SERVER.search(b"\n".join([text, *(other.read_bytes() for other in sourced if other.exists())]))


def copy_tests(home):
    copy = home / "tests"
    copy.mkdir()
    for entry in TESTS.iterdir():
        if entry.name not in ("main", "include", "suite"):
            (copy / entry.name).symlink_to(entry)
    # Files also source those of suites that are not run.
    shutil.copytree(TESTS / "suite", copy / "suite", copy_function=os.symlink, ignore=shutil.ignore_patterns("*.result", "*.rdiff"))
    for folder in ("main", "include", *(f"suite/{suite}" for suite in SUITES)):
        if not (TESTS / folder).exists():
            continue
        shutil.rmtree(copy / folder, ignore_errors=True)
        shutil.copytree(TESTS / folder, copy / folder, ignore=shutil.ignore_patterns("*.result", "*.rdiff"))
        for file in (copy / folder).rglob("*"):
            if file.suffix in (".test", ".inc"):
                text = LOGIN.sub(rb"\1" + ACCOUNT.encode(), file.read_bytes())
                text = REQUIREMENT.sub(rb"--disable_info ONCE\n\g<0>", text)
                file.write_bytes(LOCAL_ACCOUNT.sub(b"@" + HOST.encode(), text) if RIG_PASSWORD else text)
    # This file deadlocks if another statement overtakes its blocked ALTER. With WAIT, a node leaves the ALTER in the server's queue.
    queued = copy / "main/flush-innodb.test"
    queued.write_bytes(queued.read_bytes().replace(b"ALTER TABLE t1 ADD INDEX i1(b)", b"ALTER TABLE t1 WAIT 600 ADD INDEX i1(b)"))
    # This file prints the counters of plans. Without fresh statistics, those depend on when a connection has opened the table.
    counting = copy / "main/single_delete_update.test"
    counting.write_bytes(re.sub(rb"(?m)^INSERT INTO t2\b[^;]*;", rb"\g<0>\nANALYZE TABLE t2;", counting.read_bytes()))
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
        self.clear()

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
        require(made.returncode == 0, f"port {self.port} can't be cleared: {made.stderr}")

    def start(self, file):
        # With this, the output has the affected rows of each statement.
        counted = self.folder / "counted.test"
        counted.write_text(f"--enable_info\n--source {file}\n")
        return subprocess.Popen(
            [*self.command, f"--test-file={counted}"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=self.environment,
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
        text = NODE_NOTICE.sub("", text)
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
        ends = (number for number in reversed(range(at)) if lines[number].endswith((";", "//", "|", "$$")))
        begin = next(itertools.islice(ends, 1, None), -1) + 1
        yield "\n".join(lines[begin:at]), part


def known_differences():
    """File, text in the statement, reason."""
    lines = [line.split("\t") for line in (HERE / "known-differences.txt").read_text().splitlines() if line.startswith("mysqltest\t")]
    return [[*subject.split(" | ", 1), why] for _, subject, why in lines]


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
    if PLAN.search(statement) and "ERROR" not in part:
        return OTHER_PLAN, False
    statement = statement.lower()
    for name, text, why in known:
        text = text.lower()
        holds = text[1:] in re.split(";?\n|;$", statement) if text.startswith("=") else text == "*" or text in statement
        if holds and (name == "*" or file.endswith(name)):
            return why, False
    return None, False


def reason_for_slaves(file, problems, known):
    """An entry that excuses a file's output does not excuse its slaves."""
    for name, text, why in known:
        if text.startswith("slaves: ") and file.endswith(name) and all(text.removeprefix("slaves: ") in problem for problem in problems):
            return why
    text = with_includes(file)
    if USES_DATA_DIRECTORY.search(text) and CHANGES_FILES.search(text):
        return "it changes the files of the master's database, which no slave receives"
    return None


class Run:
    def __init__(self, home, tests, servers):
        self.home, self.known, self.tests = home, known_differences(), tests
        # Events show the server ID, which changes with the master. InnoDB would refresh its estimates at another moment on each side.
        server_id = client(servers.master, "SELECT @@server_id").stdout.strip()
        for port, settings in [(servers.plain, f", GLOBAL server_id={server_id}"), (servers.master, "")]:
            made = client(port, f"SET GLOBAL innodb_stats_auto_recalc=OFF{settings}")
            require(made.returncode == 0, made.stderr)
        # The rig's databases are on other machines, and refuse statements that use their files.
        self.plain, self.master = Place(servers.plain, self.tests), Place(servers.master, self.tests, home / "client" if RIG_PASSWORD else None)
        # The databases of the rig's slaves are on other machines.
        self.slaves = None
        if not RIG_PASSWORD:
            master, *slaves = servers.nodes.values()
            self.slaves = Slaves(master, slaves)

    def judge(self, name):
        """The outcome, its findings, and whether the next file can use these servers."""
        outcome, findings = self.outcome(name)
        problems = self.slaves.problems() if self.slaves else []
        if problems:
            why = reason_for_slaves(name, problems, self.known)
            if why is None:
                return "slaves stopped or differ", problems + findings, False
            return ("different" if findings else f"known: {why}"), findings, False
        try:
            self.plain.clear()
            self.master.clear()
        except CheckError as error:
            return "cannot be cleared", [str(error), *findings], False
        return outcome, findings, True

    def outcome(self, name):
        """One word or a reason, and the differences without one."""
        file = self.tests / name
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
            why, _ = reason(name, "", "", self.known)
            return (f"known: {why}", []) if why else ("different", ["it did not end"])
        why, unknown = None, []
        for statement, part in differences(straight, through, self.home):
            found, ends = reason(name, statement, part, self.known)
            why = why or found
            if found is None:
                unknown.append(f"{statement[-200:]}\n{part[:600]}")
            if ends:
                why = found
                break
        return ("different" if unknown else f"known: {why}" if why else "equal"), unknown


def reason_to_skip(name):
    text = (TESTS / name).read_bytes()
    # Outside main, it is often an include that restarts the server.
    if OWN_SERVER.search(text if name.startswith("main/") else with_includes(name)):
        return "skipped: needs a server of its own"
    # The rig has only one cluster.
    if RIG_PASSWORD and damages_server(name):
        return "skipped: needs a server of its own"
    if RIG_PASSWORD and USES_DATA_DIRECTORY.search(text):
        return "skipped: needs the server's machine"
    return None


def run_files(names, home, tests, options, counts):
    """Runs files on new servers until one leaves those unusable, and returns the remaining files."""
    home.mkdir()
    servers = (RigServers if RIG_PASSWORD else Servers)(home, options.ddbnode, files=True)
    remaining = list(names)
    is_usable = True
    has_findings = False
    try:
        servers.begin()
        run = Run(home, tests, servers)
        while remaining and is_usable:
            name = remaining.pop(0)
            outcome, findings, is_usable = run.judge(name)
            counts[outcome] += 1
            print(f"{name}: {outcome}", file=sys.stderr, flush=True)
            for finding in findings[:10]:
                has_findings = True
                print(f"{name}: {finding}\n", flush=True)
        client(servers.master, "SET GLOBAL innodb_stats_auto_recalc=DEFAULT")
    finally:
        servers.end()
    if not has_findings and not options.keep:
        shutil.rmtree(home)
    return remaining


@exit_on_failure("suite")
def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--ddbnode", required=True)
    parser.add_argument("--home", type=pathlib.Path, required=True)
    parser.add_argument("--keep", action="store_true")
    parser.add_argument("--short", action="store_true")
    parser.add_argument("--only", action="append", default=[])
    parser.add_argument("--files", type=int)
    parser.add_argument("--after")
    options = parser.parse_args()
    # So that the servers end, too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    counts, began = collections.Counter(), time.monotonic()
    groups = [[]]
    for name in select(["main"] if RIG_PASSWORD else FOLDERS, options.short, options.only, options.files, options.after):
        if skipped := reason_to_skip(name):
            counts[skipped] += 1
            print(f"{name}: {skipped}", file=sys.stderr, flush=True)
        elif damages_server(name):
            groups += [[name], []]
        else:
            groups[-1].append(name)
    tests = copy_tests(options.home)
    numbers = itertools.count()
    for names in groups:
        while names:
            names = run_files(names, options.home / str(next(numbers)), tests, options, counts)
    print(f"mysqltest through the {'gateway' if RIG_PASSWORD else 'master'}: {counts.total()} files in {time.monotonic() - began:.0f} s")
    for outcome, count in counts.most_common():
        print(f"{count:6}  {outcome}")
    # A wrong setting of the optimizer would change the plans of many files.
    require(counts[f"known: {OTHER_PLAN}"] <= 5 + counts.total() // 100, "too many files have other plans")
    sys.exit(1 if any(counts[outcome] for outcome in FAILURES) else 0)


if __name__ == "__main__":
    with network("app1"):
        main()
