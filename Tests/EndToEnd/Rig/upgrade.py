"""A cluster of the latest release moves to this one and back as Docs/Upgrading.md says, from the apt repository of scripts/release.sh."""

import os
import re
import shutil
from pathlib import Path

from ScriptHarness.checks import require
from ScriptHarness.cluster import ROOT
from ScriptHarness.machine import Machine
from ScriptHarness.network import entered
from ScriptHarness.processes import output
from ScriptHarness.releases import LATEST, release_packages
from ScriptHarness.rig import INSTALL, OUTSIDE, Rig, package
from ScriptHarness.roots import install_layer

from .operations import writing
from .restore import destroy_and_restore

KEY = "releases@ddbnode.invalid"
# The machines of the rig reach no other archive.
UPDATE = "apt-get update --error-on=any -o Dir::Etc::SourceList=sources.list.d/ddbnode.list -o Dir::Etc::SourceParts=- -o APT::Get::List-Cleanup=0"


def make_repository(rig: Rig) -> Path:
    """Makes a trial release of the program under test, signed with a new key."""
    keys, unpacked, repository = rig.home / "keys", rig.home / "unpacked", rig.home / "repository"
    keys.mkdir(mode=0o700)
    output("dpkg-deb", "--extract", package(rig.packages, "ddbnode"), unpacked)
    environment = os.environ | {"GNUPGHOME": str(keys), "DDBNODE": str(unpacked / "usr/bin/ddbnode")}
    output("gpg", "--batch", "--passphrase", "", "--quick-generate-key", KEY, env=environment)
    output(ROOT / "scripts/release.sh", "--trial", "--key", KEY, "--output", repository, env=environment)
    output("gpgv", "--keyring", "./ddbnode.gpg", "SHA256SUMS.asc", "SHA256SUMS", cwd=repository)
    output("sha256sum", "--check", "SHA256SUMS", cwd=repository)
    output("gpgconf", "--kill", "all", env=environment)
    return repository


def adding_repository() -> str:
    """Returns the manual's commands that make the repository known to apt."""
    blocks = re.findall(r"```bash\n(.*?)```", (ROOT / "Docs/Install.md").read_text(), re.DOTALL)
    return str(next(block for block in blocks if "sources.list.d" in block)).partition("apt-get update")[0]


def install_on_clean_machine(rig: Rig, repository: Path) -> None:
    archive = Path(shutil.make_archive(str(repository), "tar", repository))
    script = f"""mkdir -p /srv/apt/ddbnode; tar -xC /srv/apt/ddbnode -f repository.tar; {adding_repository()}
        apt-get update; {INSTALL} ddbnode ddbnode-gateway; ! command -v swift || exit 1
        mount -t proc proc /proc; trap 'umount /proc' EXIT; ddbnode --version; mariadbd --version"""
    install_layer(rig.home / "apt-layer", rig.node_layers[-1], {"repository.tar": archive}, script)


def refuse_changed_index(machine: Machine) -> None:
    index = machine.path("/srv/apt/ddbnode/InRelease")
    signed = index.read_text()
    index.write_text(signed.replace("Origin: ddbnode", "Origin: another"))
    require(machine.attempt("sh", "-c", UPDATE)[0] != 0, "apt accepts an index that does not match its signature")
    index.write_text(signed)


def name_of_package(rig: Rig, machine: Machine) -> str:
    return "ddbnode-gateway" if machine is rig.application else "ddbnode"


def machines(rig: Rig) -> list[Machine]:
    return [*(service.machine for service in rig.services), rig.application]


def install_former(rig: Rig, packages: Path) -> None:
    for machine in machines(rig):
        file = machine.receive(package(packages, name_of_package(rig, machine)), "former.deb")
        machine.shell(f"DEBIAN_FRONTEND=noninteractive {INSTALL} --allow-downgrades {file}")


def install_from_repository(rig: Rig) -> None:
    for machine in machines(rig):
        machine.shell(f"{UPDATE}; DEBIAN_FRONTEND=noninteractive {INSTALL} {name_of_package(rig, machine)}")


def finish_change(rig: Rig, version: str) -> None:
    rig.application.run("systemctl", "restart", "ddbnode")
    found = {service.status()["version"] for service in rig.services} | {rig.application.run("ddbnode", "--version").split()[1]}
    require(found == {version}, f"the machines run {found} instead of {version}")
    rig.wait_until_well()
    rig.verify()


def replace_view(rig: Rig, number: int) -> None:
    rig.sql(f"CREATE OR REPLACE VIEW upgraded.v AS SELECT {number} AS n", "app")


def run(rig: Rig, _: bool) -> str:
    with entered(OUTSIDE):
        former = release_packages(LATEST)
        repository = make_repository(rig)
        install_on_clean_machine(rig, repository)
    for machine in machines(rig):
        shutil.copytree(repository, machine.path("/srv/apt/ddbnode"))
        machine.shell(adding_repository())
    refuse_changed_index(rig.application)
    new_version = rig.command("--version").split()[1]
    rig.destroy_cluster()
    install_former(rig, former)
    rig.create_cluster()
    former_version = rig.command("--version").split()[1]
    rig.grant("upgraded")
    rig.sql("CREATE DATABASE upgraded; CREATE VIEW upgraded.v AS SELECT 0 AS n", "app")
    replace_view(rig, 1)
    with writing(rig):
        install_from_repository(rig)
        rig.services[1].machine.run("systemctl", "restart", "ddbnode")
        rig.wait_until_well()
        replace_view(rig, 2)
        rig.command("restart", "--rolling", "--yes")
    finish_change(rig, new_version)
    replace_view(rig, 3)
    with writing(rig):
        install_former(rig, former)
        rig.command("restart", "--rolling", "--yes")
    finish_change(rig, former_version)
    replace_view(rig, 4)
    with writing(rig):
        install_from_repository(rig)
        rig.command("restart", "--rolling", "--yes")
    finish_change(rig, new_version)
    require(not any("rebuilt" in service.log.read_text() for service in rig.services), "a node has rebuilt itself")
    return destroy_and_restore(rig)
