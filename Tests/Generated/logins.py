"""The oracle `logins`: a login ends as on a plain server, and gives the same session."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node, cluster

from .client import Address, Client, LoginError
from .testbed import SETTINGS, plain_server

PASSWORD = "a password"
# The names of users and databases, each with Python's codec and a collation of the same character set.
NAMES = [("jörg", "latin1", 8), ("jörg", "utf8", 33), ("jörg", "utf8", 255), ("€uro", "cp1252", 48), ("łukasz", "latin2", 9), ("иван", "koi8_r", 7),
         ("иван", "cp1251", 51), ("表", "shift_jis", 13), ("數據", "big5", 1), ("数据", "gbk", 28), ("jörg", "utf8", 8), ("jörg", "utf8", 63)]
# A node refuses statements in this character set, whose letters are ASCII's punctuation.
SWE7 = {10, 82}
SESSION = "@@character_set_client, @@collation_connection, @@character_set_results, HEX(DATABASE()), HEX(CURRENT_USER())"
# The second statement writes, so a slave forwards it.
PROBES = [f"SELECT {SESSION}", f"INSERT INTO logins.t VALUES (CONCAT_WS(' ', {SESSION})) RETURNING v"]
Case = Callable[[Address], list[object]]


def accounts() -> Iterator[str]:
    yield from ["CREATE DATABASE logins", "CREATE TABLE logins.t (v TEXT)"]
    for name in sorted({"visitor", *(name for name, _, _ in NAMES)}):
        yield from [f"CREATE DATABASE `{name}`", f"CREATE USER '{name}' IDENTIFIED BY '{PASSWORD}'"]
        yield from [f"GRANT ALL ON `{database}`.* TO '{name}'" for database in ("logins", name)]


def outcome(client: Client, *statements: str) -> list[object]:
    return [(reply := client.run(sql)).error or reply.rows for sql in statements]


def log_in(name: bytes, collation: int, address: Address) -> list[object]:
    with Client(address, name, user=name, password=PASSWORD, collation=collation) as client:
        return [] if collation in SWE7 else outcome(client, *PROBES, *PROBES)


def change_user(name: bytes, collation: int, address: Address) -> list[object]:
    with Client(address, user="visitor", password=PASSWORD) as client:
        client.change_user(name, PASSWORD, name, collation)
        return outcome(client, *PROBES)


def renew_password(administrator: Client, database: str, address: Address) -> list[object]:
    administrator.rows(f"CREATE OR REPLACE USER expired IDENTIFIED BY '{PASSWORD}' PASSWORD EXPIRE")
    administrator.rows("GRANT ALL ON logins.* TO expired")
    with Client(address, database, user="expired", password=PASSWORD) as client:
        return outcome(client, "SELECT 1", "SET NAMES utf8mb4", "SET PASSWORD = PASSWORD('another')", "SELECT 1 FROM t LIMIT 0", *PROBES)


def cases() -> Iterator[tuple[str, Case]]:
    for collation in range(256):
        yield f"a login with collation {collation}", partial(log_in, b"visitor", collation)
    # Unlike a handshake, this command has two bytes for the ID.
    for collation in (8, 35, 255, 278, 576, 1032, 1070, 65535):
        yield f"a change of user with collation {collation}", partial(change_user, b"visitor", collation)
    for name, codec, collation in NAMES:
        yield f"a login of {name} in {codec} with collation {collation}", partial(log_in, name.encode(codec), collation)
        yield f"a change to {name} in {codec} with collation {collation}", partial(change_user, name.encode(codec), collation)


def attempt(case: Case, address: Address) -> list[object]:
    try:
        return case(address)
    except LoginError as error:
        return [f"the login fails with {error.number}"]


def check(home: Path, master: Node, endpoints: dict[str, Address], slave: Address | None = None) -> str:
    """A slave refuses SET PASSWORD, so only the endpoints get the account whose password has expired."""
    with (plain_server(home) as reference, Client(reference) as at_reference,
          Client((master.host, master.mysql_port), user="operator", password=PASSWORD) as at_master):
        for sql in accounts():
            at_reference.rows(sql)
            at_master.rows(sql)
        if slave:
            wait("the slave has the last grant", lambda: attempt(partial(log_in, "表".encode(), 45), slave)[1:])
        results = [(f"{title} at {place}", expected, attempt(case, address)) for title, case in cases() for expected in [attempt(case, reference)]
                   for place, address in (endpoints | ({"a slave": slave} if slave else {})).items()]
        results += [(f"an expired password with the database '{database}' at {place}",
                     attempt(partial(renew_password, at_reference, database), reference),
                     attempt(partial(renew_password, at_master, database), address))
                    for database in ("", "logins") for place, address in endpoints.items()]
    wrong = [f"  {title} gives {found} instead of {expected}" for title, expected, found in results if found != expected]
    require(not wrong, f"{len(wrong)} of {len(results)} logins differ:\n" + "\n".join(wrong[:30]))
    refused = sum("the login fails" in str(expected) for _, expected, _ in results)
    return f"{len(results)} logins end as on a plain server, which refuses {refused} of them"


def create_operator(master: Node) -> None:
    master.run(f"CREATE USER operator IDENTIFIED BY '{PASSWORD}'", "GRANT ALL ON *.* TO operator WITH GRANT OPTION")


def run(binary: str, _: int) -> str:
    with cluster(SETTINGS | {"authentication": "accounts", "cluster": {"secret": "the secret of these nodes"}}) as nodes:
        master, slave, gateway = nodes.add(binary), nodes.add(binary), nodes.add_gateway(binary)
        create_operator(master)
        addresses = [(node.host, node.mysql_port) for node in (master, gateway, slave)]
        wait("the gateway serves", lambda: Client(addresses[1], user="operator", password=PASSWORD)).close()
        return check(nodes.home, master, {"the master": addresses[0], "a gateway": addresses[1]}, addresses[2])
