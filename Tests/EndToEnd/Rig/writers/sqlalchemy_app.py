"""Writes through SQLAlchemy's ORM and PyMySQL. The default pool sends no pings, and sends ROLLBACK when a connection returns to it."""
# mypy: disable-error-code="import-not-found"

import os

from ScriptHarness.checks import require
from ScriptHarness.rig import GATEWAY
from sqlalchemy import ForeignKey, String, create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from .workload import ACCOUNTS, serve, think

engine = create_engine(f"mysql+pymysql://app:{os.environ['APP_PASSWORD']}@{GATEWAY[0]}:{GATEWAY[1]}/sqlalchemy")


class Base(DeclarativeBase):  # type: ignore[misc]
    pass


class Account(Base):
    __tablename__ = "accounts"
    id: Mapped[int] = mapped_column(primary_key=True)
    total: Mapped[int] = mapped_column(default=0)


class Entry(Base):
    __tablename__ = "entries"
    id: Mapped[int] = mapped_column(primary_key=True)
    account_id: Mapped[int] = mapped_column(ForeignKey(Account.id))
    label: Mapped[str] = mapped_column(String(40))


def counted(account_id: int, label: str) -> None:
    with Session(engine) as session:
        account = session.get_one(Account, account_id, with_for_update=True)
        entry = Entry(account_id=account_id, label=label)
        session.add(entry)
        session.flush()
        think()
        account.total += 1
        session.commit()
        # The commit has expired the entry, so the session reads it in a new transaction, which ends with ROLLBACK.
        require(entry.label == label, f"another entry has the ID {entry.id}")


def main() -> None:
    Base.metadata.create_all(engine)
    with Session(engine) as session, session.begin():
        session.add_all(Account(id=account_id) for account_id in ACCOUNTS)
    serve([counted])


if __name__ == "__main__":
    main()
