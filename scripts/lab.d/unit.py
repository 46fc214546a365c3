# SPDX-License-Identifier: BSD-2-Clause
"""Runs COMMAND... as systemd runs xbd-volumes: with a descriptor store, and again whenever it ends.

SIGHUP restarts it, and SIGTERM stops it. Prints "ready PID" whenever it is ready."""
import array
import contextlib
import fcntl
import os
import select
import signal
import socket
import sys
import time

FIRST_FD = 3
store: dict[str, int] = {}
wishes: list[int] = []
notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
notify.bind(f"\0xbd-unit-{os.getpid()}")
# Signals wake it through a pipe: polling would add to the CPU time that benchmarks count.
signaled, wake = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)


def start() -> int:
    ready, closed_by_exec = os.pipe()
    pid = os.fork()
    if pid:
        os.close(closed_by_exec)
        os.read(ready, 1)
        os.close(ready)
        return pid
    os.setpgid(0, 0)
    fcntl.fcntl(closed_by_exec, fcntl.F_DUPFD_CLOEXEC, 100)
    copies = [fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, 100) for fd in store.values()]
    for i, fd in enumerate(copies):
        os.dup2(fd, FIRST_FD + i)
    os.environ.update(NOTIFY_SOCKET=f"@xbd-unit-{os.getppid()}", LISTEN_PID=str(os.getpid()),
                      LISTEN_FDS=str(len(store)), LISTEN_FDNAMES=":".join(store))
    os.execvp("setpriv", ["setpriv", "--pdeathsig", "KILL", *sys.argv[1:]])


def read_notice(pid: int) -> bool:
    if not select.select([notify], [], [], 0)[0]:
        return False
    text, control, _, _ = notify.recvmsg(4096, socket.CMSG_SPACE(4), socket.MSG_CMSG_CLOEXEC)
    fields = dict(line.split("=", 1) for line in text.decode().splitlines())
    if "FDSTOREREMOVE" in fields and fields["FDNAME"] in store:
        os.close(store.pop(fields["FDNAME"]))
    if "FDSTORE" in fields:
        store[fields["FDNAME"]] = array.array("i", control[0][2])[0]
    if "READY" in fields:
        print("ready", pid, flush=True)
    return True


def is_group_running(pid: int) -> bool:
    """Orphans may stay zombies in a container."""
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{entry}/stat", encoding="ascii", errors="replace") as f:
                state, _, group = f.read().rsplit(")", 1)[1].split()[:3]
        except (OSError, IndexError):
            continue
        if int(group) == pid and state != "Z":
            return True
    return False


def run_once() -> int:
    pid, status = start(), None
    while not wishes and status is None:
        if signaled in select.select([notify, signaled], [], [])[0]:
            os.read(signaled, 64)
        read_notice(pid)
        ended, code = os.waitpid(pid, os.WNOHANG)
        status = code if ended else None
    with contextlib.suppress(ProcessLookupError):
        # As RestartKillSignal= of xbd-export@.
        os.killpg(pid, signal.SIGINT if "export" in sys.argv and signal.SIGTERM not in wishes else signal.SIGTERM)
    status = os.waitpid(pid, 0)[1] if status is None else status
    while is_group_running(pid):
        time.sleep(0.01)
    while read_notice(pid):
        pass
    return status


signal.set_wakeup_fd(wake)
signal.signal(signal.SIGCHLD, lambda *_: None)
for wish in (signal.SIGHUP, signal.SIGTERM):
    signal.signal(wish, lambda number, _: wishes.append(number))
while True:
    result = run_once()
    if signal.SIGTERM in wishes:
        sys.exit(os.waitstatus_to_exitcode(result))
    if not wishes:
        time.sleep(0.1)
    wishes.clear()
