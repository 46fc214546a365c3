# SPDX-License-Identifier: BSD-2-Clause
"""A machine migrates to and fro while it writes (migration_guest.s): ROUNDS DIRECTORY SOCKET OTHER-SOCKET
With the vhost-user sockets of both hosts as further arguments, its disk uses those."""
import struct
import sys

from nbd_client import READ, Client
from qemu_machine import Qemu, vhost_options

rounds, directory, sockets = int(sys.argv[1]), sys.argv[2], sys.argv[3:5]
vhost = dict(zip(sockets, sys.argv[5:]))


class Machine(Qemu):
    def __init__(self, volume, *options):
        drive = f"file=nbd+unix:///vol0?socket={volume},format=raw,if=virtio,werror=report"
        super().__init__(*(vhost_options(vhost[volume], 16) if vhost else ["-m", "16", "-drive", drive]), *options)

    def count(self):
        words = self.call("human-monitor-command", {"command-line": "xp /2wu 0x7000"}).split()
        if int(words[2]):
            sys.exit(f"FAIL: the guest has met an error or a lost write after {words[1]} writes")
        return int(words[1])


def switch_over(source, volume):
    return source.switch_over(Machine(volume, "-incoming", "defer"), f"unix:{directory}/migration{source.count()}")


machine = Machine(sockets[0])
machine.await_writes()
for _ in range(rounds):
    cancelled = switch_over(machine, sockets[1])
    if Client(sockets[1]).request(READ, 0, 512)[0]:  # the volume is at the target already
        sys.exit("FAIL: the target cannot read")
    machine.cancel_migration(cancelled)
    machine, sockets = machine.finish_migration(switch_over(machine, sockets[1])), sockets[::-1]
machine.call("stop")
count = machine.count()
machine.end()
data = Client(sockets[0]).request(READ, 64 * 512, 64 * 512)[1]
numbers = sorted(struct.unpack_from("<I", data, i * 512)[0] for i in range(64))
if numbers[-1] not in (count, count + 1) or numbers != list(range(numbers[0], numbers[0] + 64)):
    sys.exit(f"FAIL: the guest wrote {count} numbers, the volume has {numbers}")
print(f"{rounds} migrations and as many that were cancelled: {count} writes, each read back")
