"""Sessions that keep a pool at its limit."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Sequence

from ScriptHarness.checks import CheckError

from .client import Client

PAUSE_SECONDS = 0.002


class Crowd:
    """Each way to connect gets a thread, whose sessions run a query in turn. A session that fails is replaced."""

    def __init__(self, connectors: Sequence[Callable[[], Client]], size: int) -> None:
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(connect, size), daemon=True) for connect in connectors]

    def __enter__(self) -> Crowd:
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()

    def run(self, connect: Callable[[], Client], size: int) -> None:
        sessions: list[Client] = []
        while not self.is_over.wait(PAUSE_SECONDS):
            with contextlib.suppress(CheckError, OSError):
                session = connect() if len(sessions) <= size else sessions.pop(0)
                if session.run("SELECT 1").error:
                    session.close()
                else:
                    sessions.append(session)
        for session in sessions:
            session.close()
