"""Starts and stops processes. Signals go only to processes that were started here, by pid."""

import contextlib
import ctypes
import os
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .checks import CheckError, require, wait

Child = subprocess.Popen[bytes]


def spawn(log: Path, command: Sequence[object], **options: Any) -> Child:
    """Starts the command in a new session and appends its output to the log. The options override those passed to Popen."""
    with log.open("ab") as output:
        defaults: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output, "start_new_session": True}
        return subprocess.Popen([str(word) for word in command], **(defaults | options))


def attempt(*command: object, seconds: float = 600, **options: Any) -> tuple[int, str]:
    """Runs a command to its end, and returns its exit code and all that it has printed."""
    defaults: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "errors": "replace"}
    result = subprocess.run([str(word) for word in command], timeout=seconds, check=False, **(defaults | options))
    return result.returncode, result.stdout


def output(*command: object, **options: Any) -> str:
    """Runs a command that must succeed, and returns all that it has printed."""
    code, text = attempt(*command, **options)
    require(code == 0, f"{' '.join(map(str, command))[-300:]} exited with {code}: {text.strip()[-1500:]}")
    return text


def forbid_chown() -> None:
    """Makes chown fail in this process and its children, as the systemd unit of releases 0.1.0 to 0.3.0 did. It is a preexec_fn."""
    library, allow, fail_with_eperm = ctypes.CDLL("libseccomp.so.2"), 0x7FFF0000, 0x00050001
    library.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(library.seccomp_init(allow))
    for name in (b"chown", b"fchown", b"lchown", b"fchownat"):
        library.seccomp_rule_add(rules, fail_with_eperm, library.seccomp_syscall_resolve_name(name), 0)
    require(library.seccomp_load(rules) == 0, "the system call filter cannot be installed")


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
