# SPDX-License-Identifier: BSD-2-Clause
"""A machine migrates to and fro while it writes (migration_guest.s): ROUNDS DIRECTORY SOCKET OTHER-SOCKET"""
import json
import socket
import struct
import subprocess
import sys
import time

from nbd_client import READ, Client

rounds, directory, sockets = int(sys.argv[1]), sys.argv[2], sys.argv[3:]


def wait_until(holds, what):
    end = time.monotonic() + 60
    while not holds():
        if time.monotonic() > end:
            sys.exit(f"FAIL: {what}")
        time.sleep(0.02)


class Machine:
    made = 0

    def __init__(self, volume, *options):
        Machine.made += 1
        self.incoming = f"unix:{directory}/migration{Machine.made}"
        ours, theirs = socket.socketpair()
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", "-nodefaults", "-display", "none", "-m", "16",
             "-chardev", f"socket,id=qmp,fd={theirs.fileno()}", "-mon", "qmp,mode=control",
             "-drive", f"file=nbd+unix:///vol0?socket={volume},format=raw,if=virtio,werror=report", *options],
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

    def count(self):
        words = self.call("human-monitor-command", {"command-line": "xp /2wu 0x7000"}).split()
        if int(words[2]):
            sys.exit(f"FAIL: the guest has met an error or a lost write after {words[1]} writes")
        return int(words[1])

    def await_writes(self):
        before = self.count()
        wait_until(lambda: self.count() > before + 130, "the guest does not write")

    def await_migration(self, status):
        wait_until(lambda: self.call("query-migrate").get("status") == status, f"the migration is not {status}")

    def end(self):
        self.process.kill()
        self.process.wait()


def switch_over(source, volume):
    """Up to the moment when the source has stopped, and the target may begin."""
    target = Machine(volume, "-incoming", "defer")
    target.call("migrate-incoming", {"uri": target.incoming})
    source.await_writes()
    source.call("migrate-set-capabilities",
                {"capabilities": [{"capability": "pause-before-switchover", "state": True}]})
    source.call("migrate", {"uri": target.incoming})
    source.await_migration("pre-switchover")
    return target


machine = Machine(sockets[0])
machine.await_writes()
for _ in range(rounds):
    cancelled = switch_over(machine, sockets[1])
    if Client(sockets[1]).request(READ, 0, 512)[0]:  # the volume is at the target already
        sys.exit("FAIL: the target cannot read")
    machine.call("migrate_cancel")
    machine.await_migration("cancelled")
    cancelled.end()
    machine.await_writes()
    successor = switch_over(machine, sockets[1])
    machine.call("migrate-continue", {"state": "pre-switchover"})
    machine.await_migration("completed")
    successor.await_writes()
    machine.end()
    machine, sockets = successor, sockets[::-1]
machine.call("stop")
count = machine.count()
machine.end()
data = Client(sockets[0]).request(READ, 64 * 512, 64 * 512)[1]
numbers = sorted(struct.unpack_from("<I", data, i * 512)[0] for i in range(64))
if numbers[-1] not in (count, count + 1) or numbers != list(range(numbers[0], numbers[0] + 64)):
    sys.exit(f"FAIL: the guest wrote {count} numbers, the volume has {numbers}")
print(f"{rounds} migrations and as many that were cancelled: {count} writes, each read back")
