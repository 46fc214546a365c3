# SPDX-License-Identifier: BSD-2-Clause
"""A QEMU with its monitor, and live migration between two."""
import json
import socket
import subprocess
import sys
import time


def wait_until(holds, what, seconds=60):
    end = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > end:
            sys.exit(f"FAIL: {what}")
        time.sleep(0.02)


def vhost_options(path, megabytes, reconnects=True):
    # "reconnect" became "reconnect-ms" in QEMU 9.2
    version = subprocess.check_output(["qemu-system-x86_64", "--version"], text=True).split()[3]
    reconnect = "reconnect-ms=200" if tuple(map(int, version.split(".")[:2])) >= (9, 2) else "reconnect=1"
    # QEMU 7.2 without KVM misses the guest's own writes during a migration if its memory is a multiple of 256 KiB.
    size = f"{megabytes * 1024 + 8}K"
    return ["-m", size, "-M", "memory-backend=ram",
            "-object", f"memory-backend-memfd,id=ram,size={size},share=on",
            "-chardev", f"socket,id=disk,path={path}" + (f",{reconnect}" if reconnects else ""),
            "-device", "vhost-user-blk-pci,chardev=disk,num-queues=2"]


class Qemu:
    """A subclass has count(), which grows as the guest writes."""

    def __init__(self, *options):
        ours, theirs = socket.socketpair()
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", "-nodefaults", "-display", "none",
             "-chardev", f"socket,id=qmp,fd={theirs.fileno()}", "-mon", "qmp,mode=control", *options],
            pass_fds=[theirs.fileno()])
        theirs.close()
        ours.settimeout(60)
        self.monitor = ours.makefile("rw")
        self.call("qmp_capabilities")

    def call(self, command, arguments=None):
        print(json.dumps({"execute": command, "arguments": arguments or {}}), file=self.monitor, flush=True)
        while True:
            answer = json.loads(self.monitor.readline())
            if "error" in answer or answer.get("event") == "BLOCK_IO_ERROR":
                sys.exit(f"FAIL: {command}: {answer}")
            if "return" in answer:
                return answer["return"]

    def await_writes(self, writes=130, seconds=60):
        before = self.count()
        wait_until(lambda: self.count() > before + writes, "the guest does not write", seconds)

    def await_migration(self, status):
        wait_until(lambda: self.call("query-migrate").get("status") == status, f"the migration is not {status}")

    def end(self):
        self.process.kill()
        self.process.wait()

    def switch_over(self, target, uri, meanwhile=lambda: None):
        """Up to the moment when this one has stopped, and the target may begin."""
        target.call("migrate-incoming", {"uri": uri})
        self.await_writes()
        self.call("migrate-set-capabilities",
                  {"capabilities": [{"capability": "pause-before-switchover", "state": True}]})
        self.call("migrate", {"uri": uri})
        meanwhile()
        self.await_migration("pre-switchover")
        return target

    def cancel_migration(self, target):
        self.call("migrate_cancel")
        self.await_migration("cancelled")
        target.end()
        self.await_writes()

    def finish_migration(self, target):
        self.call("migrate-continue", {"state": "pre-switchover"})
        self.await_migration("completed")
        target.await_writes()
        self.end()
        return target
