# SPDX-License-Identifier: BSD-2-Clause
"""An idle guest: stays connected to the NBD sockets PATH..., so that the export service keeps their volumes open.

Prints "ready" once it has them all. It reconnects, and gives up a volume that is refused or no longer offered."""
import select
import socket
import struct
import sys

CLIENT_FLAGS, OPTION_GO, REPLY_ACK, REPLY_ERROR = 3, 7, 1, 1 << 31


def receive(s: socket.socket, length: int) -> bytes:
    data = s.recv(length, socket.MSG_WAITALL) if length else b""
    if len(data) < length:
        raise ConnectionResetError
    return data


def connect(path: str) -> socket.socket:
    while True:
        s = socket.socket(socket.AF_UNIX)
        s.connect(path)
        try:
            receive(s, 18)
            s.sendall(struct.pack(">I8sIIIH", CLIENT_FLAGS, b"IHAVEOPT", OPTION_GO, 6, 0, 0))
            while True:
                kind, length = struct.unpack(">12xII", receive(s, 20))
                text = receive(s, length)
                if kind == REPLY_ACK:
                    return s
                if kind & REPLY_ERROR:
                    raise OSError(text.decode(errors="replace"))
        except (ConnectionResetError, BrokenPipeError):
            s.close()


paths = {connect(path): path for path in sys.argv[1:]}
print("ready", flush=True)
while paths:
    for broken in select.select(list(paths), [], [])[0]:
        lost = paths.pop(broken)
        broken.close()
        try:
            paths[connect(lost)] = lost
        except OSError as error:
            print(f"{lost}: {error}", flush=True)
