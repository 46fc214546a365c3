# SPDX-License-Identifier: BSD-2-Clause
"""Scenarios of "pvesm import" and "pvesm export", for scenarios.py."""
import contextlib
import json
import os
import random
import socket
import uuid
from pathlib import Path

from proxmox import Host, expect, finish, finish_handshake

MIB = 1 << 20
RAW = "raw+size"
DISK = "vm-100-disk-0"
DATA = random.Random(1).randbytes(4 * MIB)


def header(size):
    return size.to_bytes(8, "little")


def stream_of(data):
    return header(len(data)) + data


def expect_error(call, text):
    error = finish(call)["error"]
    expect(text in error, True, f"{text!r} is in {error!r}")


class Transfers:
    def __init__(self, directory, one, two):
        self.directory, self.one, self.two = Path(directory), one, two

    def xbd(self, *words):
        return json.loads(self.one.run("xbd", "--json", *words))

    def file_with(self, content):
        (self.directory / "in").write_bytes(content)
        return {"<": f"{self.directory}/in"}

    def load(self, name, data, may_rename=0):
        volid = self.one.call("volume_import", self.file_with(stream_of(data)), name, RAW, None, None, 0, may_rename)
        return volid.removeprefix("tank:")

    def expect_data(self, host, disk, data, snapshot=None):
        host.call_for_all("volume_export", {">": f"{self.directory}/out"}, disk, RAW, snapshot, None, 0)
        expect((self.directory / "out").read_bytes() == stream_of(data), True, f"the stream of {disk} is right")

    def list_snapshots(self):
        return [snapshot["name"] for snapshot in self.xbd("snapshot", "list", f"tank.{DISK}")["snapshots"]]

    def free_all(self):
        for disk in self.one.list_names():
            self.one.call("free_image", disk)

    def start_on_pipe(self, host, method, mode, *arguments):
        path = f"{self.directory}/{uuid.uuid4()}"
        os.mkfifo(path)
        call = host.start(method, host.settings, host.storage, {mode: path}, *arguments)
        return call, open(path, "wb" if mode == "<" else "rb")

    def import_half(self, host, may_rename=0):
        """The pipe holds far less than this half, so the copy has begun."""
        call, pipe = self.start_on_pipe(host, "volume_import", "<", DISK, RAW, None, None, 0, may_rename)
        pipe.write(header(len(DATA)) + DATA[:2 * MIB])
        pipe.flush()
        return call, pipe

    def begin_export(self, host, size):
        call, pipe = self.start_on_pipe(host, "volume_export", ">", DISK, RAW)
        expect(pipe.read(8), header(size), "header")
        return call, pipe

    @contextlib.contextmanager
    def client(self, disk):
        self.one.io(disk, "read -q 0 4k")
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(self.one.call("qemu_blockdev_options", disk)["server"]["path"])
            finish_handshake(client)
            yield

    def round_trip(self):
        data = DATA[:MIB + 1] + bytes(8 * MIB - 1) + (bytes(32767) + b"x") * 64 + DATA[:512]
        self.one.refuses("ends after", "volume_import", self.file_with(stream_of(data)[:-512]), DISK, RAW)
        expect(self.one.list_names(), [], "disks after a truncated stream")
        disk = self.load(DISK, data)
        expect(disk, f"{DISK}.exact", "name")
        used = self.one.call_for_all("volume_size_info", disk)[2]
        expect(MIB < used < 1.5 * MIB, True, f"zeroes take no space: {used} bytes are used")
        self.expect_data(self.two, disk, data)
        self.one.call("free_image", disk)

    def identity(self):
        cluster = self.xbd("node", "info", "node1")["live"]["cluster"]
        for host in self.one, Host(self.two.directory, "alias", {"xbd-prefix": "tank", "xbd-replicas": 1}):
            expect(host.call("get_identity"), f"{cluster}/tank", "identity")
        expect(Host(self.one.directory, "other").call("get_identity"), f"{cluster}/other", "identity")

    def bad_streams(self):
        for content, text in ((b"", "ends before"), (b"1234567", "ends before"), (bytes(4096), "not raw+size"),
                              (b"QFI\xfb\0\0\0\3", "not raw+size"), (header(4096), "ends after 0 of 4096"),
                              (header(4096) + DATA, "more than the 4096"), (header(1 << 50), "above 128 TiB"),
                              (header(1000) + DATA[:999], "ends after 999"),
                              (header(4096) + DATA[:4095], "ends after 4095")):
            self.one.refuses(text, "volume_import", self.file_with(content), DISK, RAW)
        for method in "volume_import", "volume_export":
            for arguments, formats in (((DISK, None, None, 0), [RAW]), ((DISK, "s", None, 0), [RAW]),
                                       ((DISK, "s", "older", 0), []), ((DISK, None, None, 1), []),
                                       (("iso/a.iso", None, None, 0), [])):
                expect(self.one.call_for_all(f"{method}_formats", *arguments), formats, f"formats of {arguments}")
            self.one.refuses("only the format", method, None, DISK, "qcow2+size")
            self.one.refuses("xbd send", method, None, DISK, RAW, "s", "older")
            self.one.refuses("xbd send", method, None, DISK, RAW, None, None, 1)
            self.one.refuses("not the name of a disk", method, None, "vol0", RAW)
        self.one.refuses("no volume", "volume_export", None, DISK, RAW)

    def tpm_file(self):
        """As a directory storage sends what swtpm_setup has written."""
        state = b"nilmptws" + DATA[:4280]
        call = self.one.start("volume_import", {}, "tank", self.file_with(header(4608) + state), DISK, RAW)
        output, warning = call.communicate()
        expect(json.loads(output), {"error": "", "results": [f"tank:{DISK}"]}, "result")
        expect("4288 of 4608" in warning, True, f"the warning {warning!r} has the sizes")
        self.expect_data(self.one, DISK, state.ljust(4 * MIB, b"\0"))
        self.one.call("free_image", DISK)

    def import_names(self):
        self.load(DISK, DATA)
        for name in DISK, f"{DISK}.exact", "base-100-disk-0":
            self.one.refuses("already exists", "volume_import", None, name, RAW)
        for asked, size, given, padding in ((DISK, 1000, "vm-100-disk-1.exact", 24),
                                            ("base-100-disk-0", 8192, "base-100-disk-2", 0),
                                            ("vm-100-state-s", 1024, "vm-100-state-s", 3072)):
            expect(self.load(asked, DATA[-size:], 1), given, "name")
            self.expect_data(self.two, given, DATA[-size:] + bytes(padding))
        self.expect_data(self.one, self.one.call("clone_image", "base-100-disk-2", 101), DATA[-8192:])
        self.expect_data(self.one, DISK, DATA)
        self.free_all()

        replies = []
        for call, pipe in [self.import_half(self.one), self.import_half(self.two), self.import_half(self.one, 1)]:
            with pipe:
                pipe.write(DATA[2 * MIB:])
            replies.append(finish(call))
        expect([reply["results"] for reply in replies], [[f"tank:{DISK}"], [], ["tank:vm-100-disk-1"]], "three at once")
        expect("already exists" in replies[1]["error"], True, replies[1]["error"])
        expect(self.one.list_names(), [DISK, "vm-100-disk-1"], "disks")
        self.expect_data(self.one, "vm-100-disk-1", DATA)
        self.free_all()

    def interrupted_imports(self):
        call, pipe = self.import_half(self.one)
        with pipe:
            call.terminate()
            expect_error(call, "SIGTERM")
        expect(self.one.list_names() + self.one.list_units(), [], "leftovers of a stopped task")

        call, pipe = self.import_half(self.one)
        self.one.kill_worker()
        with contextlib.suppress(BrokenPipeError), pipe:
            pipe.write(DATA[2 * MIB:])
        expect_error(call, "the disk's export")
        expect(self.one.list_names(), [], "disks after the export has died")

        call, pipe = self.import_half(self.one)
        with pipe:
            call.kill()
            call.communicate()
        expect([name[:-8] for name in self.one.list_names()], ["vm-100-partial-"], "disks after a kill")
        self.load(DISK, bytes(len(DATA)))
        self.expect_data(self.one, DISK, bytes(len(DATA)))
        self.one.call("free_image", DISK)

    def export_in_use(self):
        self.load(DISK, DATA)
        self.one.call("volume_snapshot", DISK, "small")
        self.one.call("volume_resize", DISK, 32 * MIB, 0)
        with self.client(DISK):
            epoch = self.xbd("status", f"tank.{DISK}")["shards"][0]["epoch"]
            exports = [self.begin_export(host, 32 * MIB) for host in (self.one, self.one, self.two)]
            self.one.io(DISK, "write -q 31M 1M")
            for call, pipe in exports:
                with pipe:
                    expect(pipe.read() == DATA + bytes(28 * MIB), True, "the stream has the state of its start")
                expect(finish(call)["error"], "", "error")
            expect(self.xbd("status", f"tank.{DISK}")["shards"][0]["epoch"], epoch, "epoch of the guest's host")
        expect(self.list_snapshots(), ["small"], "snapshots")
        self.expect_data(self.one, DISK, DATA, "small")
        self.one.refuses("no snapshot", "volume_export", None, DISK, RAW, "other")
        self.one.call("free_image", DISK)

    def interrupted_exports(self):
        self.load(DISK, DATA)
        self.one.refuses("No space left", "volume_export", {">": "/dev/full"}, DISK, RAW)
        call, pipe = self.begin_export(self.one, len(DATA))
        pipe.close()
        expect_error(call, "Broken pipe")
        call, pipe = self.begin_export(self.one, len(DATA))
        with pipe:
            call.terminate()
            expect_error(call, "SIGTERM")
        expect(self.list_snapshots() + self.one.list_units(), [], "leftovers")

        call, pipe = self.begin_export(self.one, len(DATA))
        with pipe:
            call.kill()
            call.communicate()
        expect(len(self.list_snapshots()), 1, "snapshots after a kill")
        self.one.io(DISK, "write -q -P 1 0 1M")
        self.expect_data(self.one, DISK, b"\1" * MIB + DATA[MIB:])
        expect(self.list_snapshots(), [], "snapshots after the next export")
        self.one.call("free_image", DISK)

    def encrypted_disk(self):
        key = self.directory / f"keys/tank.{DISK}"
        key.touch(0o600)
        key.write_text(DATA[:32].hex())
        self.xbd("volume", "create", f"tank.{DISK}", "--size", "2M", "--encrypt")
        self.one.io(DISK, "write -q -P 1 0 1M")
        self.expect_data(self.two, DISK, b"\1" * MIB + bytes(MIB))
        key.unlink()
        self.two.refuses("no key", "volume_export", None, DISK, RAW)
        expect(self.list_snapshots(), [], "snapshots")
        self.one.call("free_image", DISK)

    def many_shards(self):
        size = 481 * 128 * MIB
        self.xbd("volume", "create", f"tank.{DISK}", "--size", str(size), "--shard-size", "128M", "--thin", "--replicas", "1")
        self.one.io(DISK, "write -q -P 1 0 1M")
        call, pipe = self.begin_export(self.one, size)
        with pipe:
            expect(self.list_snapshots(), [], "snapshots")
            expect(pipe.read(2 * MIB) == b"\1" * MIB + bytes(MIB), True, "the start of the stream is right")
        expect_error(call, "Broken pipe")
        self.one.call("free_image", DISK)

    def full_stores(self):
        self.one.settings = {"xbd-replicas": 1, "xbd-nodes": "node1"}
        self.load(DISK, DATA)
        filler = self.one.call("alloc_image", 101, "raw", None, 4 << 20)
        total, free, _, _ = self.one.call_for_all("status")
        rest = total // 12
        self.one.io(filler, f"write -q -z 0 {(free - rest) // MIB}M")
        self.one.refuses("tenth", "volume_snapshot", DISK, "s")
        self.expect_data(self.two, DISK, DATA)
        with self.client(DISK):
            for host in self.one, self.two:
                host.refuses("is in use", "volume_export", None, DISK, RAW)
        too_much = self.file_with(stream_of(b"x" * (rest + MIB)))
        self.one.refuses("No space left", "volume_import", too_much, "vm-100-disk-1", RAW)
        expect(self.one.list_names(), [DISK, filler], "disks")
        self.free_all()
        self.one.settings = {}
