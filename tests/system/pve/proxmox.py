# SPDX-License-Identifier: BSD-2-Clause
"""Calls the storage plugin as Proxmox VE does, on the hosts of a lab."""
import glob
import json
import os
import socket
import subprocess
import sys

from qemu_machine import Qemu

HERE = os.path.dirname(os.path.abspath(__file__))
# Proxmox passes the storage's ID and its settings in either order.
ID_FIRST = {"alloc_image", "free_image", "list_images", "status", "create_base", "activate_volume",
            "deactivate_volume", "map_volume", "unmap_volume", "find_free_diskname"}


def expect(got, wanted, what):
    if got != wanted:
        sys.exit(f"FAIL: {what}: {got!r}, expected {wanted!r}")


def finish(call):
    output, errors = call.communicate()
    expect(errors, "", f"stray output of {call.args[-2]}")
    return json.loads(output)


def finish_handshake(client):
    """An NBD connection counts as a client only then."""
    client.recv(18, socket.MSG_WAITALL)
    client.sendall(b"\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0\0")
    client.recv(10, socket.MSG_WAITALL)


class Host:
    def __init__(self, directory, storage="tank", settings=None, release=None):
        self.directory, self.storage, self.settings = directory, storage, settings or {}
        self.env = {**os.environ, "PVE_DIR": directory, "PATH": f"{HERE}/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
        user = f"{release}.source/user" if release else f"{HERE}/../../../user"
        self.plugin = f"{user}/platform/pve" if os.path.isdir(f"{user}/platform") else f"{user}/pve"
        if release:
            self.env["PVE_XBD"] = f"{release}/user/cmd/xbd"

    def run(self, *words):
        return subprocess.run(words, env=self.env, check=True, stdout=subprocess.PIPE, text=True).stdout

    def start(self, method, *arguments, api=15):
        return subprocess.Popen(["perl", "-T", f"-I{HERE}", f"-I{self.plugin}", f"{HERE}/call.pl", str(api), method,
                                 json.dumps(arguments)], env=self.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                text=True)

    def call_raw(self, method, *arguments, api=15):
        return finish(self.start(method, *arguments, api=api))

    def attempt(self, method, *arguments):
        if method == "path":
            return self.call_raw(method, self.settings, arguments[0], self.storage, *arguments[1:])
        pair = (self.storage, self.settings) if method in ID_FIRST else (self.settings, self.storage)
        return self.call_raw(method, *pair, *arguments)

    def call_for_all(self, method, *arguments):
        reply = self.attempt(method, *arguments)
        expect(reply["error"], "", f"{method}{arguments}")
        return reply["results"]

    def call(self, method, *arguments):
        return self.call_for_all(method, *arguments)[0]

    def refuses(self, text, method, *arguments):
        error = self.attempt(method, *arguments)["error"]
        expect(text in error, True, f"{method}{arguments} fails with {error!r}")

    def list_names(self, *arguments):
        return sorted(image["volid"].split(":")[1] for image in self.call("list_images", *arguments))

    def io(self, disk, *commands, snapshot=None):
        self.call("activate_volume", disk, snapshot)
        mode = [] if any(command.startswith("write") for command in commands) else ["-r"]
        self.run("qemu-io", "-f", "raw", *mode, *(f"-c{command}" for command in commands),
                 self.call("path", disk, snapshot))

    def list_units(self):
        return sorted((os.path.basename(path)[:-4] for path in glob.glob(f"{self.directory}/*.pid")),
                      key=lambda unit: "file" not in unit)

    def stop_units(self):
        for file in glob.glob(f"{self.directory}/files/*/data"):
            for device in self.run("losetup", "-nO", "NAME", "-j", file).split():
                self.run("losetup", "--detach", device)
        for unit in self.list_units():
            self.run("systemctl", "--quiet", "stop", unit)


class Guest(Qemu):
    """Runs migration_guest.s from the disk, which is attached as Proxmox VE 8 or 9 does it."""

    def __init__(self, host, disk, release, *options):
        host.call("activate_volume", disk)
        if release == 8:
            drive = ["-drive", f"file={host.call('path', disk)},if=none,id=disk,format=raw,cache=none"]
        else:
            file = {**host.call("qemu_blockdev_options", disk, "10.0", {"hints": {}}), "node-name": "file"}
            drive = ["-blockdev", json.dumps({"driver": "raw", "node-name": "disk", "file": file})]
        super().__init__("-m", "16", *drive, "-device", "virtio-blk-pci,drive=disk,werror=report",
                         "-qmp", f"unix:{host.directory}/100.qmp,server=on,wait=off", *options)

    def count(self):
        words = self.call("human-monitor-command", {"command-line": "xp /2wu 0x7000"}).split()
        expect(int(words[2]), 0, "errors of the guest")
        return int(words[1])
