# SPDX-License-Identifier: BSD-2-Clause
"""A load generator for NBD and vhost-user-blk.

Debian 12's fio has no vhost-user engine, and takes 0.3 s to start and connect. That is too long for runs of a tenth of
a second, and adds to the counts of a light load.
"""
import abc
import ctypes
import heapq
import mmap
import os
import random
import select
import socket
import struct
import sys
import threading
import time
from collections.abc import Sequence
from typing import NamedTuple

from bench_lab import Row

TIMEOUT = 60  # seconds
LIBC = ctypes.CDLL(None)  # Debian 12's mypy does not know os.eventfd


class Load(NamedTuple):
    rw: str  # as in fio
    kib: int
    depth: int  # on each volume
    rate: int = 0  # requests a second on each volume, at random times; 0 = no limit


IDLE = Load("read", 4, 0)


class Client(abc.ABC):
    """A connection to a volume. Each request in flight has a slot, from 0 to the depth."""

    def __init__(self, path: str, volume_bytes: int, load: Load) -> None:
        self.writes, self.is_random, self.size = "write" in load.rw, "rand" in load.rw, load.kib << 10
        self.blocks, self.block = volume_bytes // self.size, 0
        self.started = [0.0] * load.depth
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(path)

    def next_offset(self) -> int:
        self.block = int(random.random() * self.blocks) if self.is_random else (self.block + 1) % self.blocks
        return self.block * self.size

    def receive(self, count: int) -> bytes:
        data = self.socket.recv(count, socket.MSG_WAITALL)
        if len(data) < count:
            sys.exit("bench: the export has closed the connection")
        return data

    def close(self) -> None:
        self.socket.close()

    @abc.abstractmethod
    def fileno(self) -> int:
        """Readable when requests have completed."""

    @abc.abstractmethod
    def submit(self, slots: Sequence[int]) -> None:
        """Start a request in each slot."""

    @abc.abstractmethod
    def reap(self) -> list[int]:
        """The slots of completed requests."""


