"""The limits of the server and of accounts must end the same statements, sessions and logins as on a stock server."""

from __future__ import annotations

import contextlib
import select
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from ScriptHarness.checks import CheckError, wait

from .client import Address, Client, LoginError

PASSWORD = "a password"
Login = Callable[..., Client]


class Limit(NamedTuple):
    variables: dict[str, str]
    # The clause of CREATE USER.
    account: str
    # Returns what a client sees.
    probe: Callable[[Login], object]


def attempt(login: Login, **options: bool) -> Client | int:
    try:
        return login(**options)
    except LoginError as error:
        return error.number


def slow_statement(login: Login) -> object:
    with login() as client:
        seen = [client.value("SELECT @@max_statement_time"), client.run("SELECT SLEEP(3)").error]
        # The next session gets a connection that this one has changed.
        client.rows("SET max_statement_time = 60, @kept = 1")
    with login() as client:
        return [*seen, client.value("SELECT @@max_statement_time"), client.run("UPDATE limited.t SET v = SLEEP(3)").error]


def ends_within(client: Client, seconds: float) -> bool:
    return bool(select.select([client.socket], [], [], seconds)[0])


def idle_sessions(login: Login) -> object:
    with login() as idle, login() as busy, login() as own, login(interactive=True) as interactive:
        own.rows("SET wait_timeout = 60")
        busy.rows("CREATE TEMPORARY TABLE limited.own (v INT)")
        values = [client.value("SELECT @@wait_timeout") for client in (idle, interactive)]
        deadline = time.monotonic() + 8
        while not ends_within(idle, 0.3) and time.monotonic() < deadline:
            busy.ping()
        return [*values, ends_within(idle, 0), busy.run("SELECT * FROM limited.own").error, ends_within(own, 0), ends_within(interactive, 0)]


def idle_transaction(login: Login) -> object:
    with login() as client, login() as other:
        client.rows("BEGIN")
        client.rows("UPDATE limited.t SET v = 1")
        # The update waits until the idle transaction has been rolled back.
        error = other.run("UPDATE limited.t SET v = 0").error
        with contextlib.suppress(CheckError, OSError):
            return error, not client.run("COMMIT").error
        return error, False


def updating_session(login: Login, **options: bool) -> Client | int:
    client = attempt(login, **options)
    if isinstance(client, Client) and (error := client.run("UPDATE limited.t SET v = 0").error):
        client.close()
        return error
    return client


def concurrent_logins(login: Login) -> object:
    def admitted(interactive: bool) -> Client | None:
        client = updating_session(login, interactive=interactive)
        return client if isinstance(client, Client) else None

    seen = []
    # An idle connection of the pool must not take the place of a session. The sessions of the round before may still be ending.
    for _ in range(3):
        clients = [wait("a session within the limit is admitted", partial(admitted, interactive), seconds=3) for interactive in (False, True)]
        third = updating_session(login)
        seen.append(third if isinstance(third, int) else 0)
        for client in (*clients, third):
            if isinstance(client, Client):
                client.close()
    return seen


def first_error(action: Callable[[], int]) -> int:
    """A node's own statements and connections count too, so an hourly limit is reached earlier than on a server."""
    return next((error for _ in range(60) if (error := action())), 0)


def repeated(sql: str) -> Callable[[Login], object]:
    def probe(login: Login) -> object:
        # The pool resets the connection of this session, and a server forgets the account's limits at a reset.
        with login() as client:
            first = client.run(sql).error, client.run("SET @kept = 1").error
        with login() as client:
            return first, first_error(lambda: client.run(sql).error)

    return probe


def repeated_in_new_sessions(login: Login) -> object:
    def once() -> int:
        with login() as client:
            return client.run("UPDATE limited.t SET v = v + 1").error

    return once(), first_error(once)


def repeated_logins(login: Login) -> object:
    def once() -> int:
        client = attempt(login)
        if isinstance(client, int):
            return client
        client.close()
        return 0

    return once(), first_error(once)


LIMITS = {
    "max_statement_time": Limit({"max_statement_time": "0.5"}, "", slow_statement),
    "MAX_STATEMENT_TIME": Limit({}, "WITH MAX_STATEMENT_TIME 0.5", slow_statement),
    "wait_timeout": Limit({"wait_timeout": "2", "interactive_timeout": "50"}, "", idle_sessions),
    "idle_transaction_timeout": Limit({"idle_transaction_timeout": "1"}, "", idle_transaction),
    "max_user_connections": Limit({"max_user_connections": "2"}, "", concurrent_logins),
    "MAX_USER_CONNECTIONS": Limit({}, "WITH MAX_USER_CONNECTIONS 2", concurrent_logins),
    "MAX_QUERIES_PER_HOUR": Limit({}, "WITH MAX_QUERIES_PER_HOUR 40", repeated("SELECT v FROM limited.t")),
    "MAX_UPDATES_PER_HOUR": Limit({}, "WITH MAX_UPDATES_PER_HOUR 20", repeated("UPDATE limited.t SET v = v + 1")),
    "MAX_UPDATES_PER_HOUR in short sessions": Limit({}, "WITH MAX_UPDATES_PER_HOUR 20", repeated_in_new_sessions),
    "MAX_CONNECTIONS_PER_HOUR": Limit({}, "WITH MAX_CONNECTIONS_PER_HOUR 10", repeated_logins),
}


def observe(name: str, addresses: dict[str, Address], administer: Callable[[list[str]], None], serial: Iterator[int]) -> dict[str, object]:
    """Runs the probe at each address, with an account of its own. `administer` returns when all addresses have its statements' effect."""
    limit, users = LIMITS[name], {place: f"limited{next(serial)}" for place in addresses}
    statements = [sql for user in users.values() for sql in (
        f"CREATE USER {user} IDENTIFIED BY '{PASSWORD}' {limit.account}", f"GRANT ALL ON limited.* TO {user}")]
    administer(["CREATE DATABASE IF NOT EXISTS limited", "CREATE OR REPLACE TABLE limited.t (v INT) SELECT 0 AS v", *statements])

    def probe(place: str) -> object:
        return limit.probe(lambda **options: Client(addresses[place], user=users[place], password=PASSWORD, **options))

    with ThreadPoolExecutor(len(addresses) if limit.probe is idle_sessions else 1) as pool:
        return dict(zip(addresses, pool.map(probe, addresses), strict=True))
