# SPDX-License-Identifier: BSD-2-Clause
"""A small NVMe/TCP client, with one request in flight. Unlike Linux, it can also break the protocol."""
import base64
import hashlib
import hmac
import re
import socket
import struct
import threading
import time

DISCOVERY = "nqn.2014-08.org.nvmexpress.discovery"
UUID_NQN = "nqn.2014-08.org.nvmexpress:uuid:"
WRITE, READ, WRITE_ZEROES, DATASET_MANAGEMENT = 1, 2, 8, 9
GET_LOG_PAGE, IDENTIFY, KEEP_ALIVE, FABRICS = 2, 6, 0x18, 0x7f
CONNECT, AUTH_SEND, AUTH_RECEIVE = 1, 5, 6
INVALID_HOST, NOT_ALLOWED, BUSY, INACCESSIBLE, INTERRUPTED = 0x4184, 0x184, 0x181, 0x302, 0x21


class Refused(Exception):
    """args[0] is the status of a command. A connection that ends is an OSError."""


class Identity:
    """From the script of xbd volume publish."""

    def __init__(self, script):
        self.nqn = re.search("^nqn=(.*)", script, re.M)[1]
        secret = re.search("^secret=DHHC-1:00:(.*):", script, re.M)
        self.secret = secret and base64.b64decode(secret[1])[:32]
        volumes = re.search("^volumes='([^']*)'", script, re.M)[1]
        self.uuids, self.subsystems = dict(map(str.split, volumes.splitlines())), {}

    def find_subsystem(self, address, volume, source=None):
        """It keeps the first name that a portal lists, as a controller of Linux does."""
        plain = UUID_NQN + self.uuids[volume]
        if volume not in self.subsystems:
            for subsystem, _ in discover(address, self, source):
                if subsystem.startswith(plain):
                    self.subsystems[volume] = subsystem
        return self.subsystems.get(volume, plain)


