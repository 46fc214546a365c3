# SPDX-License-Identifier: BSD-2-Clause
"""A small NBD client on a Unix socket: old style handshake, simple replies, requests in flight."""
import os
import select
import socket
import struct

GREETING = b"NBDMAGICIHAVEOPT"
EXPORT_NAME, REQUEST, SIMPLE_REPLY = 1, 0x25609513, 0x67446698
READ, WRITE, FLUSH = 0, 1, 3


def connect_as_new_process(s, path):
    """The export identifies a client by the process that has called connect()."""
    pid = os.fork()
    if not pid:
        os._exit(s.connect_ex(path))
    error = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if error:
        raise OSError(error, os.strerror(error))


class Client:
    """Errors of the connection are OSError; the connection is of no use afterwards."""

    def __init__(self, path, export=b"vol0", timeout=30, connect=socket.socket.connect):
        self.s = socket.socket(socket.AF_UNIX)
        self.s.settimeout(timeout)
        self.unread = bytearray()
        try:
            connect(self.s, path)
            if self.receive(16) != GREETING:
                raise OSError("not an NBD server")
            flags = struct.unpack(">H", self.receive(2))[0]
            if flags & 3 != 3:
                raise OSError("server without fixed newstyle or no-zeroes")
            self.s.sendall(struct.pack(">IQII", 3, 0x49484156454F5054, EXPORT_NAME, len(export)) + export)
            self.size, self.flags = struct.unpack(">QH", self.receive(10))
        except OSError:
            self.s.close()
            raise
        self.lengths = {}  # of reads in flight, by cookie

    def close(self):
        self.s.close()

    def read_more(self, most):
        part = self.s.recv(most)
        if not part:
            raise OSError("the server hung up")
        self.unread += part

    def receive(self, n):
        while len(self.unread) < n:
            self.read_more(n - len(self.unread))
        data = bytes(self.unread[:n])
        del self.unread[:n]
        return data

    def send(self, command, offset, length, cookie, data=b"", flags=0):
        if command == READ:
            self.lengths[cookie] = length
        rest = memoryview(struct.pack(">IHHQQI", REQUEST, flags, command, cookie, offset, length) + data)
        # A server such as nbdkit reads no request while it cannot write a reply.
        while rest:
            readable, writable, _ = select.select([self.s], [self.s], [], self.s.gettimeout())
            if writable:
                rest = rest[self.s.send(rest):]
            elif readable:
                self.read_more(1 << 16)
            else:
                raise TimeoutError("the server reads no requests")

    def reply(self):
        """Wait for any reply: cookie, error, data."""
        magic, error, cookie = struct.unpack(">IIQ", self.receive(16))
        if magic != SIMPLE_REPLY:
            raise OSError("a reply without magic")
        length = self.lengths.pop(cookie, 0)
        return cookie, error, self.receive(length) if not error else b""

    def request(self, command, offset, length, data=b"", flags=0):
        """One request and its reply: error, data."""
        self.send(command, offset, length, 1, data, flags)
        cookie, error, data = self.reply()
        if cookie != 1:
            raise OSError("a reply to another request")
        return error, data
