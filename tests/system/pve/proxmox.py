# SPDX-License-Identifier: BSD-2-Clause
"""Calls the storage plugin as Proxmox VE does, on the hosts of a lab."""
import contextlib
import glob
import json
import os
import signal
import socket
import subprocess
import sys

from qemu_machine import Qemu

HERE = os.path.dirname(os.path.abspath(__file__))
SERVICE = "xbd-volumes.service"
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
        self.plugin = f"{user}/platform/pve"
        self.stand_ins = HERE
        if release:
            self.env["PVE_XBD"] = f"{release}/user/cmd/xbd"

    def wrap(self, words):
        return words

    def translate(self, reply):
        return reply

    def run(self, *words):
        return self.run_client(*self.wrap(words))

    def run_client(self, *words):
        return subprocess.run(words, env=self.env, check=True, stdout=subprocess.PIPE, text=True).stdout

    @contextlib.contextmanager
    def keep_open(self, device):
        """By a process that the plugin sees, which a client outside a machine is not."""
        with subprocess.Popen(self.wrap(["sh", "-c", 'exec 3<"$0"; echo open; exec cat', device]), env=self.env,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
            expect(holder.stdout.readline(), "open\n", f"the holder of {device}")
            yield

    def start_perl(self, *words, **options):
        return subprocess.Popen(self.wrap(["perl", "-T", f"-I{self.stand_ins}", f"-I{self.plugin}", f"{self.stand_ins}/call.pl", *words]),
                                env=self.env, stdout=subprocess.PIPE, text=True, **options)

    def start(self, method, *arguments, api=15):
        return self.start_perl(str(api), method, json.dumps(arguments), stderr=subprocess.PIPE)

    def call_raw(self, method, *arguments, api=15):
        return self.translate(finish(self.start(method, *arguments, api=api)))

    def complete(self, method, arguments):
        if method == "path":
            return [self.settings, arguments[0], self.storage, *arguments[1:]]
        return [*((self.storage, self.settings) if method in ID_FIRST else (self.settings, self.storage)), *arguments]

    def attempt(self, method, *arguments):
        return self.call_raw(method, *self.complete(method, arguments))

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
        self.run_client("qemu-io", "-f", "raw", *mode, *(f"-c{command}" for command in commands),
                        self.call("path", disk, snapshot))

    def list_units(self):
        """Other than the export service."""
        return sorted({os.path.basename(path)[:-4] for path in glob.glob(f"{self.directory}/*.pid")} - {SERVICE},
                      key=lambda unit: "file" not in unit)

    def kill_worker(self):
        os.kill(json.loads(self.run("xbd", "--json", "worker", "list"))["workers"][0]["pid"], signal.SIGKILL)

    def stop_units(self):
        for file in glob.glob(f"{self.directory}/files/*/data"):
            for device in self.run("losetup", "-nO", "NAME", "-j", file).split():
                self.run("losetup", "--detach", device)
        for unit in *self.list_units(), SERVICE:
            self.run("systemctl", "--quiet", "stop", unit)


class Machine(Host):
    """A host with the packages and systemd. Clients run outside, and reach its sockets through /proc."""

    def __init__(self, leader, locks):
        self.leader, self.locks, self.root = leader, locks, f"/proc/{leader}/root"
        super().__init__(f"{self.root}/run/pve")
        self.plugin, self.stand_ins = "/usr/share/perl5", "/root/pve"

    def wrap(self, words):
        return ["sh", "-c", 'exec nsenter "$@" 9<"$0"', self.locks, "--target", self.leader, "--mount", "--uts", "--net", "--pid",
                "--root", "--wd", "env", "-i", "PATH=/usr/sbin:/usr/bin", "PVE_DIR=/run/pve", "PVE_LOCKS=/proc/self/fd/9", *words]

    def translate(self, reply):
        return json.loads(json.dumps(reply).replace("/run/xbd/", f"{self.root}/run/xbd/"))

    def list_units(self):
        return [path.split(":")[1] for path in glob.glob(f"{self.root}/run/systemd/units/*:xbd-*@tank*")]

    def kill_worker(self):
        self.run("pkill", "-KILL", "-f", "^xbd --service-worker")

    def stop_units(self):
        for file in glob.glob(f"{self.root}/run/xbd-pve/*/data"):
            self.run("sh", "-c", 'losetup -nO NAME -j "$0" | xargs -r losetup --detach', file.removeprefix(self.root))


class Task:
    """Makes its calls in one process."""

    def __init__(self, host):
        self.host, self.process = host, host.start_perl("15", stdin=subprocess.PIPE)

    def call(self, method, *arguments):
        print(method, json.dumps(self.host.complete(method, arguments)), file=self.process.stdin, flush=True)
        reply = self.host.translate(json.loads(self.process.stdout.readline()))
        expect(reply["error"], "", f"{method}{arguments}")
        return reply["results"][0]

    def kill(self):
        """Only Perl: the programs that it has started run on."""
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children", encoding="ascii") as file:
            children = file.read().split()
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(children[0]) if children and isinstance(self.host, Machine) else self.process.pid, signal.SIGKILL)

    def end(self):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        self.process.wait()


class Counter(Qemu):
    """Runs migration_guest.s from its disk."""

    def count(self):
        words = self.call("human-monitor-command", {"command-line": "xp /2wu 0x7000"}).split()
        expect(int(words[2]), 0, "errors of the guest")
        return int(words[1])


class Guest(Counter):
    """Its disk is attached as Proxmox VE 8 or 9 does it."""

    def __init__(self, host, disk, release, *options):
        host.call("activate_volume", disk)
        if release == 8:
            drive = ["-drive", f"file={host.call('path', disk)},if=none,id=disk,format=raw,cache=none"]
        else:
            file = {**host.call("qemu_blockdev_options", disk, "10.0", {"hints": {}}), "node-name": "file"}
            drive = ["-blockdev", json.dumps({"driver": "raw", "node-name": "disk", "file": file})]
        super().__init__("-m", "16", *drive, "-device", "virtio-blk-pci,drive=disk,werror=report",
                         "-qmp", f"unix:{host.directory}/100.qmp,server=on,wait=off", *options)
