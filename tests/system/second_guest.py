# SPDX-License-Identifier: BSD-2-Clause
"""A second guest reads and then writes beside a running one: SOCKET-OF-THE-OWNER SOCKET-OF-THE-STANDBY
Prints a line when its write waits, and ends the first guest when a line arrives."""
import errno
import select
import sys
import threading
import time

from nbd_client import READ, WRITE, Client

BLOCK = 4096
FIRST, SECOND = b"1" * BLOCK, b"2" * BLOCK
running, second = Client(sys.argv[1]), Client(sys.argv[2])
paused = threading.Event()
writes: list[tuple[int, float]] = []


def check(holds, text):
    if not holds:
        sys.exit(f"FAIL: {text}")


def write():
    began = time.monotonic()
    writes.append((running.request(WRITE, 0, BLOCK, FIRST)[0], time.monotonic() - began))


def run_first_guest():
    while not paused.wait(0.01):
        write()


def is_answered():
    return bool(select.select([second.s], [], [], 1)[0])


write()
guest = threading.Thread(target=run_first_guest, daemon=True)
guest.start()
for _ in range(3):
    check(second.request(READ, 0, BLOCK) == (0, FIRST), "the second guest cannot read")
second.send(WRITE, 0, BLOCK, 1, SECOND)
check(not is_answered(), "the second guest's write does not wait")
print("waiting", flush=True)
sys.stdin.readline()
paused.set()
guest.join()
check(not is_answered(), "the second guest writes while the first is paused")
write()
check(not any(error for error, _ in writes), "the running guest gets errors")
running.close()
check(second.reply()[1] == errno.ESHUTDOWN, "the second guest writes after the first has stopped")
print(f"the running guest: {len(writes)} writes, the longest took {max(s for _, s in writes) * 1000:.0f} ms", file=sys.stderr)
