# SPDX-License-Identifier: BSD-2-Clause
"""Restarts each unit of unit.py twice, beside fio and a vhost-user guest: RUN-DIR PID:OUTPUT..."""
import os
import re
import signal
import sys
import tempfile
import time

from qemu_machine import vhost_options
from service_load import Guest, expect, start_fio, stop_fio


def count_starts(output):
    with open(output, encoding="ascii") as f:
        return len(re.findall(r"^ready \d", f.read(), re.M))


with tempfile.TemporaryDirectory() as directory:
    fio = start_fio(sys.argv[1], directory)
    guest = Guest(*vhost_options(f"{sys.argv[1]}/running.vhost", 16, reconnects=False))
    for pid, output in 2 * [unit.split(":", 1) for unit in sys.argv[2:]]:
        before, end = count_starts(output), time.monotonic() + 60
        os.kill(int(pid), signal.SIGHUP)
        while count_starts(output) == before:
            expect(time.monotonic() < end, f"{output} does not start again")
            time.sleep(0.02)
        guest.await_writes()
    guest.end()
    stop_fio(fio, directory)
