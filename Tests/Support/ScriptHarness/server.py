"""Plain mariadbd servers, which the suites compare nodes with."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from .checks import require
from .network import LOOPBACK


def install_database(data: Path, *options: str) -> None:
    # A server that starts deletes the temporary tables of all others in its tmpdir.
    with tempfile.TemporaryDirectory() as own:
        command = ["mariadb-install-db", "--no-defaults", f"--datadir={data}", f"--tmpdir={own}", "--skip-test-db", *options]
        result = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    require(result.returncode == 0, f"mariadb-install-db failed: {result.stdout}{result.stderr}")


def server_command(port: int, template: Sequence[str] = (), **options: object) -> list[str]:
    """The command line of a server on loopback. The template is that of a node's database; the options replace its own, and its TLS is dropped."""
    program = shutil.which("mariadbd", path=f"{os.environ['PATH']}:/usr/sbin") or "mariadbd"
    flags = {f"--{name.replace('_', '-')}=": value for name, value in {**options, "port": port, "bind_address": LOOPBACK.address}.items()}
    inherited = [word for word in template if not word.startswith((*flags, "--skip-networking", "--ssl-"))]
    return [*(inherited or [program, "--no-defaults"]), *(f"{flag}{value}" for flag, value in flags.items())]
