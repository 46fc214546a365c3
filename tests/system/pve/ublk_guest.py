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
EFI_DISK = "vm-100-disk-1"
# Proxmox's cache modes: QEMU's options for the file, and the guest's write cache.
CACHE_MODES = {
    "": ({"direct": True}, "on"),
    "none": ({"direct": True}, "on"),
    "directsync": ({"direct": True}, "off"),
    "writethrough": ({"direct": False}, "off"),
    "writeback": ({"direct": False}, "on"),
    "unsafe": ({"no-flush": True}, "on"),
}
other_socket, *ssh = sys.argv[1:]


class Server(Host):
    def __init__(self):
        super().__init__("/run/pve")
        self.plugin, self.stand_ins = "/usr/share/perl5", "/root/pve"

    def wrap(self, words):
        return [*ssh, shlex.join(["env", "PVE_DIR=/run/pve", *words])]


def attach(file, variables, mode):
    cache, write_cache = CACHE_MODES[mode]
    return ["-m", "16", "-blockdev", json.dumps({"driver": "raw", "node-name": "disk", "file": file | {"cache": cache}}),
            "-device", f"virtio-blk-pci,drive=disk,werror=report,write-cache={write_cache}",
            "-blockdev", json.dumps(variables | {"node-name": "efi"})]


def start_outside(mode=""):
    file, variables = ({"driver": "nbd", "server": {"type": "unix", "path": other_socket.replace(DISK, disk)}}
                       for disk in (DISK, EFI_DISK))
    return Counter(*attach(file, variables, mode), "-incoming", "defer")


def use_variables(qemu, command):
    qemu.call("human-monitor-command", {"command-line": f'qemu-io efi "{command}"'})


class ServerGuest(Counter):
    """Started as by vm_start, and attached as Proxmox VE 9 does it."""

    def __init__(self, *options, mode=""):
        drives = f"scsi0: tank:{DISK}{mode and ',cache='}{mode}\nefidisk0: tank:{EFI_DISK}"
        server.run("sh", "-c", 'echo "$0" >/etc/pve/nodes/host1/qemu-server/100.conf', drives)
        is_direct = CACHE_MODES[mode][0].get("direct", False)
        task = Task(server)
        for disk in DISK, EFI_DISK:
            task.call("activate_volume", disk, None, {}, {"plugin-may-deactivate-volume": 1})
        expect(task.call("path", DISK) == DEVICE, is_direct, "the path for a machine version before 10.0 is a device")
        file = task.call("qemu_blockdev_options", DISK, "10.0", {"hints": {}})
        expect(file.get("filename"), DEVICE if is_direct else None, "the disk's device")
        variables = task.call("qemu_blockdev_options", EFI_DISK, "10.0", {"hints": {"efi-disk": 1}})
        expect(variables["driver"], "host_device", "the driver of the EFI variables")
        server.call("deactivate_volume", DISK)  # by another task, which has failed
        ours, theirs = socket.socketpair()
        words = ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-qmp", "stdio", "-pidfile", "/run/qemu-server/100.pid",
                 *attach(file | {"aio": "io_uring"} if is_direct else file, variables, mode), *options]
        self.process = subprocess.Popen(server.wrap(words), stdin=theirs, stdout=theirs)
        ours.settimeout(300)
        self.monitor = ours.makefile("rw")
        self.call("qmp_capabilities")
        task.end()

    def await_writes(self, writes=70, seconds=300):
        super().await_writes(writes, seconds)

    def end(self):
        self.call("stop")  # QEMU fails the requests that a guest sends while it closes its disks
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

guest = guest.finish_migration(guest.switch_over(start_outside(), "tcp:10.0.0.2:4444"))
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
server.call("status")  # as after an unplug, nobody deactivates the disks
expect(has_device(), False, "a device has stayed")

for number, mode in enumerate(list(CACHE_MODES)[1:], 1):
    guest = ServerGuest(mode=mode)
    guest.await_writes()
    use_variables(guest, f"write -q -P {number} 0 512")
    guest = guest.finish_migration(guest.switch_over(start_outside(mode), "tcp:10.0.0.2:4444"))
    for disk in DISK, EFI_DISK:
        server.call("deactivate_volume", disk)
    back = ServerGuest("-incoming", "defer", mode=mode)
    use_variables(back, "read -q 0 4k")  # QEMU loads them at its start
    use_variables(guest, f"write -q -P {number + 10} 512 512")
    guest = guest.finish_migration(guest.switch_over(back, "tcp:10.0.0.1:4444"))
    use_variables(guest, f"write -q -P {number + 20} 1k 512")  # it shares a page with the others
    guest.end()
    for disk in DISK, EFI_DISK:
        server.call("deactivate_volume", disk)
    subprocess.run(["qemu-io", "-f", "raw", *(f"-cread -q -P {number + 10 * i} {512 * i} 512" for i in range(3)),
                    f"nbd+unix:///?socket={other_socket.replace(DISK, EFI_DISK)}"], check=True)
    print(f"cache={mode}: it has left and come back", flush=True)
wait_until(lambda: not has_device(), "the device stays")

server.run("sh", "-c", 'echo "scsi0: tank:$0" >/etc/pve/nodes/host1/qemu-server/100.conf', DISK)
for patterns, driver in (('"a|.*|", "r|^/dev/xbd/|"', "nbd"), ('"r|^/dev/xbd/|", "a|.*|"', "nbd"), ('"r|^/dev/xbd/other|"', "nbd"),
                         ('"a|^/dev/sda|", "r|.*|"', "host_device")):
    server.run("sh", "-c", 'sed -i "1c devices { filter = [$0] }" /etc/lvm/lvm.conf', patterns)
    expect(server.call("qemu_blockdev_options", DISK, "10.0", {"hints": {}})["driver"], driver, f"with LVM's filter {patterns}")
server.call("deactivate_volume", DISK)
server.call("free_image", DISK)
