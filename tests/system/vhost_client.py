# SPDX-License-Identifier: BSD-2-Clause
"""A small vhost-user-blk client with one request in flight. Like QEMU, it keeps the inflight area when it reconnects."""
import mmap
import os
import select
import socket
import struct

SET_FEATURES, SET_MEM_TABLE, SET_VRING_NUM, SET_VRING_ADDR, SET_VRING_BASE = 2, 5, 8, 9, 10
GET_FEATURES, SET_VRING_KICK, SET_VRING_CALL, SET_PROTOCOL_FEATURES, SET_VRING_ENABLE = 1, 12, 13, 16, 18
GET_INFLIGHT_FD, SET_INFLIGHT_FD = 31, 32
VERSION_1, PROTOCOL_FEATURES, INFLIGHT_SHMFD = 1 << 32, 1 << 30, 1 << 12
NEXT, DEVICE_WRITES = 1, 2
READ, WRITE = 0, 1
IOERR = 1
RING_SIZE, SECTOR = 4, 512
# The guest's memory. The client's own addresses equal these.
DESC, AVAIL, USED, HEADER, STATUS, DATA, MEMORY_BYTES = 0x1000, 0x1100, 0x1200, 0x1300, 0x1400, 0x2000, 0x10000


class Client:
    """Errors of the connection are OSError."""

    def __init__(self, path, timeout=30):
        self.path, self.timeout = path, timeout
        self.memory_fd = os.memfd_create("guest")
        os.ftruncate(self.memory_fd, MEMORY_BYTES)
        self.memory = mmap.mmap(self.memory_fd, MEMORY_BYTES)
        self.kick, self.call = os.eventfd(0), os.eventfd(0)
        self.area, self.area_fds = b"", []
        self.sent = self.read_length = 0
        self.connect()

    def post(self, kind, payload=b"", fds=()):
        socket.send_fds(self.s, [struct.pack("=III", kind, 1, len(payload)) + payload], fds)

    def query(self, kind, payload=b""):
        self.post(kind, payload)
        header, fds, _, _ = socket.recv_fds(self.s, 12, 1)
        if not header:
            raise OSError("the server hung up")
        return self.s.recv(struct.unpack("=III", header)[2]), fds

    def connect(self):
        self.s = socket.socket(socket.AF_UNIX)
        self.s.settimeout(self.timeout)
        self.s.connect(self.path)
        self.query(GET_FEATURES)
        self.post(SET_PROTOCOL_FEATURES, struct.pack("=Q", INFLIGHT_SHMFD))
        self.post(SET_FEATURES, struct.pack("=Q", VERSION_1 | PROTOCOL_FEATURES))
        if not self.area:
            self.area, self.area_fds = self.query(GET_INFLIGHT_FD, struct.pack("=QQHH4x", 0, 0, 1, RING_SIZE))
        self.post(SET_INFLIGHT_FD, self.area, self.area_fds)
        self.post(SET_MEM_TABLE, struct.pack("=I4xQQQQ", 1, 0, MEMORY_BYTES, 0, 0), [self.memory_fd])
        self.post(SET_VRING_NUM, struct.pack("=II", 0, RING_SIZE))
        self.post(SET_VRING_BASE, struct.pack("=II", 0, self.count_replies()))
        self.post(SET_VRING_ADDR, struct.pack("=IIQQQQ", 0, 0, DESC, USED, AVAIL, 0))
        self.post(SET_VRING_CALL, bytes(8), [self.call])
        self.post(SET_VRING_KICK, bytes(8), [self.kick])
        self.post(SET_VRING_ENABLE, struct.pack("=II", 0, 1))
        self.query(GET_FEATURES)  # all of the above has been handled

    def close(self):
        """Waits until the server has left the ring. A forked process may have a copy of the socket."""
        self.s.shutdown(socket.SHUT_WR)
        self.s.recv(1)
        self.s.close()

    def count_replies(self):
        return struct.unpack_from("<H", self.memory, USED + 2)[0]

    def send(self, command, offset, length, data=b""):
        """Each entry of the available ring stays 0, the head of the only chain."""
        self.read_length = length if command == READ else 0
        struct.pack_into("<I4xQ", self.memory, HEADER, command, offset // SECTOR)
        self.memory[DATA:DATA + length] = data or b"\xff" * length
        self.memory[STATUS] = 0xff
        chain = (HEADER, 16, NEXT), (DATA, length, NEXT if data else NEXT | DEVICE_WRITES), (STATUS, 1, DEVICE_WRITES)
        for i, descriptor in enumerate(chain):
            struct.pack_into("<QIHH", self.memory, DESC + 16 * i, *descriptor, i + 1)
        self.sent = (self.sent + 1) % 65536
        # struct.pack_into() would first clear the index, while the server polls it.
        memoryview(self.memory).cast("H")[AVAIL // 2 + 1] = self.sent
        os.eventfd_write(self.kick, 1)

    def has_reply(self, seconds):
        while self.count_replies() != self.sent:
            readable = select.select([self.call, self.s], [], [], seconds)[0]
            if not readable:
                return False
            if self.call not in readable:
                raise OSError("the server hung up")
            os.eventfd_read(self.call)
        return True

    def reply(self):
        """Wait for the reply: status, data."""
        if not self.has_reply(self.timeout):
            raise TimeoutError("no reply")
        status = self.memory[STATUS]
        return status, b"" if status else self.memory[DATA:DATA + self.read_length]
