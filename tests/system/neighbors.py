# SPDX-License-Identifier: BSD-2-Clause
"""Clients of the volumes of one worker: ROLE SOCKET

probe        writes and reads back, one request at a time. For each line on its input it prints the number of requests
             since the line before, and the longest of them in milliseconds
never_reads  requests much data by NBD, and takes none of it
handshake    stops within an NBD option
vhost        stops within a vhost-user message

The last three print a line when they are stuck, and stay so.
"""
import select
import signal
import socket
import struct
import sys
import time

from nbd_client import GREETING, READ, REQUEST, WRITE, Client

SET_MEM_TABLE = 5


def probe(path):
    client, count, longest = Client(path, b""), 0, 0.0
    for number in range(1 << 60):
        data, offset = struct.pack("<Q", number) * 512, number % 256 * 4096
        for command, payload, expected in (WRITE, data, b""), (READ, b"", data):
            began = time.monotonic()
            if client.request(command, offset, len(data), payload) != (0, expected):
                sys.exit("probe: an error, or wrong data")
            count, longest = count + 1, max(longest, time.monotonic() - began)
        if select.select([sys.stdin], [], [], 0.001)[0]:
            if not sys.stdin.readline():
                return
            print(count, int(longest * 1000), flush=True)
            count, longest = 0, 0.0


def connect(path):
    s = socket.socket(socket.AF_UNIX)
    s.connect(path)
    return s


def stay():
    print("stuck", flush=True)
    signal.pause()


def never_reads(path):
    client = Client(path, b"")
    client.s.sendall(b"".join(struct.pack(">IHHQQI", REQUEST, 0, READ, n, 0, 64 << 10) for n in range(1024)))
    client.s.recv(1, socket.MSG_PEEK)
    stay()


def handshake(path):
    s = connect(path)
    assert s.recv(18, socket.MSG_WAITALL).startswith(GREETING)
    s.sendall(struct.pack(">I8sII", 3, b"IHAVEOPT", 1, 100) + b"half a name")
    stay()


def vhost(path):
    in_header, in_payload = connect(path), connect(path)
    in_payload.sendall(struct.pack("=III", SET_MEM_TABLE, 1, 40) + bytes(8))
    in_header.sendall(struct.pack("=I", SET_MEM_TABLE))
    stay()


{role.__name__: role for role in (probe, never_reads, handshake, vhost)}[sys.argv[1]](sys.argv[2])
