"""The programs and packages of released commits. They are built from the repository's history, and cached."""

import contextlib
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from .checks import require
from .cluster import ROOT
from .processes import output

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "ddbnode")
# The oldest comes first.
RELEASES = [line.split()[0] for line in (ROOT / "scripts/releases.txt").read_text().splitlines()]
LATEST = RELEASES[-1]


@contextlib.contextmanager
def checkout(commit: str) -> Iterator[Path]:
    archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], capture_output=True, check=False)
    require(archive.returncode == 0, f"commit {commit} is not in this clone; run git fetch --unshallow")
    with tempfile.TemporaryDirectory() as source:
        subprocess.run(["tar", "-xC", source], input=archive.stdout, check=True)
        yield Path(source)


def pin_dependencies(manifest: Path) -> None:
    """Early releases take the newest version of each library, so they get the exact ones of this checkout."""
    text = manifest.read_text()
    for url, version in re.findall(r'url: ("[^"]+"), exact: ("[^"]+")', (ROOT / "Package.swift").read_text()):
        text = re.sub(rf'{re.escape(url)}, from: "[^"]+"', f"{url}, exact: {version}", text)
    manifest.write_text(text)


def release_binary(commit: str) -> str:
    binary = CACHE / "releases" / commit / "ddbnode"
    if not binary.exists():
        print(f"building {commit}; this takes a few minutes, once", flush=True)
        with checkout(commit) as source:
            pin_dependencies(source / "Package.swift")
            flags = ["-debug-info-format", "none", "--disable-index-store", "--static-swift-stdlib"]
            output("swift", "build", *flags, "--product", "ddbnode", cwd=source, seconds=3600)
            binary.parent.mkdir(parents=True, exist_ok=True)
            Path(shutil.copy(source / ".build/debug/ddbnode", binary.with_suffix(".new"))).rename(binary)
    return str(binary)


def release_packages(commit: str) -> Path:
    """Returns the directory with the Debian packages that the commit's own script builds."""
    packages = CACHE / "releases" / commit / "packages"
    if not packages.exists():
        environment = os.environ | {"DDBNODE": release_binary(commit)}
        with checkout(commit) as source:
            output(source / "scripts/package.sh", env=environment)
            shutil.copytree(source / ".build/package", packages.with_suffix(".new"), dirs_exist_ok=True).rename(packages)
    return packages
