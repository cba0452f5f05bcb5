"""Starts and stops processes. Signals go only to processes that were started here, by pid."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .checks import CheckError, wait

Child = subprocess.Popen[bytes]


def spawn(log: Path, command: Sequence[object], **options: Any) -> Child:
    """Starts the command in a new session and appends its output to the log. The options override those passed to Popen."""
    with log.open("ab") as output:
        defaults: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output, "start_new_session": True}
        return subprocess.Popen([str(word) for word in command], **(defaults | options))


def start_ticks(pid: int) -> str | None:
    """The start time of a live process, which distinguishes it from a later process with the same pid."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        state, threads, ticks = fields[0], fields[17], fields[19]
        # The main thread becomes a zombie before the other threads have released the process's sockets and locks.
        return None if state in "ZX" and int(threads) <= 1 else ticks
    return None


class Daemon:
    """A process that outlives the command that started it. NAME.started holds its launch time in microseconds, its pid and its start ticks."""

    def __init__(self, home: Path, name: str) -> None:
        self.record, self.pid_file = home / f"{name}.started", home / f"{name}.pid"

    def register(self, child: Child, launch_ns: int) -> None:
        self.record.write_text(f"{launch_ns // 1000} {child.pid} {start_ticks(child.pid) or 'exited'}\n")
        self.pid_file.write_text(f"{child.pid}\n")

    def live_pid(self) -> int | None:
        if not self.record.exists():
            return None
        _, pid, ticks = self.record.read_text().split()
        return int(pid) if start_ticks(int(pid)) == ticks else None

    def poll(self) -> int | None:
        """None while the process runs, as in Popen. The exit code is not available."""
        return None if self.live_pid() else 0

    def send_signal(self, how: int) -> None:
        if pid := self.live_pid():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, how)


def stop(processes: Sequence[Child | Daemon], how: signal.Signals = signal.SIGTERM, seconds: float = 120) -> bool:
    """Signals the processes and waits for them to exit. Returns False if one had to be killed after the timeout."""
    for process in processes:
        process.send_signal(how)
        # A suspended process handles the signal only once it continues.
        process.send_signal(signal.SIGCONT)
    try:
        return wait("the processes exit", lambda: all(process.poll() is not None for process in processes), seconds, 0.02)
    except CheckError:
        if how == signal.SIGKILL:
            raise
    stop(processes, signal.SIGKILL)
    return False


def kill_group(child: Child) -> None:
    """Kills a child together with the processes that it started."""
    if child.poll() is None:
        os.killpg(child.pid, signal.SIGKILL)
    child.wait(120)
