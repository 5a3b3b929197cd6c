"""Gives an image its own process IDs, and stands for it towards systemd. Call it after chroot(2)."""

import os
import signal
import time
import warnings
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from image_system import CLONE_NEWPID, MS_NOSUID_NODEV_NOEXEC, drop_privileges, libc, mount

# Like Docker's, for a process 1 that no longer handles its stop signal. systemd's timeout applies to all others.
STOP_SECONDS = 10
PID_FILES = ["/run/**/*.pid", "/tmp/*.pid", "tmp/pids/*.pid"]

# The only other thread shares no lock with the child.
warnings.filterwarnings("ignore", category=DeprecationWarning)


def start_supervised(stop_signal: int | None) -> None:
    """Returns only in the process that is to run the command.

    With `stop_signal`, that is process 1, and systemd signals only the supervisor. Without it, systemd signals every
    process, and process 1 only reaps them.
    """
    # During an upgrade, the units of 0.3.0 forbid this.
    has_namespace = libc.unshare(CLONE_NEWPID) == 0
    if not has_namespace:
        stop_signal = None
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    supervisor, (reader, writer) = os.getpid(), os.pipe()
    if init := os.fork():
        os.close(writer)
        report = os.read(reader, 16)
        exit_like(supervise(init, stop_signal) if stop_signal else int(report or os.waitpid(init, 0)[1]))
    if has_namespace:
        mount("proc", "/proc", "proc", MS_NOSUID_NODEV_NOEXEC)
        # If each start counted from 2, a stale PID file would name a running process.
        with suppress(OSError):
            Path("/proc/sys/kernel/ns_last_pid").write_text(str(supervisor))
    os.closerange(3, writer)
    os.closerange(writer + 1, os.sysconf("SC_OPEN_MAX"))
    drop_privileges()
    if stop_signal:
        delete_stale_pid_files()
    else:
        fork_from_init(writer)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def delete_stale_pid_files() -> None:
    """After a power loss, Rails would take itself for a server that is still running."""
    for pattern in PID_FILES:
        for path in Path("/" if pattern.startswith("/") else ".").glob(pattern.lstrip("/")):
            with suppress(OSError):
                if path.is_file() and path.read_bytes().strip() == b"1":
                    path.unlink()


def fork_from_init(report: int) -> None:
    """Process 1 outlives the command, because its exit would kill the processes that are still stopping."""
    if os.isatty(0):
        # A shell must be able to name the process group to which it returns the terminal.
        with suppress(OSError):
            os.setpgid(0, 0)
            os.tcsetpgrp(0, os.getpid())
    if command := os.fork():
        with suppress(OSError):
            while True:
                pid, status = os.wait()
                if pid == command:
                    os.write(report, str(status).encode())
        os._exit(0)


def exit_like(status: int) -> NoReturn:
    number = os.WTERMSIG(status)
    # systemd takes only death by this signal for a clean stop.
    if number == signal.SIGTERM:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [number])
        signal.raise_signal(number)
    os._exit(128 + number if number else os.WEXITSTATUS(status))


def supervise(init: int, stop_signal: int) -> int:
    is_stopping = False
    while not is_stopping and not has_exited(init):
        is_stopping = signal.sigwait([signal.SIGCHLD, signal.SIGTERM]) == signal.SIGTERM
    if is_stopping:
        stop(init, stop_signal)
    status = os.waitpid(init, 0)[1]
    # The other children relay the output, and systemd would kill them before its last lines.
    os.closerange(1, 3)
    with suppress(ChildProcessError):
        while True:
            os.wait()
    return 0 if is_stopping else status


def has_exited(child: int) -> bool:
    return os.waitid(os.P_PID, child, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None


def stop(init: int, number: int) -> None:
    """The kernel drops a signal that process 1 does not handle. It ends here as any other process would."""
    if may_handle("1", number):
        os.kill(init, number)
        deadline = time.monotonic() + STOP_SECONDS
        while time.monotonic() < deadline or may_handle("1", number):
            if has_exited(init):
                return
            time.sleep(0.05)
    # A shell would exit with its child, and take that child's own children with it.
    os.kill(init, signal.SIGSTOP)
    signal_children("1", number, read_parents())
    while read_parents().keys() - {"1"}:
        time.sleep(0.05)
    os.kill(init, signal.SIGKILL)


def signal_children(parent: str, number: int, parents: dict[str, str]) -> None:
    """A process that handles the signal stops its own children."""
    for pid in (pid for pid in parents if parents[pid] == parent):
        is_handled = may_handle(pid, number)
        with suppress(OSError):
            signal.pidfd_send_signal(os.open(f"/proc/{pid}", os.O_DIRECTORY), number if is_handled else signal.SIGTERM)
        if not is_handled:
            signal_children(pid, number, parents)


def read_status(pid: str) -> dict[str, str]:
    lines = Path("/proc", pid, "status").read_text(errors="replace").splitlines()
    return {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}


def read_parents() -> dict[str, str]:
    """Returns the parent of each living process of the image."""
    parents = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError):
            status = read_status(pid)
            if not status["State"].startswith("Z"):
                parents[pid] = status["PPid"]
    return parents


def may_handle(pid: str, number: int) -> bool:
    """Neither mask shows what a process such as tini waits for in sigtimedwait(2), even just after it has woken up."""
    wchan = Path("/proc", pid, "wchan")
    try:
        before, status, after = wchan.read_text(), read_status(pid), wchan.read_text()
    except OSError:
        return True
    may_wait = any(place == "0" or "sigtimedwait" in place for place in [before, after])
    return may_wait or bool((int(status["SigCgt"], 16) | int(status["SigBlk"], 16)) >> (number - 1) & 1)
