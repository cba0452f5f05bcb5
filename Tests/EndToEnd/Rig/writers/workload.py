"""Paces the requests of an application until SIGTERM. No request is retried.

The output has the line "ready", and then "ok LABEL" or "error LABEL EXCEPTION" for each write.
"""

import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

# Each worker has an account of its own, because a replay fails if another transaction has changed the rows that it read.
ACCOUNTS = (1, 2, 3)
REQUESTS_MAX = 30_000
PAUSE_SECONDS = 0.1
# A request receives an account and a label. It stores an entry with that label, and reads it back.
Request = Callable[[int, str], None]


def think() -> None:
    """Keeps a transaction open, so that most faults interrupt one."""
    time.sleep(PAUSE_SECONDS)


def report(line: str) -> None:
    """One system call writes the line, so the lines of different threads do not mix."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def serve(requests: Sequence[Request]) -> None:
    """Each worker makes the requests in turn. A label starts with the name of its request."""
    is_ending = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: is_ending.set())

    def work(account: int) -> None:
        for number in range(REQUESTS_MAX):
            if is_ending.wait(PAUSE_SECONDS):
                return
            request = requests[number % len(requests)]
            label = f"{request.__name__}-{account}-{number}"
            try:
                request(account, label)
                report(f"ok {label}")
            except Exception as error:
                report(f"error {label} {error!r}")

    report("ready")
    with ThreadPoolExecutor(len(ACCOUNTS)) as workers:
        list(workers.map(work, ACCOUNTS))
