"""usage: python3 -m ScriptHarness HOME COMMAND ...

  spawn NAME PROGRAM [ARGUMENT...]          start any program
  node NAME BINARY PORT [FLAG...]           start a node on loopback
  server NAME TEMPLATE PORT ID [OPTION...]  start a mariadbd that runs HOME/accounts.sql; TEMPLATE holds a command line, one word per line
  cluster BRIDGE BINARY SETTINGS            start node1 to node3 in the network, on ports 7001 and 7101; SETTINGS is a JSON object
  stop NAME... | kill NAME...               send SIGTERM (SIGKILL after 40 s) or SIGKILL, and wait; names not started here are skipped
  create-network BRIDGE                     create three namespaces and print the first three octets of their addresses
  delete-network BRIDGE

A process has its data in HOME/NAME, and NAME.log, NAME.pid and NAME.started in HOME. The start commands do not wait for it to serve.
"""

import getpass
import json
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from .checks import exit_on_failure, require
from .cluster import Node, node_command
from .network import LOOPBACK, Network
from .processes import Daemon, spawn, stop
from .server import install_database, server_command


def start(home: Path, name: str, command: Sequence[object]) -> None:
    daemon = Daemon(home, name)
    require(not daemon.live_pid(), f"{name} is already running")
    launch_ns = time.time_ns()
    # Linux shares the CPU between sessions (autogroup), so a new session would change what a benchmark measures.
    daemon.register(spawn(home / f"{name}.log", command, start_new_session=False), launch_ns)


def start_server(home: Path, name: str, template: Path, port: int, server_id: str, options: list[str]) -> None:
    seed, own = home / "seed", home / name
    if not seed.exists():
        install_database(seed, "--force", "--skip-name-resolve", "--auth-root-authentication-method=socket", f"--user={getpass.getuser()}")
    if not (own / "data").exists():
        (own / "tmp").mkdir(parents=True, exist_ok=True)
        subprocess.run(["cp", "-a", seed, own / "data"], timeout=300, check=True)
    command = server_command(
        port, template.read_text().splitlines(), datadir=own / "data", tmpdir=own / "tmp", socket=own / "mariadb.sock",
        pid_file=own / "mariadb.pid", init_file=home / "accounts.sql", secure_file_priv=own / "tmp", server_id=server_id)
    start(home, name, command + options)


@exit_on_failure("harness")
def main(home: Path, arguments: list[str]) -> None:
    match arguments:
        case ["spawn", name, program, *rest]:
            start(home, name, [program, *rest])
        case ["node", name, binary, port, *flags]:
            start(home, name, node_command(binary, *flags, "--data", home / name, "--listen", f"{LOOPBACK.address}:{port}"))
        case ["server", name, template, port, server_id, *options]:
            start_server(home, name, Path(template), int(port), server_id, options)
        case ["cluster", bridge, binary, settings]:
            master = None
            for number, host in enumerate(Network(bridge).hosts, 1):
                node = Node(home, number, binary, master, json.loads(settings), host, port=7001, mysql_port=7101)
                start(home, node.data.name, node.configure())
                master = master or node
        case ["stop" | "kill" as verb, *names]:
            daemons = [daemon for name in names if (daemon := Daemon(home, name)).record.exists()]
            stop(daemons, signal.SIGTERM if verb == "stop" else signal.SIGKILL, 40)
            for daemon in daemons:
                daemon.pid_file.unlink(missing_ok=True)
        case ["create-network", bridge]:
            require(Network(bridge).create(), "network namespaces cannot be created")
            print(Network(bridge).subnet)
        case ["delete-network", bridge]:
            Network(bridge).delete()
        case _:
            sys.exit(__doc__)


main(Path("".join(sys.argv[1:2])), sys.argv[2:])
