"""usage: python3 -m ScriptHarness.roots SUITE

Debian root file systems. The command prints the path of a clean one, which has systemd, and neither Swift nor MariaDB.
"""

import fcntl
import os
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from .checks import exit_on_failure
from .processes import output
from .releases import CACHE


def clean_root(suite: str) -> Path:
    root = CACHE / f"clean-{suite}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with root.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.with_suffix(".complete").exists():
            output("rm", "-rf", "--one-file-system", root)
            output("unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,dbus,procps", suite, root,
                   *os.environ.get("DEBIAN_MIRROR", "").split(), seconds=3600)
            output("chroot", root, "apt-get", "clean")
            root.with_suffix(".complete").touch()
    return root


def mount_layers(target: Path, lower: Sequence[Path]) -> Path:
    """Mounts a writable layer over others, of which the first is the topmost. Returns the directory that receives the changes."""
    changes, work = target.with_suffix(".changes"), target.with_suffix(".work")
    for directory in (target, changes, work):
        directory.mkdir(mode=0o755)
    output("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={':'.join(map(str, lower))},upperdir={changes},workdir={work}", target)
    return changes


def install_layer(target: Path, clean: Path, files: dict[str, Path], script: str, below: Sequence[Path] = ()) -> list[Path]:
    """Copies files into /root of a clean root, runs a script there that may use apt-get, and returns the layers of the result."""
    changes = mount_layers(target, [*below, clean])
    for name, path in {"etc/hosts": Path("/etc/hosts"), "etc/resolv.conf": Path("/etc/resolv.conf"), **files}.items():
        shutil.copy(path, target / (name if "/" in name else f"root/{name}"))
    # An installed system has these updates, which often include a later MariaDB.
    mirror = os.environ.get("DEBIAN_SECURITY_MIRROR", "http://deb.debian.org/debian-security")
    (target / "etc/apt/sources.list.d/security.list").write_text(f"deb {mirror} {clean.name.removeprefix('clean-')}-security main\n")
    # The layer need not survive a crash.
    (target / "etc/dpkg/dpkg.cfg.d/unsynced").write_text("force-unsafe-io\n")
    try:
        output("chroot", target, "env", "-u", "TMPDIR", "DEBIAN_FRONTEND=noninteractive", "sh", "-ec", f"cd /root; apt-get update; {script}")
        (target / "etc/machine-id").write_text("")
    finally:
        output("umount", target)
    return [changes, *below, clean]


if __name__ == "__main__":
    with exit_on_failure("roots"):
        print(clean_root(sys.argv[1]))
