"""The oracle variables: what an operator sets is what a client gets.

Every variable that the server lists gets another value, with ddbnode config set and then with SET GLOBAL. A stock server gets the same as options and
statements. A new session must then show the stock server's values on every port, after a failover, on a new node and after init --restore.
"""

from __future__ import annotations

import itertools
import json
import re
import shutil
import signal
import subprocess
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Cluster, Node, cluster
from ScriptHarness.processes import output

from . import limits
from .client import Address, Client
from .logins import PASSWORD, create_operator
from .settings import assign
from .testbed import PATIENCE_SECONDS, database_socket, plain_server

Values = dict[str, str | None]
TEXTS = {"time_zone": ("+01:00", "+02:00"), "lc_messages": ("en_GB", "en_AU"), "lc_time_names": ("de_DE", "fr_FR"),
         "character_set_server": ("latin2", "latin1"), "collation_server": ("latin2_bin", "latin1_bin"),
         "sql_mode": ("STRICT_ALL_TABLES", "NO_ZERO_DATE"), "optimizer_switch": ("index_merge=off", "derived_merge=off"),
         "default_password_lifetime": ("50000", "50001"),
         "optimizer_trace": ("enabled=on", "enabled=off"), "default_tmp_storage_engine": ("Aria", "InnoDB"),
         "slave_parallel_threads": ("2", "3"), "slave_parallel_workers": ("2", "3"), "thread_cache_size": ("100", "101")}
OPTIONS = {"time_zone": "default_time_zone", "tx_isolation": "transaction_isolation", "slave_parallel_workers": "slave_parallel_threads"}
# These variables trigger an action, name a key cache or a table, or come from the client's login.
SKIPPED = re.compile(r".*_now|innodb_buffer_pool_load_abort|innodb_monitor_.*|innodb_max_purge_lag_wait|debug.*|.*_(client|connection|results)")
# The server of a node has these for itself, and says so in its reply to SET GLOBAL.
PER_NODE = re.compile(r"general_log|innodb_(buffer_pool|log_file)_size|key_buffer_size|(extra_)?max_connections")
LISTING = """SELECT LOWER(variable_name), variable_type, global_value, numeric_min_value, numeric_max_value, numeric_block_size, enum_value_list,
    read_only FROM information_schema.system_variables WHERE variable_scope <> 'SESSION ONLY' ORDER BY 1 LIMIT 5000"""


