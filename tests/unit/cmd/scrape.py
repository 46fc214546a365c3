#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Scrapes `xbd metrics` as well and as badly as clients can. Usage: scrape.py PORT"""
import concurrent.futures
import http.client
import socket
import sys
import time

PORT = int(sys.argv[1])
LIMIT_S = 6  # two daemons' limits, and a slow machine


def scrape(path: str = "/metrics") -> tuple[int, str]:
    conn = http.client.HTTPConnection("127.0.0.1", PORT, timeout=30)
    conn.request("GET", path)
    r = conn.getresponse()
    text = r.read().decode()
    conn.close()
    return r.status, text


def check(what: str, holds: bool) -> None:
    if not holds:
        sys.exit(f"FAIL: {what}")


def timed(what: str, count: int) -> None:
    """So many scrapes at once are all answered in time, with the daemon that is well."""
    begin = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        for status, text in pool.map(lambda _: scrape(), range(count)):
            check(f"{what}: status {status}", status == 200)
            check(f"{what}: the good daemon is missing", 'xbd_net_rx_packets_total{node="well"} 42\n' in text)
            for bad in ("hangs", "dies", "babbles", "gone"):
                check(f"{what}: {bad} is not reported", f'xbd_up{{node="{bad}"}} 0\n' in text)
    took = time.monotonic() - begin
    check(f"{what}: took {took:.1f} s", took < LIMIT_S)
    print(f"{what}: {took:.1f} s")


timed("one scrape", 1)
timed("20 scrapes at once", 20)
check("another path is found", scrape("/other")[0] == 404)

# Clients that say nothing, that say half, that leave at once, and one that never reads.
idle = [socket.create_connection(("127.0.0.1", PORT)) for _ in range(100)]
for s in idle[:50]:
    try:
        s.sendall(b"GET /met")
    except OSError:
        pass  # it had to make room
for s in idle[50:60]:
    s.close()
deaf = socket.socket()
deaf.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024)
deaf.connect(("127.0.0.1", PORT))
deaf.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
timed("beside 100 idle clients", 1)

tls = socket.create_connection(("127.0.0.1", PORT), timeout=5)
tls.sendall(b"\x16\x03\x01\x02\x00\x01")
check("TLS is not refused", tls.recv(100).startswith(b"HTTP/1.1 400"))
