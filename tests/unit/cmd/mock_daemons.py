#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Control sockets of daemons that are well, hang, die while they are asked, or answer nonsense.

Usage: mock_daemons.py DIR      prints "ready" once all of them can be asked
"""
import json
import os
import socket
import sys
import threading
import time

STORE = {"slots": 1000, "slots_free": 250, "shards": 1, "failed": False, "no_space": False}


def answer(kind: str, conn: socket.socket) -> None:
    with conn:
        question = json.loads(conn.makefile().readline())
        if kind == "hangs":
            time.sleep(3600)
        elif kind == "dies":
            conn.sendall(b'{"kind":"node","na')
        elif kind == "babbles":
            conn.sendall(b"\x00\xffnonsense")
        elif kind == "well":
            said = {"status": {"uptime_ms": 5000, "store": STORE}, "stats": {"net": {"rx_packets": 42}}}
            conn.sendall(json.dumps(said[question["cmd"]]).encode())


def serve(directory: str, kind: str) -> None:
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(os.path.join(directory, f"node-{kind}.sock"))
    if kind == "gone":
        listener.close()
        return
    listener.listen(64)

    def accept() -> None:
        while True:
            threading.Thread(target=answer, args=(kind, listener.accept()[0]), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()


for name in ("well", "hangs", "dies", "babbles", "gone"):
    serve(sys.argv[1], name)
print("ready", flush=True)
time.sleep(3600)