class NbdClient(Client):
    """With simple replies, which all have the same size."""

    REQUEST = struct.Struct(">IHHQQI")
    REQUEST_MAGIC, DISCONNECT = 0x25609513, 2
    FIXED_NEWSTYLE_NO_ZEROES, OPT_EXPORT_NAME = 3, 1

    def __init__(self, path: str, volume_bytes: int, load: Load) -> None:
        super().__init__(path, volume_bytes, load)
        self.receive(18)
        self.socket.sendall(struct.pack(">I8sII", self.FIXED_NEWSTYLE_NO_ZEROES, b"IHAVEOPT", self.OPT_EXPORT_NAME, 0))
        self.receive(10)
        self.request = bytearray(self.REQUEST.size) + os.urandom(self.size * self.writes)
        self.reply_size = 16 + self.size * (not self.writes)
        self.replies, self.filled = memoryview(bytearray(self.reply_size * load.depth)), 0

    def fileno(self) -> int:
        return self.socket.fileno()

    def submit(self, slots: Sequence[int]) -> None:
        for slot in slots:  # one send for each, as QEMU and libnbd do
            self.REQUEST.pack_into(self.request, 0, self.REQUEST_MAGIC, 0, self.writes, slot, self.next_offset(), self.size)
            self.socket.sendall(self.request)

    def reap(self) -> list[int]:
        count = self.socket.recv_into(self.replies[self.filled:])
        if not count:
            sys.exit("bench: the export has closed the connection")
        end = self.filled + count
        self.filled = end % self.reply_size
        headers = [struct.unpack_from(">4xIQ", self.replies, at) for at in range(0, end - 15, self.reply_size)]
        if any(error for error, _ in headers):
            sys.exit("bench: an NBD request has failed")
        if end > self.filled:
            self.replies[:self.filled] = self.replies[end - self.filled:end]
        return [slot for _, slot in headers[:end // self.reply_size]]

    def close(self) -> None:
        self.socket.sendall(self.REQUEST.pack(self.REQUEST_MAGIC, 0, self.DISCONNECT, 0, 0, 0))
        super().close()


class VhostClient(Client):
    """One split ring. A slot has three descriptors: header, data and status. Addresses are offsets in the memory."""

    GET_FEATURES, SET_FEATURES, SET_OWNER, SET_MEM_TABLE = 1, 2, 3, 5
    SET_VRING_NUM, SET_VRING_ADDR, SET_VRING_BASE, SET_VRING_KICK, SET_VRING_CALL = 8, 9, 10, 12, 13
    VIRTIO_VERSION_1, NEXT, DEVICE_WRITES = 1 << 32, 1, 2
    RING = 128
    AVAIL, USED, HEADERS, STATUS, DATA = (4096 * page for page in range(1, 6))

    def __init__(self, path: str, volume_bytes: int, load: Load) -> None:
        super().__init__(path, volume_bytes, load)
        self.kick, self.call = (int(LIBC.eventfd(0, os.O_CLOEXEC)) for _ in range(2))
        self.submitted = self.reaped = 0
        self.lock = threading.Lock()
        self.lock.acquire()
        shared, size = os.memfd_create("guest"), self.DATA + load.depth * self.size
        os.ftruncate(shared, size)
        self.memory = mmap.mmap(shared, size)
        self.memory[self.DATA:] = os.urandom(size - self.DATA)
        # Words of these views are read and written in one piece. Both start with the flags and the index.
        self.avail = memoryview(self.memory)[self.AVAIL:self.USED].cast("H")
        self.used = memoryview(self.memory)[self.USED:self.HEADERS].cast("H")
        for slot in range(load.depth):
            struct.pack_into("=QIHHQIHHQIHH", self.memory, 48 * slot,
                             self.HEADERS + 16 * slot, 16, self.NEXT, 3 * slot + 1,
                             self.DATA + self.size * slot, self.size,
                             self.NEXT | self.DEVICE_WRITES * (not self.writes), 3 * slot + 2,
                             self.STATUS + slot, 1, self.DEVICE_WRITES, 0)
        self.negotiate(shared, size)
        os.close(shared)

    def send(self, kind: int, payload: bytes = b"", *fds: int) -> None:
        socket.send_fds(self.socket, [struct.pack("=III", kind, 1, len(payload)) + payload], fds)

    def negotiate(self, shared: int, size: int) -> None:
        base = 1 << 40  # of the memory in this process, as far as the export knows
        self.send(self.SET_OWNER)
        self.send(self.SET_FEATURES, struct.pack("=Q", self.VIRTIO_VERSION_1))
        self.send(self.SET_MEM_TABLE, struct.pack("=5Q", 1, 0, size, base, 0), shared)
        self.send(self.SET_VRING_NUM, struct.pack("=II", 0, self.RING))
        self.send(self.SET_VRING_BASE, bytes(8))
        self.send(self.SET_VRING_ADDR, struct.pack("=8x3Q8x", base, base + self.USED, base + self.AVAIL))
        self.send(self.SET_VRING_CALL, bytes(8), self.call)
        self.send(self.SET_VRING_KICK, bytes(8), self.kick)
        self.send(self.GET_FEATURES)  # its reply shows that the rest was accepted
        self.receive(20)

    def fileno(self) -> int:
        return self.call

    def order_memory(self) -> None:
        """Python has no memory barrier, but its locks contain one."""
        self.lock.release()
        self.lock.acquire()

    def submit(self, slots: Sequence[int]) -> None:
        for slot in slots:
            struct.pack_into("=I4xQ", self.memory, self.HEADERS + 16 * slot, self.writes, self.next_offset() >> 9)
            self.avail[2 + self.submitted % self.RING] = 3 * slot
            self.submitted += 1
        self.order_memory()
        self.avail[1] = self.submitted & 0xffff
        os.write(self.kick, struct.pack("=Q", 1))

    def reap(self) -> list[int]:
        os.read(self.call, 8)
        count = (self.used[1] - self.reaped) & 0xffff
        self.order_memory()
        slots = [self.used[2 + 4 * (n % self.RING)] // 3 for n in range(self.reaped, self.reaped + count)]
        self.reaped += count
        if any(self.memory[self.STATUS + slot] for slot in slots):
            sys.exit("bench: a vhost-user request has failed")
        return slots

    def close(self) -> None:
        super().close()
        os.close(self.kick)
        os.close(self.call)


def start(client: Client, slots: Sequence[int]) -> None:
    now = time.perf_counter()
    for slot in slots:
        client.started[slot] = now
    client.submit(slots)


def run_load(clients: Sequence[Client], load: Load, seconds: float) -> Row:
    """With a rate, the depth must be 1."""
    latencies: list[float] = []
    began = time.perf_counter()
    end, in_flight = began + seconds, 0
    due = sorted((began + (random.expovariate(load.rate) if load.rate else 0), n) for n in range(len(clients)))
    while in_flight or due:
        while due and due[0][0] <= time.perf_counter():
            start(clients[heapq.heappop(due)[1]], range(load.depth))
            in_flight += load.depth
        ready = select.select(clients, [], [], max(0, due[0][0] - time.perf_counter()) if due else TIMEOUT)[0]
        if not ready and not due:
            sys.exit(f"bench: no reply for {TIMEOUT} s")
        for client in ready:
            slots, now = client.reap(), time.perf_counter()
            latencies += [now - client.started[slot] for slot in slots]
            if slots and not load.rate and now < end:
                start(client, slots)
                continue
            in_flight -= len(slots)
            if slots and load.rate and (at := client.started[0] + random.expovariate(load.rate)) < end:
                heapq.heappush(due, (at, clients.index(client)))
    elapsed = max(seconds, time.perf_counter() - began)
    latencies.sort()
    count = len(latencies)
    return {"requests": count, "iops": count / elapsed, "p50_us": latencies[count // 2] * 1e6,
            "p99_us": latencies[count * 99 // 100] * 1e6}
