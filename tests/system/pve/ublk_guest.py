# SPDX-License-Identifier: BSD-2-Clause
"""Usage: ublk_guest.py SOCKET SSH-COMMAND...; see a_proxmox_guest_runs_on_ublk. SOCKET is the disk's on the other host."""
import json
import shlex
import socket
import subprocess
import sys

from proxmox import Counter, Host, Task, expect
from qemu_machine import wait_until

DISK = "vm-100-disk-0"
DEVICE = f"/dev/xbd/tank.{DISK}"
other_socket, *ssh = sys.argv[1:]


class Server(Host):
    def __init__(self):
        super().__init__("/run/pve")
        self.plugin, self.stand_ins = "/usr/share/perl5", "/root/pve"

    def wrap(self, words):
        return [*ssh, shlex.join(["env", "PVE_DIR=/run/pve", *words])]


def attach(file):
    return ["-m", "16", "-blockdev", json.dumps({"driver": "raw", "node-name": "disk", "file": file}),
            "-device", "virtio-blk-pci,drive=disk,werror=report"]


class ServerGuest(Counter):
    """Started as by vm_start, and attached as Proxmox VE 9 does it by default."""

    def __init__(self, *options):
        task = Task(server)
        task.call("activate_volume", DISK, None, {}, {"plugin-may-deactivate-volume": 1})
        expect(task.call("path", DISK), DEVICE, "the path for a machine version before 10.0")
        file = task.call("qemu_blockdev_options", DISK, "10.0", {"hints": {}})
        expect(file, {"driver": "host_device", "filename": DEVICE}, "the disk's options")
        server.call("deactivate_volume", DISK)  # by another task, which has failed
        ours, theirs = socket.socketpair()
        words = ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-qmp", "stdio", "-pidfile", "/run/qemu-server/100.pid",
                 *attach(file | {"aio": "io_uring", "cache": {"direct": True}}), *options]
        self.process = subprocess.Popen(server.wrap(words), stdin=theirs, stdout=theirs)
        ours.settimeout(300)
        self.monitor = ours.makefile("rw")
        self.call("qmp_capabilities")
        task.end()

    def await_writes(self, writes=70, seconds=300):
        super().await_writes(writes, seconds)

    def end(self):
        self.call("quit")
        self.process.wait()


def has_device():
    return bool(json.loads(server.run("xbd", "--json", "map")))


server = Server()
guest = ServerGuest()
guest.await_writes()
server.run("udevadm", "settle")
expect("ID_" in server.run("udevadm", "info", DEVICE), False, "udev has probed the disk")
expect(server.run("sh", "-c", "ls -d /sys/block/ublkb*/ublkb* 2>/dev/null; vgs --noheadings"), "", "what the host uses")
server.call("deactivate_volume", DISK)
expect(server.call("path", DISK).startswith("nbd+unix:"), True, "another task gets the socket")
server.run("pkill", "-KILL", "-f", "^xbd --service-worker")
guest.await_writes()
print("the guest has outlived its worker", flush=True)

there = Counter(*attach({"driver": "nbd", "server": {"type": "unix", "path": other_socket}}), "-incoming", "defer")
guest = guest.finish_migration(guest.switch_over(there, "tcp:10.0.0.2:4444"))
print("it has left", flush=True)

back = ServerGuest("-incoming", "defer")  # nobody has deactivated the source's device
server.run("dd", f"if={DEVICE}", "of=/dev/null", "iflag=direct", "count=1", "status=none")
guest.await_writes()
server.run("systemctl", "restart", "xbd-volumes")  # the target has read, and the source has written since
guest = guest.finish_migration(guest.switch_over(back, "tcp:10.0.0.1:4444"))
print("it is back", flush=True)
server.run("systemctl", "restart", "xbd-volumes")
guest.await_writes()
guest.end()
server.call("deactivate_volume", DISK)
wait_until(lambda: not has_device(), "the device stays")
server.call("free_image", DISK)
