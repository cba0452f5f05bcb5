"""Assertions and bounded waits."""

import contextlib
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

T = TypeVar("T")


class CheckError(Exception):
    """A check failed, or a node refused a request."""


def require(condition: object, message: str) -> None:
    if not condition:
        raise CheckError(message)


def wait(what: str, condition: Callable[[], T], seconds: float = 90, interval: float = 0.1) -> T:
    """Polls the condition and returns its first true value. A refused request or a refused connection counts as false."""
    deadline, last = time.monotonic() + seconds, ""
    while True:
        try:
            if result := condition():
                return result
        except (CheckError, OSError) as error:
            last = f" ({error})"
        require(time.monotonic() < deadline, f"not within {seconds} s: {what}{last}")
        time.sleep(interval)


@contextlib.contextmanager
def exit_on_failure(program: str) -> Iterator[None]:
    """Turns a failed check into a message and exit code 1. Also usable as a decorator."""
    try:
        yield
    except CheckError as error:
        raise SystemExit(f"{program}: {error}") from error
