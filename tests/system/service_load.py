# SPDX-License-Identifier: BSD-2-Clause
"""Verified load by clients that never reconnect: fio, and guests that boot migration_guest.s."""
import json
import subprocess
import sys
import time

from qemu_machine import Qemu


def expect(holds, what):
    if not holds:
        sys.exit(f"FAIL: {what}")


class Guest(Qemu):
    def __init__(self, *options):
        super().__init__(*options)
        self.await_writes()
        self.last, self.moved, self.pause = 0, time.monotonic(), 0.0

    def count(self):
        words = self.call("human-monitor-command", {"command-line": "xp /2wu 0x7000"}).split()
        if int(words[2]):
            sys.exit(f"FAIL: a guest has met an error or a lost write after {words[1]} writes")
        return int(words[1])

    def sample(self, is_first):
        count, now = self.count(), time.monotonic()
        if count != self.last or is_first:
            self.pause = max(self.pause, 0 if is_first else now - self.moved)
            self.last, self.moved = count, now


def start_fio(run_dir, directory, *options):
    """On 8 MiB of the volume libnbd."""
    return subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", "fio", "--name=verify", "--ioengine=nbd", "--thread",
         f"--uri=nbd+unix:///libnbd?socket={run_dir}/libnbd.nbd", "--rw=randwrite", "--bsrange=4k-128k", "--iodepth=16",
         "--verify=crc32c", "--verify_fatal=1", "--verify_backlog=64", "--verify_state_save=0", "--size=8M",
         "--time_based", "--runtime=1h", "--thinktime=10ms", "--thinktime_blocks=16", "--thinktime_blocks_type=issue",
         "--output-format=json", f"--output={directory}/report", f"--aux-path={directory}",
         f"--trigger-file={directory}/stop", *options])


def stop_fio(fio, directory):
    expect(fio.poll() is None, "fio has ended early")
    with open(f"{directory}/stop", "w", encoding="ascii"):
        pass
    expect(not fio.wait(), "fio has met an error or wrong data")
    with open(f"{directory}/report", encoding="ascii") as f:
        text = f.read()
    job = json.JSONDecoder().raw_decode(text[text.index("{"):])[0]["jobs"][0]
    expect(job["write"]["total_ios"] and job["read"]["total_ios"], "fio has verified nothing")
    return max(job[kind]["lat_ns"]["max"] for kind in ("read", "write")) / 1e9