class Queue:
    def __init__(self, address, port=4420, source=None):
        self.s = socket.create_connection((address, port), 30, source and (source, 0))
        self.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.lock = threading.Lock()
        self.s.sendall(struct.pack("<BBBBI120x", 0, 0, 128, 0, 128))
        self.receive_pdu()

    def receive(self, n):
        data = b""
        while len(data) < n:
            part = self.s.recv(n - len(data))
            if not part:
                raise ConnectionResetError("the server hung up")
            data += part
        return data

    def receive_pdu(self):
        head = self.receive(8)
        return head + self.receive(struct.unpack_from("<I", head, 4)[0] - 8)

    def send(self, opcode, nsid, dwords=(), data=b"", length=0):
        sqe = struct.pack("<BBHI24xI3xB6I", opcode, 0x40, 1, nsid, len(data) or length, 1 if data else 0x5a,
                          *dwords, *[0] * (6 - len(dwords)))
        self.s.sendall(struct.pack("<BBBBI", 4, 0, 72, 72 if data else 0, 72 + len(data)) + sqe + data)

    def run(self, opcode, nsid, dwords=(), data=b"", length=0):
        """Returns the result and the data."""
        with self.lock:
            self.send(opcode, nsid, dwords, data, length)
            received = b""
            while (pdu := self.receive_pdu())[0] == 7:
                received += pdu[pdu[3]:]
        result, status = struct.unpack_from("<Q6xH", pdu, 8)
        if status:
            raise Refused(status >> 1)
        return result, received

    def connect(self, nqn, subsystem, controller=None, keep_alive_ms=3000):
        """An I/O queue has a controller. Returns the result, whose low bits are the controller's ID."""
        data = struct.pack("<16xH238x256s256s256x", controller or 0xffff, subsystem.encode(), nqn.encode())
        return self.run(FABRICS, CONNECT, (bool(controller) << 16, 31, keep_alive_ms), data)[0]

    def authenticate(self, identity, subsystem):
        protocol = (0xe9010100,)
        self.run(FABRICS, AUTH_SEND, protocol, struct.pack("<4xHBB4B30s30s", 7, 0, 1, 1, 0, 1, 1, b"\1", b"\0"))
        message = self.run(FABRICS, AUTH_RECEIVE, protocol, length=4096)[1]
        text = message[16:48] + message[12:16] + struct.pack("<HB", 7, 0) + f"HostHost{identity.nqn}\0{subsystem}".encode()
        proof = hmac.digest(identity.secret, text, hashlib.sha256)
        self.run(FABRICS, AUTH_SEND, protocol, struct.pack("<BB2xHB9x32s32x", 1, 2, 7, 32, proof))
        self.run(FABRICS, AUTH_RECEIVE, protocol, length=4096)

    def log_in(self, identity, subsystem, controller=None, keep_alive_ms=3000):
        result = self.connect(identity.nqn, subsystem, controller, keep_alive_ms)
        if result >> 17 & 1:
            self.authenticate(identity, subsystem)
        return result & 0xffff

    def read_log(self, page, length):
        return self.run(GET_LOG_PAGE, 0, (page | (length // 4 - 1) << 16,), length=length)[1]


def discover(address, identity, source=None):
    """A list of (subsystem, address)."""
    q = Queue(address, 8009, source)
    with q.s:
        q.log_in(identity, DISCOVERY)
        count = struct.unpack_from("<8xQ", q.read_log(0x70, 1024))[0]
        log = q.read_log(0x70, 1024 * (count + 1))
    return [(log[at + 256:at + 512].rstrip(b"\0").decode(), log[at + 512:at + 768].strip().decode())
            for at in range(1024, len(log), 1024)]


class Controller:
    """A path. A thread keeps it alive until it is abandoned."""

    def __init__(self, address, identity, volume, source=None, keep_alive_ms=10000):
        subsystem = identity.find_subsystem(address, volume, source)
        self.admin = Queue(address, source=source)
        self.id = self.admin.log_in(identity, subsystem, None, keep_alive_ms)
        namespace = self.identify()
        self.block = 1 << namespace[130]
        self.io = Queue(address, source=source)
        self.io.log_in(identity, subsystem, self.id)
        self.is_abandoned = False
        threading.Thread(target=self.keep_alive, daemon=True).start()

    def keep_alive(self):
        try:
            while not self.is_abandoned:
                self.admin.run(KEEP_ALIVE, 0)
                time.sleep(0.3)
        except OSError:
            pass

    def close(self):
        self.is_abandoned = True
        self.io.s.close()
        self.admin.s.close()

    def identify(self):
        """A standby withholds the page while it may have missed a resize."""
        end = time.monotonic() + 40
        while True:
            try:
                return self.admin.run(IDENTIFY, 1, length=4096)[1]
            except Refused as e:
                if e.args[0] != INTERRUPTED or time.monotonic() > end:
                    raise
            time.sleep(0.05)

    def size(self):
        return struct.unpack_from("<Q", self.identify())[0] * self.block

    def is_active(self):
        return self.admin.read_log(0x0c, 52)[32] == 1

    def await_active(self):
        end = time.monotonic() + 40
        while not self.is_active():
            assert time.monotonic() < end, "the path stays inaccessible"
            time.sleep(0.05)
        return self

    def range(self, offset, length):
        return offset // self.block, 0, length // self.block - 1

    def write(self, offset, data):
        self.io.run(WRITE, 1, self.range(offset, len(data)), data)

    def read(self, offset, length):
        return self.io.run(READ, 1, self.range(offset, length), length=length)[1]

    def zero(self, offset, length):
        self.io.run(WRITE_ZEROES, 1, self.range(offset, length))

    def discard(self, offset, length):
        self.io.run(DATASET_MANAGEMENT, 1, (0, 4), struct.pack("<4xIQ", length // self.block, offset // self.block))
