"""The unit's sandbox allows all that MariaDB and its tools need."""

import json
import re

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import ROOT
from ScriptHarness.processes import attempt
from ScriptHarness.rig import Rig, Service

# Each of these makes the server copy, rename or rebuild files.
FILE_OPERATIONS = """
    CREATE DATABASE sandbox; USE sandbox; CREATE TABLE t (i INT PRIMARY KEY, body TEXT, FULLTEXT (body)); INSERT INTO t VALUES (1, 'one');
    CREATE VIEW v AS SELECT 1 AS n; CREATE OR REPLACE VIEW v AS SELECT 2 AS n; ALTER VIEW v AS SELECT 3 AS n; RENAME TABLE v TO w;
    CREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW SET NEW.body = 'a'; CREATE TRIGGER b BEFORE INSERT ON t FOR EACH ROW SET NEW.body = 'b';
    RENAME TABLE t TO u; DROP TRIGGER a; OPTIMIZE TABLE u; CREATE TABLE p (i INT PRIMARY KEY) PARTITION BY HASH (i) PARTITIONS 2;
    ALTER TABLE p ADD PARTITION PARTITIONS 2; CREATE TABLE m (i INT, KEY (i)) ENGINE=MyISAM; CREATE TABLE r (i INT, KEY (i)) ENGINE=Aria;
    CREATE TABLE c (i INT NOT NULL) ENGINE=CSV; INSERT INTO m VALUES (1), (2); INSERT INTO r VALUES (1), (2); REPAIR TABLE m, r, c EXTENDED;
    REPAIR TABLE m USE_FRM; SELECT CONCAT('view ', n) FROM w"""
LIMITS = {"OOMPolicy": "continue", "LimitMEMLOCK": "infinity"}
GATEWAY_CLIENTS_MAX = 100_000


def check_file_operations(rig: Rig) -> None:
    rig.grant("sandbox")
    printed = rig.sql(FILE_OPERATIONS, "app")
    require(printed.endswith("view 3") and "rror" not in printed, printed)
    wait("each node has the view", lambda: all(service.run("SELECT n FROM sandbox.w") == [["3"]] for service in rig.services))
    require(not any("rebuilt" in service.log.read_text() for service in rig.services), "a node has rebuilt itself")
    slave = next(service for service in rig.services if service is not rig.master())
    printed = slave.machine.run("mariadb-upgrade", f"--socket={slave.directory}/mariadb.sock", "-uroot", "--skip-write-binlog", "--force")
    require("rror" not in printed.replace("_errors", "").replace("errors_", ""), printed[-1500:])
    # One of MariaDB's test files lists all views.
    rig.sql("DROP VIEW sandbox.w", "app")


def check_limits(rig: Rig) -> None:
    """The host's own limits may be lower, so the unit's are compared."""
    settings = dict(line.split("=", 1) for line in rig.application.run("systemctl", "show", "ddbnode").splitlines() if "=" in line)
    require(LIMITS.items() <= settings.items(), f"the unit has {[(name, settings[name]) for name in LIMITS]}")
    require(int(settings["LimitNOFILE"]) > 2 * GATEWAY_CLIENTS_MAX, f"the unit allows {settings['LimitNOFILE']} files")


def load_plugin(rig: Rig, service: Service, plugin: str) -> None:
    settings = json.loads(service.machine.path("/etc/ddbnode/node.json").read_text())
    settings["database"]["options"] = {"plugin_load_add": plugin} if plugin else {}
    service.machine.write("/etc/ddbnode/node.json", json.dumps(settings))
    service.machine.shell("systemctl daemon-reload; systemctl restart ddbnode")
    rig.wait_until_well()


def check_pam(rig: Rig) -> None:
    """Follows Docs/Security.md."""
    script = re.findall(r"(?s)```bash\n([^`]*SupplementaryGroups[^`]*)```", (ROOT / "Docs/Security.md").read_text())[0]
    for service in rig.services:
        service.machine.shell("dpkg-deb --fsys-tarfile /root/mariadb-server_*.deb | tar -xC / --wildcards './usr/lib/mysql/plugin/auth_pam*'; "
                              "id clerk || useradd clerk; echo clerk:unix-password | chpasswd")
    load_plugin(rig, rig.services[0], "auth_pam")
    require("Load auth_pam_v1 instead" in (report := rig.services[0].machine.attempt("ddbnode", "doctor")[1]), report)
    for service in rig.services:
        service.machine.shell(script)
        load_plugin(rig, service, "auth_pam_v1")
    rig.sql("CREATE USER clerk IDENTIFIED VIA pam USING 'mariadb'")
    for password, code in (("unix-password", 0), ("another", 1)):
        result = attempt("mariadb", "--no-defaults", "-h127.0.0.1", "-uclerk", f"-p{password}", "-e", "DO 1")
        require(result[0] == code, f"a PAM login with the password {password} ends with {result}")
    rig.sql("DROP USER clerk")


def run(rig: Rig, is_long: bool) -> str:
    check_file_operations(rig)
    check_limits(rig)
    foreign = [line for line in rig.services[0].log.read_text().splitlines() if not line.startswith("time=") and "ddbnode.service" not in line]
    require(not foreign, f"the journal has lines that are not the node's: {foreign[:3]}")
    if is_long:
        check_pam(rig)
    return "views, triggers, repairs and mariadb-upgrade work under the unit"
