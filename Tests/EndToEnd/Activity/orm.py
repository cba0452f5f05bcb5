"""Django and SQLAlchemy send the statements. Calls that differ only in their data share a line of top, and any others do not."""

import json
import os
import pty
import select
import subprocess
import termios
from collections.abc import Callable, Iterator
from typing import Any

import django  # type: ignore
import pymysql  # type: ignore
import sqlalchemy as sa  # type: ignore
from django.conf import settings  # type: ignore
from django.db import IntegrityError, connection, models, transaction  # type: ignore
from Generated.testbed import SETTINGS
from ScriptHarness.checks import require, wait
from ScriptHarness.cluster import Node, cluster
from ScriptHarness.processes import output
from sqlalchemy import orm

# A call gets the size of its data. With these columns, a SELECT has 2 KiB before its FROM.
Call = Callable[[int], object]
COLUMNS = [f"billing_address_part_{number:02}" for number in range(40)]
SIZES = (1, 2, 3, 40, 2500)


def value(index: int) -> int | None:
    return [None, -index, index][index % 3]


def django_calls(port: int) -> Iterator[Call]:
    pymysql.version_info = (2, 2, 1, "final", 0)
    pymysql.install_as_MySQLdb()
    settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.mysql", "NAME": "shop", "HOST": "127.0.0.1", "PORT": port}})
    django.setup()
    fields = {name: models.IntegerField(null=True) for name in COLUMNS} | {"photo": models.BinaryField(null=True)}
    customer: Any = type("Customer", (models.Model,), fields | {"__module__": __name__, "Meta": type("Meta", (), {"app_label": "shop"})})
    with connection.schema_editor() as editor:
        editor.create_model(customer)
    rows, first, last = customer.objects, COLUMNS[0], COLUMNS[-1]

    def nest(size: int) -> None:
        with transaction.atomic(), transaction.atomic():
            rows.filter(id=size).update(**{first: models.F(first) + (-1) ** size})

    def insert_twice(_: int) -> None:
        try:
            rows.create(id=1)
        except IntegrityError:
            return
        require(False, "a key was inserted twice")

    yield lambda size: rows.bulk_create([customer(**{first: value(n)}, photo=b"\xff" * n or None) for n in range(size)])
    yield lambda size: rows.bulk_update([customer(id=n + 1, **{first: value(n + size)}) for n in range(size)], [first])
    yield lambda size: list(rows.filter(id=size))
    yield lambda size: list(rows.filter(**{last: -size}))
    yield lambda size: list(rows.filter(id__in=range(size), **{first + "__range": (-size, size)}))
    yield lambda size: list(rows.filter(id__in=range(size)).order_by(first))
    yield lambda size: list(rows.filter(id__in=range(size)).order_by(last))
    yield lambda size: list(rows.filter(id=size).defer(COLUMNS[20]))
    yield lambda size: list(rows.filter(id=size).defer(COLUMNS[21]))
    yield lambda size: list(rows.values(first, last).order_by(first)[size:size + 2])
    yield lambda size: list(rows.values(first, last).order_by(last)[size:size + 2])
    yield nest
    yield insert_twice


def sqlalchemy_calls(port: int) -> Iterator[Call]:
    engine = sa.create_engine(f"mariadb+pymysql://any@127.0.0.1:{port}/crm")
    columns = {name: sa.Column(sa.Integer) for name in COLUMNS} | {"id": sa.Column(sa.Integer, primary_key=True), "flag": sa.Column(sa.Boolean)}
    lead: Any = type("Lead", (orm.declarative_base(),), columns | {"__tablename__": "lead"})
    lead.metadata.create_all(engine)
    session, first = orm.Session(engine), getattr(lead, COLUMNS[0])

    def nest(size: int) -> None:
        with session.begin_nested():
            session.execute(sa.update(lead).where(lead.id == size).values(flag=sa.true() if size % 2 else sa.false()))

    yield lambda size: session.execute(sa.insert(lead.__table__), [{COLUMNS[0]: value(n), "flag": n % 2 == 0} for n in range(size)])
    yield lambda size: session.query(lead).filter(sa.tuple_(lead.id, first).in_([(n, -n) for n in range(size)])).all()
    yield lambda size: session.query(lead).filter(sa.or_(*[lead.id == n for n in range(size + 1)])).all()
    yield lambda size: session.query(lead).filter(lead.id == size).count()
    yield lambda size: session.query(lead).filter(first == size).count()
    yield nest
    session.close()


