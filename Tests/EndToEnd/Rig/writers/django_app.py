"""Writes through Django's ORM and mysqlclient, on persistent connections without health checks."""
# mypy: disable-error-code="import-not-found"

import contextlib
import os
from collections.abc import Iterator

import django
from django.conf import settings
from django.core import signals
from django.db import connection, models, transaction
from ScriptHarness.checks import require
from ScriptHarness.rig import GATEWAY

from .workload import ACCOUNTS, serve, think

settings.configure(DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", DATABASES={"default": {
    "ENGINE": "django.db.backends.mysql", "HOST": GATEWAY[0], "PORT": GATEWAY[1], "NAME": "django", "USER": "app",
    "PASSWORD": os.environ["APP_PASSWORD"], "CONN_MAX_AGE": 600}})
django.setup()


class Account(models.Model):  # type: ignore[misc]
    total = models.IntegerField(default=0)

    class Meta:
        app_label, db_table = "ledger", "accounts"


class Entry(models.Model):  # type: ignore[misc]
    account = models.ForeignKey(Account, models.CASCADE)
    label = models.CharField(max_length=40)
    created = models.DateTimeField(auto_now_add=True)

    class Meta:
        app_label, db_table = "ledger", "entries"


@contextlib.contextmanager
def request() -> Iterator[None]:
    """Sends the signals of Django's request handler, at which Django closes connections that are too old or broken."""
    signals.request_started.send(sender=None)
    try:
        yield
    finally:
        signals.request_finished.send(sender=None)


def read_back(entry: Entry) -> None:
    require(Entry.objects.get(pk=entry.pk).label == entry.label, f"another entry has the ID {entry.pk}")


def autocommit(account_id: int, label: str) -> None:
    with request():
        read_back(Entry.objects.create(account_id=account_id, label=label))


def counted(account_id: int, label: str) -> None:
    with request():
        with transaction.atomic():
            account = Account.objects.select_for_update().get(pk=account_id)
            # The inner block is a savepoint.
            with transaction.atomic():
                entry = Entry.objects.create(account=account, label=label)
            think()
            account.total += 1
            account.save()
        read_back(entry)


def main() -> None:
    with connection.schema_editor() as editor:
        editor.create_model(Account)
        editor.create_model(Entry)
    Account.objects.bulk_create(Account(pk=account_id) for account_id in ACCOUNTS)
    connection.close()
    serve([autocommit, counted])


if __name__ == "__main__":
    main()
