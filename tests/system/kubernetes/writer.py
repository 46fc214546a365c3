# SPDX-License-Identifier: BSD-2-Clause
"""Appends unique lines to a volume. Once a line is durable, it is also recorded on the node."""
import os
import signal
import sys
import time
import uuid

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
log = os.open("/data/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
with open("/test/acknowledged", "ab", buffering=0) as acknowledged:
    while True:
        line = f"{uuid.uuid4()}\n".encode()
        assert os.write(log, line) == len(line)
        acknowledged.write(line)
        time.sleep(0.2)