def digests(node: Node) -> set[str]:
    return {row[-1] for row in node.run(".digests")}


def check_lines(node: Node, calls: Iterator[Call]) -> int:
    """Returns the number of calls."""
    number = 0
    for number, call in enumerate(calls, 1):
        before = digests(node)
        call(SIZES[0])
        first = digests(node)
        require(first - before, f"call {number} shares the line of another")
        for size in SIZES[1:]:
            call(size)
        # Django sends a transaction around a larger bulk operation.
        further = [text for text in digests(node) - first if not text.startswith(("SET AUTOCOMMIT", "COMMIT"))]
        require(not further, f"call {number} has the lines {first - before} and {further}")
    return number


def check_history(node: Node) -> None:
    def statements() -> list[dict[str, Any]]:
        rows: list[dict[str, Any]] = json.loads(output(node.binary, "top", node.data, "--since", "10m", "--json"))["statements"]
        return rows

    for database in ("shop", "crm"):
        node.run_by_driver(f"USE {database}; DO SLEEP(0.3)")
    wait("the history has the last call", lambda: len([row for row in statements() if row["statement"] == "DO SLEEP (?)"]) == 2, interval=0.5)
    require({row["database"] for row in statements() if row["statement"] == "DO SLEEP (?)"} == {"shop", "crm"}, "a line lacks its database")
    errors = [row["errors_by_code"] for row in statements() if row["errors"]]
    require({"1062": len(SIZES)} in errors, f"the errors are {errors}")
    lines = output(node.binary, "top", node.data, "--since", "10m", env=os.environ | {"COLUMNS": "80"}).splitlines()
    require(max(map(len, lines)) <= 80 and "FROM shop_customer WHERE" in " ".join(map(str.strip, lines)), "\n".join(lines))


def check_terminal(node: Node) -> None:
    """At 80 columns, the screen shows what a running statement reads, and q ends the view."""
    primary, secondary = pty.openpty()
    termios.tcsetwinsize(secondary, (24, 80))
    modes, screen = termios.tcgetattr(secondary), bytearray()

    def is_readable() -> bool:
        if select.select([primary], [], [], 0.1)[0]:
            screen.extend(os.read(primary, 65536))
        return b"FROM shop_customer WHERE id = ? FOR UPDATE" in b" ".join(screen.replace(b"\x1b[K", b"").split())

    with pymysql.connect(host="127.0.0.1", port=node.mysql_port, database="shop") as client, \
            subprocess.Popen([node.binary, "top", node.data], stdin=secondary, stdout=secondary) as top:
        try:
            client.cursor().execute(f"SELECT {', '.join(COLUMNS)} FROM shop_customer WHERE id = 1 FOR UPDATE")
            wait("the screen has the statement", is_readable)
            os.write(primary, b"q")
            require(top.wait(30) == 0 and termios.tcgetattr(secondary) == modes, "q has not ended top and restored the terminal")
        finally:
            top.kill()


def run(binary: str) -> str:
    with cluster(SETTINGS) as nodes:
        node = nodes.add(binary)
        node.run_by_driver("CREATE DATABASE shop; CREATE DATABASE crm")
        count = check_lines(node, django_calls(node.mysql_port)) + check_lines(node, sqlalchemy_calls(node.mysql_port))
        check_history(node)
        check_terminal(node)
    return f"each of {count} calls has its own lines, whatever its data"
