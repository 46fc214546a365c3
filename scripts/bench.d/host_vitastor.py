# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench host --vitastor DIR: Vitastor on the hosts, links and disks of a lab."""
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from bench_lab import BUILD, run
from host_lab import Layout, Peer, start_lab

PROGRAMS = ("vitastor-osd", "vitastor-disk", "vitastor-cli", "libfio_vitastor.so")
DISK_MB = 2048  # sparse
ETCD = "198.18.0.1:2379"
GROUPS = 64


def find_programs(directory: str) -> dict[str, str]:
    if not shutil.which("etcd") or not shutil.which("etcdctl"):
        sys.exit("bench: --vitastor needs Debian's packages etcd-server and etcd-client")
    found = {name: next(Path(directory).resolve().rglob(name), None) for name in PROGRAMS}
    if missing := [name for name, path in found.items() if not path]:
        sys.exit(f"bench: {directory} has no {', '.join(missing)}: name the directory in which Vitastor is built or installed")
    return {name: str(path) for name, path in found.items()}


class Vitastor(Peer):
    """etcd on host 1 and an OSD on each host, with the default of no data checksums. The placement is written as
    its monitor would write it, because the monitor needs Node.js and takes no part in I/O."""

    def __init__(self, layout: Layout, backing: str, directory: str) -> None:
        self.programs = find_programs(directory)
        usage = subprocess.run([self.programs["vitastor-osd"], "--help"], capture_output=True, text=True, check=False).stdout
        version = re.search(r"\d+\.\d+\.\d+", usage)
        super().__init__(start_lab(f"Vitastor {version[0] if version else ''}".strip(), layout, BUILD,
                                   backing=backing, size_mb=DISK_MB, is_sparse=True), layout)
        self.config = f"{self.state}/vitastor.conf"
        # Its settings for disks without a volatile write cache.
        Path(self.config).write_text(json.dumps({"etcd_address": ETCD, "osd_network": "198.18.0.0/24",
                                                 "immediate_commit": "all", "disable_data_fsync": True}))
        self.start_etcd()
        for host in self.devices:
            self.start_osd(host)
        self.wait_for("the placement groups",
                      lambda: self.etcd("get", "--prefix", "/vitastor/pg/state/1/").count('"active"') == GROUPS)
        for volume in self.volumes:
            run(*self.on("1"), "timeout", "120", self.programs["vitastor-cli"], "--config_path", self.config,
                "create", "--pool", "bench", "--size", f"{self.volume_mb}M", volume)
        self.fill()

    @staticmethod
    def has_layout(layout: Layout) -> bool:
        """Without the monitor nothing takes over from a dead OSD, and with a write cache it leaves flushes to the client."""
        return not layout.is_pair and not layout.has_dead_node and layout.write_cache == "off"

    def etcd(self, *words: str) -> str:
        return run(*self.on("1"), "etcdctl", f"--endpoints=http://{ETCD}", "--dial-timeout=30s", "--command-timeout=30s", *words)

    def start_etcd(self) -> None:
        self.spawn("1", "etcd", "etcd", "--data-dir", f"{self.state}/vitastor-etcd", "--max-txn-ops=100000",
                   "--listen-client-urls", f"http://{ETCD}", "--advertise-client-urls", f"http://{ETCD}",
                   "--listen-peer-urls", "http://127.0.0.1:2380")
        self.etcd("put", "/vitastor/config/pools", json.dumps({"1": {
            "name": "bench", "scheme": "replicated", "pg_size": 3, "pg_minsize": 2, "pg_count": GROUPS,
            "failure_domain": "osd", "immediate_commit": "all"}}))
        self.etcd("put", "/vitastor/pg/config", json.dumps({"items": {"1": {
            group: {"osd_set": [1, 2, 3], "primary": group % 3 + 1} for group in range(1, GROUPS + 1)}}}))

    def start_osd(self, host: str) -> None:
        device = os.path.realpath(self.devices[host])
        run("dd", "if=/dev/zero", f"of={device}", "bs=1M", "count=128", "conv=notrunc,fsync")  # over the lab's store
        offsets = run(self.programs["vitastor-disk"], "simple-offsets", "--format", "options", device).split()
        self.nodes[host] = self.spawn(host, f"osd{host}", self.programs["vitastor-osd"], "--config_path", self.config,
                                      "--osd_num", host, *offsets)

    def fio_words(self, volume: str) -> list[str]:
        return [f"--ioengine={self.programs['libfio_vitastor.so']}", f"--conf={self.config}", "--direct=1", f"--image={volume}"]
