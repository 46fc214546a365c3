# SPDX-License-Identifier: BSD-2-Clause
"""What clients of two exporting hosts meet: CASE SOCKET-OF-THE-OWNER SOCKET-OF-THE-STANDBY [ARGUMENT...]"""
import contextlib
import errno
import os
import select
import signal
import socket
import statistics
import struct
import sys
import time

from nbd_client import FLUSH, READ, WRITE, Client, connect_as_new_process

BLOCK, DEPTH = 4096, 32
BASE = 8 << 20  # beside the blocks of checker.py


def content(number):
    return struct.pack("<Q", number) * (BLOCK // 8)


def check(holds, text):
    if not holds:
        sys.exit(f"FAIL: {text}")


def send_writes(client, number):
    for i in range(DEPTH):
        client.send(WRITE, BASE + i * BLOCK, BLOCK, i, content(number))


def take_errors(client):
    return {client.reply()[1] for _ in range(DEPTH)}


def write(client, number):
    send_writes(client, number)
    check(take_errors(client) == {0}, f"write {number} fails")


def expect(client, number):
    check(client.request(READ, BASE, DEPTH * BLOCK) == (0, content(number) * DEPTH), f"write {number} is not there")


def is_answered(client, seconds):
    return bool(select.select([client.s], [], [], seconds)[0])


def handover(here, there, rounds, median_ms):
    """The client moves from host to host, as a migrating machine does."""
    pauses, old = [], Client(here)
    for number in range(1, int(rounds) + 1):
        new = Client(there)
        for _ in range(20):
            write(old, number)
        began = time.monotonic()
        expect(new, number)
        pauses.append((time.monotonic() - began) * 1000)
        check(old.request(FLUSH, 0, 0)[0] == 0, "a flush fails at the host that has handed over")
        old.close()
        old, here, there = new, there, here
    print(f"handover: {rounds} times, median {statistics.median(pauses):.1f} ms, longest {max(pauses):.1f} ms")
    check(statistics.median(pauses) < int(median_ms) and max(pauses) < int(median_ms) + 1000, "that takes too long")


def blip(here, there, owner):
    """The standby takes over from a host that only hangs. Its client notices nothing but a pause."""
    client = Client(here)
    write(client, 101)
    client.s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)  # room for all writes
    os.kill(int(owner), signal.SIGSTOP)
    send_writes(client, 102)
    check(Client(there).request(READ, 0, BLOCK)[0] == 0, "the standby does not take over")
    os.kill(int(owner), signal.SIGCONT)
    check(take_errors(client) == {0}, "requests fail though nobody else has written")
    expect(client, 102)


def old_writer(here, there, standby):
    """A client that wrote before another host did never writes again, even when that host is gone."""
    old, second, new = Client(here), Client(here), Client(there)
    write(old, 201)
    write(new, 202)
    send_writes(second, 203)
    send_writes(old, 203)
    check(is_answered(old, 10), "an old writer waits while another host has the volume")
    check(take_errors(old) | take_errors(second) == {errno.ESHUTDOWN}, "an old writer gets no error")
    write(new, 204)
    os.kill(int(standby), signal.SIGKILL)
    expect(Client(here, connect=connect_as_new_process), 204)
    check(Client(here).request(WRITE, BASE, BLOCK, content(205))[0] == errno.ESHUTDOWN, "an old writer reconnects")
    send_writes(old, 205)
    check(take_errors(old) == {errno.ESHUTDOWN}, "an old writer writes when the volume has returned")


def gave_up(here, there, owner):
    """What a client has left at a standby that is not named does not run when that takes over."""
    gone, client = Client(there), Client(here)
    send_writes(gone, 301)
    check(not is_answered(gone, 2), "a standby that is not named has got the volume")
    write(client, 302)
    waiting = [Client(there), Client(there)]
    for waits in waiting:
        waits.send(READ, BASE, BLOCK, 1)
        waits.s.shutdown(socket.SHUT_WR)
    gone.close()
    os.kill(int(owner), signal.SIGKILL)
    for waits in waiting:
        check(waits.reply() == (1, 0, content(302)), "a request that was held is not answered")
    expect(Client(there), 302)


def take_if_unused(control_socket):
    """The socket disappears when its export gets the volume."""
    with socket.socket(socket.AF_UNIX) as s, contextlib.suppress(FileNotFoundError, ConnectionError):
        s.connect(control_socket)
        s.sendall(b'{"cmd":"take","if_unused":true}\n')
        s.recv(4096)


{f.__name__: f for f in (handover, blip, old_writer, gave_up, take_if_unused)}[sys.argv[1]](*sys.argv[2:])
