"""The programs and packages of released commits. They are built from the repository's history, and cached."""

import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from .checks import require
from .cluster import ROOT
from .processes import output

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "ddbnode")
LATEST = "205324c"


@contextlib.contextmanager
def checkout(commit: str) -> Iterator[Path]:
    archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], capture_output=True, check=False)
    require(archive.returncode == 0, f"commit {commit} is not in this clone; run git fetch --unshallow")
    with tempfile.TemporaryDirectory() as source:
        subprocess.run(["tar", "-xC", source], input=archive.stdout, check=True)
        yield Path(source)


def release_binary(commit: str) -> str:
    binary = CACHE / "releases" / commit / "ddbnode"
    if not binary.exists():
        print(f"building {commit}; this takes a few minutes, once", flush=True)
        with checkout(commit) as source:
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
