# SPDX-License-Identifier: BSD-2-Clause
"""Faults around a Linux guest (vhost_guest.c): KILLS MIGRATIONS KERNEL DIRECTORY STATE-OF-THE-LAB
SOCKET OTHER-SOCKET LAB-COMMAND..."""
import re
import subprocess
import sys

from nbd_client import READ, Client
from qemu_machine import Qemu, vhost_options, wait_until

kills, migrations = int(sys.argv[1]), int(sys.argv[2])
kernel, directory, state = sys.argv[3:6]
NBD, lab_command = dict(zip(("export", "export2"), sys.argv[6:8])), sys.argv[8:]


def lab(*words):
    return subprocess.run([*lab_command, *words], check=True, stdout=subprocess.PIPE, text=True).stdout


class Guest(Qemu):
    made = 0

    def __init__(self, host, *options):
        Guest.made += 1
        self.console = f"{directory}/console{Guest.made}"
        super().__init__(*vhost_options(f"{state}/{host}.vhost", 192), "-accel", "tcg,thread=single", "-smp", "2",
                         "-serial", f"file:{self.console}", "-kernel", kernel, "-initrd", f"{directory}/initrd", "-append",
                         "console=ttyS0 quiet mitigations=off tsc=unstable no_timer_check cryptomgr.notests", *options)

    def text(self):
        with open(self.console, encoding="ascii", errors="replace") as f:
            return f.read()

    def report(self):
        text = self.text()
        if "FAIL" in text or "panic" in text:
            sys.exit(f"FAIL: guest {self.console[-1]}: {re.sub('count.*', '', text).strip()[:2000]}")
        return [int(n) for n in ([(0, 0)] + re.findall(r"count (\d+) size (\d+)\s", text))[-1]]

    def count(self):
        return self.report()[0]

    def await_writes(self, writes=600, seconds=120):
        """The default is enough for every buffer to be checked."""
        wait_until(self.count, "the guest does not start", 300)
        super().await_writes(writes, seconds)


def switch_over(source, to, fault=lambda: None):
    def meanwhile():
        source.await_migration("active")
        source.await_writes(100)
        fault()
        source.call("migrate-set-parameters", {"max-bandwidth": 1 << 30})

    source.call("migrate-set-parameters", {"max-bandwidth": 1 << 18})
    return source.switch_over(Guest(to, "-incoming", "defer"), f"unix:{directory}/migration{Guest.made}", meanwhile)


def restart_export():
    lab("kill", host)
    lab("start", host)
    guest.await_writes(100)


host, other = NBD
guest = Guest(host)
guest.await_writes()
for _ in range(kills):
    restart_export()
    guest.await_writes()
lab("kill", "2")
guest.await_writes()
lab("start", "2")
lab("xbd", host, "volume", "resize", "vol0", "--size", "96M")
wait_until(lambda: guest.report()[1] == 96 << 20, "the guest does not see the new size")
cancelled = 0
for n in range(migrations):
    target = switch_over(guest, other, restart_export) if n % 3 == 2 else switch_over(guest, other)
    if n % 3 == 1:
        if Client(NBD[other]).request(READ, 0, 512)[0]:  # the volume is at the target already
            sys.exit("FAIL: the target cannot read")
        guest.cancel_migration(target)
        cancelled += 1
    else:
        guest, host, other = guest.finish_migration(target), other, host
guest = guest.finish_migration(switch_over(guest, other, lambda: lab("kill", host)))
lab("start", host)
host, other = other, host
print(f"{kills} kills, {migrations} migrations with {cancelled} cancelled, a node killed, a resize: {guest.count()} writes checked")

lab("kill", host)
subprocess.run(["qemu-io", "-f", "raw", "-c", "write -P 7 0 4k", f"nbd+unix:///vol0?socket={NBD[other]}"],
               check=True, stdout=subprocess.DEVNULL)
lab("start", host)
wait_until(lambda: "FAIL: I/O error" in guest.text(), "an old writer gets no error")
guest.end()
if Client(NBD[other]).request(READ, 0, 4096)[1] != b"\7" * 4096:
    sys.exit("FAIL: an old writer has written")
