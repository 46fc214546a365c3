# SPDX-License-Identifier: BSD-2-Clause
"""A local TCP proxy that delays the start of each connection: delay_connections.py PORT TARGET-PORT SECONDS"""
import contextlib
import select
import socket
import socketserver
import sys
import time


class Handler(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        time.sleep(float(sys.argv[3]))
        with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", int(sys.argv[2]))) as target:
            peers = {self.request: target, target: self.request}
            while True:
                source = select.select(list(peers), [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                peers[source].sendall(data)


server = socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler)
print("ready", flush=True)
server.serve_forever()
