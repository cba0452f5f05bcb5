"""A destroyed cluster comes back with one command a machine, with all that the earlier scenarios have left in its archive."""

from ScriptHarness.checks import require, wait
from ScriptHarness.processes import output
from ScriptHarness.rig import ADMIN_PASSWORD, BACKUP, Rig

SYSTEM_DATABASES = {"information_schema", "performance_schema", "mysql", "sys", "ddbnode"}


def dump(rig: Rig) -> list[str]:
    """The counters are left out, because the values that a rollback has used up are not replicated."""
    names = sorted(set(rig.sql("SHOW DATABASES").splitlines()) - SYSTEM_DATABASES)
    # MariaDB does not log every value that a column's default draws from a sequence.
    text = output("mariadb-dump", "--no-defaults", "--default-character-set=utf8mb4", "-h127.0.0.1", "-uadmin", f"-p{ADMIN_PASSWORD}", "--routines",
                  "--compact", "--hex-blob", "--skip-extended-insert", "--skip-lock-tables", "--force", "--databases", *names)
    return sorted(line.partition(" AUTO_INCREMENT=")[0].replace("NO_DIR_IN_CREATE,", "") for line in text.splitlines() if "SETVAL(" not in line)


def destroy_and_restore(rig: Rig) -> str:
    expected, master = dump(rig), rig.master_service()
    wait("the log is archived", lambda: (status := master.status())["backup.archived"] == status["applied"])
    # This runs a drill within the service.
    rig.command("backup", "enable", *BACKUP)
    rig.destroy_cluster(keeping_backups=True)
    report = rig.create_cluster(restoring=True).splitlines()
    found = dump(rig)
    lost, added = sorted(set(expected) - set(found)), sorted(set(found) - set(expected))
    require(found == expected, f"the restore lacks {len(lost)} lines of the dump, such as {lost[:3]}, and has {len(added)} others: {added[:3]}")
    return f"{len(found)} lines of a dump are equal. {next(line for line in report if 'was restored' in line)}"


def run(rig: Rig, _: bool) -> str:
    rig.grant("restored")
    rig.sql("CREATE OR REPLACE DATABASE restored; USE restored; CREATE TABLE t (i INT PRIMARY KEY); CREATE VIEW v AS SELECT 1 AS i; "
            "CREATE OR REPLACE VIEW v AS SELECT i FROM t; INSERT INTO t SELECT seq FROM seq_1_to_1025", "app")
    result = destroy_and_restore(rig)
    require(rig.sql("INSERT INTO restored.t VALUES (0); SELECT COUNT(*) FROM restored.v", "app") == "1026", "the application lacks rows")
    rig.make_master(rig.services[2])
    wait("the restored cluster has a drill", lambda: "The last drill was" in rig.command("status"))
    return result
