"""A cluster of the latest release moves to this package as Docs/Upgrading.md says, while its application replaces views."""

from pathlib import Path

from ScriptHarness.checks import CheckError, require
from ScriptHarness.network import entered
from ScriptHarness.releases import LATEST, release_packages
from ScriptHarness.rig import OUTSIDE, Rig, package

from .operations import writing
from .restore import destroy_and_restore


def install(rig: Rig, packages: Path) -> None:
    for machine in [*(service.machine for service in rig.services), rig.application]:
        file = package(packages, "ddbnode-gateway" if machine is rig.application else "ddbnode")
        machine.run("dpkg", "-i", machine.receive(file, "next.deb"))


def replace_view(rig: Rig, number: int) -> str:
    try:
        return rig.sql(f"CREATE OR REPLACE VIEW upgraded.v AS SELECT {number} AS n", "app")
    except CheckError as error:
        return str(error)


def run(rig: Rig, _: bool) -> str:
    with entered(OUTSIDE):
        former = release_packages(LATEST)
    rig.destroy_cluster()
    install(rig, former)
    rig.create_cluster()
    rig.grant("upgraded")
    rig.sql("CREATE DATABASE upgraded; CREATE VIEW upgraded.v AS SELECT 0 AS n", "app")
    require(not (error := replace_view(rig, 1)), error)
    with writing(rig):
        install(rig, rig.packages)
        slave = rig.services[1]
        slave.machine.run("systemctl", "restart", "ddbnode")
        rig.wait_until_well()
        require(not (error := replace_view(rig, 2)), error)
        rig.command("restart", "--rolling", "--yes")
    rig.application.run("systemctl", "restart", "ddbnode")
    require(not (error := replace_view(rig, 3)), error)
    rig.verify()
    require(not any("rebuilt" in service.log.read_text() for service in rig.services), "a node has rebuilt itself")
    return destroy_and_restore(rig)