def other_values(client: Client, turn: int) -> dict[str, str]:
    """Returns a value next to the present one for each variable of a known type. In the second turn, only those that can change count."""
    values = {}
    for name, kind, value, least, most, block, choices, is_fixed in ([field or "" for field in row] for row in client.rows(LISTING)):
        if SKIPPED.fullmatch(name) or turn and is_fixed == "YES":
            continue
        if name in TEXTS:
            values[name] = TEXTS[name][turn]
        elif name in ("innodb_log_write_ahead_size", "key_cache_block_size"):
            values[name] = str(2 * int(value))
        elif kind == "BOOLEAN":
            values[name] = "OFF" if value == "ON" else "ON"
        elif kind in ("ENUM", "SET") and choices and (others := [choice for choice in choices.split(",") if choice not in value.split(",")]):
            values[name] = others[0]
        elif kind == "DOUBLE":
            values[name] = f"{min(float(most), float(value) + (30 if name.endswith('_time') else 0.5)):.6f}"
        elif "INT" in kind and value and most:
            # A limit of 0 is off, so the next value would be the strictest.
            step = max(int(block or 1), 1) * (1 if int(value) else min(600, max(1, int(most) // max(int(block or 1), 1))))
            values[name] = str(int(value) + step if int(value) + step <= min(int(most), 2**62) else max(int(least), min(int(value), 2**62) - step))
    return values


def session_values(address: Address, user: str = "operator") -> Values:
    with Client(address, user=user, password="" if user == "root" else PASSWORD) as client:
        return {(name or "").lower(): value for name, value in client.rows(
            "SELECT variable_name, variable_value FROM information_schema.session_variables LIMIT 5000")}


def configure(binary: str, node: Node, options: dict[str, str]) -> dict[str, str]:
    """Returns the reason for each option that is refused. One command sets all the others."""
    result = subprocess.run([binary, "config", "set", node.data, "database.options", json.dumps(options)], capture_output=True, text=True,
                            timeout=120, check=False)
    require(result.returncode in (0, 1, 2), f"config set ended with {result.returncode}: {result.stderr}")
    if not result.returncode or len(options) == 1:
        return dict.fromkeys(options, result.stderr.strip()) if result.returncode else {}
    named = [name for name in options if re.search(rf"\b{name}\b", result.stderr.replace("--", " ").replace("-", "_"))]
    require(named, f"the refusal names no option: {result.stderr}")
    return dict.fromkeys(named, result.stderr.strip()) | configure(binary, node, {name: options[name] for name in options if name not in named})


def address(node: Node) -> Address:
    return node.host, node.mysql_port


def require_equal(moment: str, nodes: list[Node], expected: Values) -> None:
    def agrees(node: Node) -> bool:
        found = session_values(address(node))
        wrong = [f"{name} is {found.get(name)}, not {value}" for name, value in expected.items() if found.get(name) != value]
        require(not wrong, f"{moment}, a new session on node {node.number} differs from a stock server's:\n  " + "\n  ".join(wrong))
        return True

    for node in nodes:
        wait(f"{moment}, node {node.number} has the values", partial(agrees, node), 15)


def fail_over(nodes: Cluster) -> None:
    master = nodes.master()
    master.stop(signal.SIGKILL)
    nodes.master()
    master.start().wait_until_serving()
    nodes.wait_until_well()


def restore(binary: str, nodes: Cluster, repository: list[str]) -> Node:
    master = nodes.master()
    wait("the log is archived", lambda: (status := master.status())["backup.archived"] == status["applied"], PATIENCE_SECONDS)
    for node in nodes.gateways + nodes.nodes:
        node.stop()
    restored, file = Node(nodes.home, 9, binary, None, {}), nodes.home / "restored.json"
    output(binary, "init", "--restore", *repository, "--listen", restored.address, "--config", file, "--data", restored.data, "--no-start",
           "--memory", "512M", "--mysql-master-listen", "off", "--mysql-listen", f"{restored.host}:{restored.mysql_port}", "--http-listen", "off")
    restored.settings = json.loads(file.read_text())
    nodes.nodes.append(restored)
    return restored.start().wait_until_serving()


def compare_limits(binary: str, nodes: Cluster, stock: Path) -> None:
    """A variable is set with each of the two commands in turn."""
    serial, turns = itertools.count(), itertools.cycle([True, False])
    slave = next(node for node in nodes.nodes if node is not nodes.master())
    places = {"the master": nodes.master(), "a slave": slave, "a gateway": nodes.gateways[0]}

    def on_stock(statements: list[str]) -> None:
        with Client(stock) as client:
            for sql in statements:
                client.rows(sql)

    def on_cluster(statements: list[str]) -> None:
        nodes.master().run(*statements)
        applied = nodes.master().status()["applied"]
        slave.run(f".wait {applied}", ".config get")

    for name, limit in limits.LIMITS.items():
        assignments = [f"SET GLOBAL {variable} = {value}" for variable, value in limit.variables.items()]
        on_stock(assignments)
        expected = limits.observe(name, {"stock": stock}, on_stock, serial)["stock"]
        if len(limit.variables) > 0 and next(turns):
            require(not (refused := configure(binary, nodes.master(), limit.variables)), f"config set refuses {refused}")
        else:
            on_cluster(assignments or ["DO 0"])
        found = limits.observe(name, {place: address(node) for place, node in places.items()}, on_cluster, serial)
        wrong = {place: seen for place, seen in found.items() if seen != expected}
        require(not wrong, f"with {name}, a stock server gives {expected}, but {wrong}")
        on_stock([f"SET GLOBAL {variable} = {1000 if variable == 'max_user_connections' else 'DEFAULT'}" for variable in limit.variables])
        for variable in limit.variables:
            output(binary, "config", "unset", nodes.master().data, f"database.options.{variable}")


def compare_options(binary: str, nodes: Cluster, stock_with: Callable[[dict[str, str]], Values]) -> tuple[dict[str, str], str]:
    """Returns the options that were accepted, and a summary."""
    with Client(database_socket(nodes.master())) as database:
        wanted = other_values(database, 0)
        is_fixed = {row[0] or "": row[7] == "YES" for row in database.rows(LISTING)}
    usage = output(shutil.which("mariadbd") or "/usr/sbin/mariadbd", "--no-defaults", "--verbose", "--help")
    known = set(re.findall(r"(?m)^  (?:-., )?--([\w-]+)", usage))
    options = {option: value for name, value in wanted.items() if (option := OPTIONS.get(name, name)).replace("_", "-") in known}
    refused = configure(binary, nodes.master(), options)
    accepted = {name: value for name, value in options.items() if name not in refused}
    names = [name for name in wanted if OPTIONS.get(name, name) in accepted]
    expected = {name: value for name, value in stock_with(accepted).items() if name in names}
    pending = {row[0].rpartition(".")[2] for row in nodes.master().run(".config get") if row[5] == "pending"}
    at_once = {name: value for name, value in expected.items() if OPTIONS.get(name, name) not in pending}
    require_equal("after config set", nodes.nodes + nodes.gateways, at_once)
    output(binary, "restart", nodes.master().data, "--rolling", "--yes")
    require_equal("after the restart", nodes.nodes + nodes.gateways, expected)
    waited = sorted(name for name in expected.keys() - at_once.keys() if not is_fixed[name])
    return accepted, (f"config set has refused {len(refused)} options, applied {len(at_once)} at once and {len(expected) - len(at_once)} "
                      f"with a restart, of which MariaDB can change {', '.join(waited)}")


def literal(value: str) -> str:
    return value if re.fullmatch(r"-?[\d.]+", value) else f"'{value}'"


def run(binary: str, _: int) -> str:
    sizes = {"innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M", "max_user_connections": "1000"}
    # A server gives its table cache the open files that its connections leave, so it must not have many more of those than a stock one.
    settings = {"authentication": "accounts", "cluster": {"secret": "the secret of these nodes"}, "loops": 2, "pool": {"connectionsMax": 256},
                "defaults": {"database": {"options": sizes}}}
    with cluster(settings) as nodes:
        create_operator(nodes.add(binary))
        nodes.add(binary)
        nodes.add(binary)
        nodes.add_gateway(binary)
        nodes.wait_until_well()
        wait("the gateway serves", lambda: session_values(address(nodes.gateways[0])))
        (nodes.home / "repository").mkdir()
        repository = ["--repository", str(nodes.home / "repository"), "--key-file", str(nodes.home / "key")]
        output(binary, "backup", "enable", nodes.master().data, *repository)
        with plain_server(nodes.home, 1000, sizes) as stock:
            compare_limits(binary, nodes, stock)

        def stock_with(options: dict[str, str]) -> Values:
            with plain_server(nodes.home, 1001, sizes | options) as started:
                return session_values(started, "root")

        accepted, summary = compare_options(binary, nodes, stock_with)
        with plain_server(nodes.home, 1002, sizes | accepted) as stock, Client(stock) as server:
            values = [(name, literal(value)) for name, value in other_values(server, 1).items() if not PER_NODE.fullmatch(name)]
            # A gateway's session adopts sql_mode, which decides whether a value out of range is an error.
            values.sort(key=lambda pair: pair[0] == "sql_mode")
            with Client(address(nodes.gateways[0]), user="operator", password=PASSWORD) as client:
                errors = assign(client, values)
            assign(server, [(name, value) for name, value in values if not errors[name]])
            expected = {name: value for name, value in session_values(stock, "root").items()
                        if errors.get(name) == 0 or OPTIONS.get(name, name) in accepted}
        require(len(accepted) > 300 and len(expected) > 300, f"only {len(accepted)} options and {len(expected)} variables were compared")
        require_equal("after SET GLOBAL", nodes.nodes + nodes.gateways, expected)
        fail_over(nodes)
        require_equal("after a failover", nodes.nodes + nodes.gateways, expected)
        require_equal("on a new node", [nodes.add(binary, by_snapshot=True)], expected)
        # init sizes the server for its machine, and the server derives some sizes from those.
        expected = {name: value for name, value in expected.items() if not re.fullmatch(r"innodb_(buffer_pool|log_file|log_buffer)_size.*", name)}
        require_equal("after init --restore", [restore(binary, nodes, repository)], expected)
    return f"{len(limits.LIMITS)} limits act as on a server; {summary}; {len(expected)} variables agree"
