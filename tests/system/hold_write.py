# SPDX-License-Identifier: BSD-2-Clause
"""A relay for one NVMe/TCP path: LISTEN-ADDRESS TARGET-ADDRESS. It keeps the first write, and resets the client's side
of both queues. At SIGUSR1 it delivers that write, and ends. Prints "ready" and "held"."""
import select
import signal
import socket
import struct
import sys

signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
listener = socket.create_server((sys.argv[1], 4420))
peers, unread = {}, {}


def is_write(pdu):
    return pdu[0] == 4 and pdu[8] == 1


def relay():
    """Returns the server's socket and the write."""
    while True:
        for s in select.select([listener, *peers], [], [])[0]:
            if s is listener:
                client, server = s.accept()[0], socket.create_connection((sys.argv[2], 4420))
                peers.update({client: server, server: client})
                unread[client] = b""
                continue
            data = s.recv(1 << 20)
            assert data, "a connection has ended before the first write"
            if s not in unread:
                peers[s].sendall(data)
                continue
            data = unread[s] + data
            while len(data) >= 8 and len(data) >= (length := struct.unpack_from("<I", data, 4)[0]):
                if is_write(data):
                    return peers[s], data[:length]
                peers[s].sendall(data[:length])
                data = data[length:]
            unread[s] = data


print("ready", flush=True)
target, write = relay()
listener.close()
for client in unread:
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()
print("held", flush=True)
signal.sigwait([signal.SIGUSR1])
try:
    target.sendall(write)
    target.settimeout(10)
    target.recv(1)
except ConnectionError:
    pass
