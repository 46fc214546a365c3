# SPDX-License-Identifier: BSD-2-Clause
"""Prints the SHA-256 of an image's size, and of its blocks that are not zero with their offsets. Skips holes."""
import errno
import hashlib
import os
import sys

BLOCK = 4096
fd = os.open(sys.argv[1], os.O_RDONLY)
digest = hashlib.sha256(b"%d\n" % os.fstat(fd).st_size)
end = 0
try:
    while True:
        start = os.lseek(fd, end, os.SEEK_DATA) // BLOCK * BLOCK
        end = -(-os.lseek(fd, start + BLOCK - 1, os.SEEK_HOLE) // BLOCK) * BLOCK
        for at in range(start, end, BLOCK):
            block = os.pread(fd, BLOCK, at)
            if block != bytes(len(block)):
                digest.update(b"%d\n" % at + block)
except OSError as e:
    if e.errno != errno.ENXIO:
        raise
print(digest.hexdigest())
