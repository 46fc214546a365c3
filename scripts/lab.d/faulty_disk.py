# SPDX-License-Identifier: BSD-2-Clause
"""A FUSE file whose reads and writes can be delayed at run time: IMAGE MOUNT-POINT DELAY-FILE [--flushes]

DELAY-FILE holds the milliseconds of a read and of a write; `inf` hangs. Without it there is no delay.
A third number, unless 0, limits the requests per second. With --flushes, a fourth is the milliseconds of a flush.
DELAY-FILE.fail selects requests that fail: `all`, `reads`, `writes`, `once` (one write) or `bytes FROM TO` (reads).
Requests wait concurrently, and a change also applies to those that already wait.
The structures are those of <linux/fuse.h>, protocol 7.28.
"""
import ctypes
import errno
import os
import select
import stat
import struct
import subprocess
import sys
import time
from collections import deque

GETATTR, OPEN, READ, WRITE, STATFS, RELEASE, FSYNC, INIT, INTERRUPT, FALLOCATE = 3, 14, 15, 16, 17, 18, 20, 26, 36, 43
ASYNC_READ, BIG_WRITES, ASYNC_DIO, MAX_PAGES = 1, 1 << 5, 1 << 15, 1 << 22
FOPEN_DIRECT_IO = 1
HEADER = 40  # struct fuse_in_header; struct fuse_write_in has the same size
IO_MAX = 1 << 20
libc = ctypes.CDLL(None, use_errno=True)


def execute(image: int, opcode: int, body: bytes) -> bytes:
    if opcode in (READ, WRITE):
        offset, size = struct.unpack_from("=8xQI", body)
        if opcode == READ:
            return os.pread(image, size, offset)
        return struct.pack("=I4x", os.pwrite(image, body[HEADER:], offset))
    if opcode == FALLOCATE:
        offset, size, mode = struct.unpack_from("=8xQQI", body)
        if libc.fallocate64(image, mode, ctypes.c_int64(offset), ctypes.c_int64(size)):
            raise OSError(ctypes.get_errno(), "fallocate")
        return b""
    if opcode == INIT:  # a high limit of background requests, so that hung writes do not block reads
        return struct.pack("=4I2H2IH34x", 7, 28, 0, ASYNC_READ | BIG_WRITES | ASYNC_DIO | MAX_PAGES,
                           4096, 4096, IO_MAX, 1, IO_MAX // 4096)
    if opcode == GETATTR:
        return struct.pack("=Q8x2Q44x2I20x", 3600, 1, os.fstat(image).st_size, stat.S_IFREG | 0o600, 1)
    if opcode == OPEN:
        return struct.pack("=8xI4x", FOPEN_DIRECT_IO)
    if opcode == STATFS:
        return struct.pack("=40xI36x", 4096)
    if opcode in (RELEASE, FSYNC):
        return b""
    raise OSError(errno.ENOSYS, "not implemented")


def must_fail(path: str, request: bytes) -> bool:
    try:
        with open(path, encoding="ascii") as f:
            kind, *bounds = f.read().split()
    except FileNotFoundError:
        return False
    opcode, offset, size = struct.unpack_from("=4xI40xQI", request)
    if kind == "bytes":
        return bool(opcode == READ and offset < int(bounds[1]) and offset + size > int(bounds[0]))
    if kind == "once" and opcode == WRITE:
        os.remove(path)
    return kind == "all" or (kind == "reads") == (opcode == READ)


def refuse(fuse: int, request: bytes, error: int) -> None:
    os.write(fuse, struct.pack("=Ii", 16, -error) + request[8:16])


def reply(fuse: int, image: int, request: bytes) -> None:
    opcode, unique = struct.unpack_from("=4xIQ", request)
    try:
        error, data = 0, execute(image, opcode, request[HEADER:])
    except OSError as e:
        error, data = e.errno or errno.EIO, b""
    os.writev(fuse, [struct.pack("=IiQ", 16 + len(data), -error, unique), data])


def read_delays(path: str) -> tuple[list[float], float]:
    """Seconds of a read, a write and a flush, and between two requests."""
    try:
        with open(path, "rb", buffering=0) as f:
            numbers = [float(n) for n in f.read().split()]
    except FileNotFoundError:
        numbers = []
    read, write, iops, flush = (numbers + [0] * 4)[:4]
    return [read / 1000, write / 1000, flush / 1000], 1 / iops if iops else 0


def main(image_path: str, mount_point: str, delay_file: str, *options: str) -> None:
    image, fuse = os.open(image_path, os.O_RDWR), os.open("/dev/fuse", os.O_RDWR)
    subprocess.run(["mount", "-i", "-t", "fuse", "-o", f"fd={fuse},rootmode=100000,user_id=0,group_id=0",
                    "xbdlab", mount_point], pass_fds=[fuse], check=True)
    print("ready", flush=True)
    queues: dict[int, deque[tuple[float, bytes]]] = {READ: deque(), WRITE: deque()}
    if "--flushes" in options:
        queues[FSYNC] = deque()
    free_at = 0.0
    while True:
        delays, gap = read_delays(delay_file)
        timeout = None
        while due := [(queue[0][0] + delay, opcode) for (opcode, queue), delay in zip(queues.items(), delays) if queue]:
            at, opcode = min(due)
            at = max(at, free_at) if gap else at
            if at > time.monotonic():  # wake up in time to notice a new delay
                timeout = max(0, min(0.05, at - time.monotonic()))
                break
            request = queues[opcode].popleft()[1]
            if opcode != FSYNC and must_fail(delay_file + ".fail", request):
                refuse(fuse, request, errno.EIO)
            else:
                reply(fuse, image, request)
            free_at = at + gap
        if select.select([fuse], [], [], timeout)[0]:
            request = os.read(fuse, IO_MAX + 4096)
            opcode = struct.unpack_from("=4xI", request)[0]
            if opcode in queues:
                queues[opcode].append((time.monotonic(), request))
            elif opcode == FSYNC:  # the kernel then completes all flushes itself, so none blocks the loop device's reads
                refuse(fuse, request, errno.ENOSYS)
            elif opcode != INTERRUPT:
                reply(fuse, image, request)


if __name__ == "__main__":
    main(*sys.argv[1:])
