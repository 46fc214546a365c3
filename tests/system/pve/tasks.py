# SPDX-License-Identifier: BSD-2-Clause
"""Parallel tasks that activate, use and deactivate the same disks in random order, for scenarios.py."""
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from proxmox import Task, expect

TASKS = 4
PATTERN = 9


class Worker:
    """One task after the other. Whatever a task was given must work until that task itself has used it or given it up."""

    def __init__(self, host, seed, readable, mappable):
        self.host, self.random, self.readable, self.mappable = host, random.Random(seed), readable, mappable
        self.reads = self.kills = 0
        self.is_killed = threading.Event()

    def read(self, path):
        self.host.run_client("qemu-io", "-f", "raw", "-r", "-t", "none", "-c", f"read -q -P {PATTERN} 1M 64k", path)
        self.reads += 1

    def step(self, task, paths):
        action = self.random.choice(["activate_volume", "deactivate_volume", "path", "map_volume", "unmap_volume", "read", "read"])
        disk = self.random.choice([self.mappable] if action.endswith("map_volume") else self.readable)
        if action == "read":
            for path in paths.values():
                self.read(path)
            paths.pop((self.mappable, "map_volume"), None)
            return
        if action in ("deactivate_volume", "unmap_volume"):
            paths.pop((disk, "map_volume"), None)
        result = task.call(action, *disk)
        if action in ("path", "map_volume"):
            paths[disk, action] = result

    def kill(self, task):
        self.is_killed.set()
        task.kill()

    def run_task(self):
        task, paths = Task(self.host), {}
        self.is_killed.clear()
        killer = threading.Timer(self.random.uniform(0, 2) if self.random.random() < 0.4 else 600, self.kill, [task])
        killer.start()
        try:
            for _ in range(8):
                self.step(task, paths)
        except Exception:
            if not self.is_killed.is_set():
                raise
            self.kills += 1
        finally:
            killer.cancel()
            killer.join()
            task.end()

    def run(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end or not self.kills or not self.reads:
            self.run_task()
        return self.reads, self.kills


def run_parallel_tasks(host, guest_disk, guest, seconds=30):
    """The guest runs all the time, and holds EFI variables open."""
    seed = int(os.environ.get("PVE_SEED", time.time()))
    print(f"PVE_SEED={seed}", flush=True)
    template, tpm, efi = (host.call("alloc_image", vmid, "raw", None, 4096) for vmid in (900, 100, 100))
    for disk in guest_disk, template, tpm, efi:
        host.io(disk, f"write -q -P {PATTERN} 1M 64k")
    base = host.call("create_base", template)
    host.call("volume_snapshot", guest_disk, "s")
    readable = [(guest_disk, None), (guest_disk, "s"), (base, None), (tpm, None), (efi, None)]
    variables = host.call("qemu_blockdev_options", efi, "10.0", {"hints": {"efi-disk": 1}})["filename"]
    with host.keep_open(variables), open(variables, "r+b", buffering=0) as file, ThreadPoolExecutor(TASKS) as pool:
        workers = [Worker(host, seed + i, readable, (tpm, None)) for i in range(TASKS)]
        print("reads and kills:", list(pool.map(lambda worker: worker.run(seconds), workers)), flush=True)
        guest.await_writes()
        file.write(b"\7" * 512)
    host.call("deactivate_volume", efi)
    host.io(efi, "read -q -P 7 0 512")
    for disk in base, tpm, efi:
        host.call("free_image", disk)
    expect(host.list_units(), [], "units after the tasks")
