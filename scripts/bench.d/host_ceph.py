# SPDX-License-Identifier: BSD-2-Clause
"""scripts/bench host --peer ceph: Ceph RBD on the hosts, links and disks of a lab."""
import json
import os
import shutil
import sys
import uuid
from pathlib import Path

from bench_lab import BUILD, run
from host_lab import Layout, Peer, start_lab
from host_load import Load

DISK_MB = 8192  # sparse
# Apart from paths and sizes, only settings that favor Ceph: no authentication, no debug log in memory, no scrubbing.
# The exception is rbd_cache, which would acknowledge writes before they are stored.
SETTINGS = """[global]
fsid = {fsid}
mon_host = {monitor}
public_network = 198.18.0.0/24
run_dir = {home}
crash_dir = {home}
mon_data = {home}/monitor
osd_data = {home}/osd$id
keyring = /dev/null
log_file = /dev/null
mon_cluster_log_file = /dev/null
mon_data_avail_crit = 0
osd_pool_default_size = 3
osd_pool_default_min_size = 2
osd_pool_default_pg_autoscale_mode = off
osd_max_scrubs = 0
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
rbd_cache = false
"""
QUIET = ("ms", "osd", "bluestore", "bluefs", "bdev", "rocksdb", "optracker", "rbd", "objecter")


def find_version() -> str:
    if not all(map(shutil.which, ("ceph", "ceph-mon", "ceph-osd", "monmaptool", "rbd"))):
        sys.exit("bench: --peer ceph needs Debian's packages ceph-mon, ceph-osd and ceph-common")
    return run("ceph-osd", "--version").split()[2]


class Ceph(Peer):
    """A monitor on host 1 and an OSD on each host."""

    def __init__(self, layout: Layout, backing: str) -> None:
        lab = start_lab(f"Ceph {find_version()}", layout, BUILD, backing=backing, size_mb=DISK_MB, is_sparse=True)
        super().__init__(lab, layout)
        self.home = f"{self.state}/ceph"
        self.config = f"{self.home}/ceph.conf"
        self.fio = [*self.on("1"), "env", f"CEPH_CONF={self.config}", "fio"]
        self.start_monitor()
        for host in self.devices:
            self.start_osd(host)
        self.wait_for("the OSDs", lambda: self.count_osds() == 3)
        self.ceph("osd", "pool", "create", "rbd", "32")
        for volume in self.volumes:
            self.tool("rbd", "create", "--size", f"{self.volume_mb}M", "--image-feature", "layering", volume)
        self.fill()
        if layout.has_dead_node:
            self.children.pop("osd3").kill()
            del self.nodes["3"], self.devices["3"]
            self.wait_for("OSD 3 to be marked down", lambda: self.count_osds() == 2)
            self.ceph("osd", "set", "noout")
            self.run_fio(Load("randwrite", 4, 32), 2)  # until the placement groups have peered

    def tool(self, name: str, *words: str, host: str = "1") -> str:
        return run(*self.on(host), "timeout", "120", name, "--conf", self.config, *words)

    def ceph(self, *words: str) -> str:
        return self.tool("ceph", "--format", "json", *words)

    def count_osds(self) -> int:
        return int(json.loads(self.ceph("osd", "stat"))["num_up_osds"])

    def start_monitor(self) -> None:
        fsid, monitor = str(uuid.uuid4()), "[v2:198.18.0.1:3300]"
        os.mkdir(self.home)
        Path(self.config).write_text(SETTINGS.format(fsid=fsid, monitor=monitor, home=self.home)
                                     + "".join(f"debug_{part} = 0/0\n" for part in QUIET))
        self.tool("monmaptool", "--create", "--fsid", fsid, "--addv", "a", monitor, f"{self.home}/map")
        self.tool("ceph-mon", "--id", "a", "--mkfs", "--monmap", f"{self.home}/map")
        self.spawn("1", "monitor", "ceph-mon", "--conf", self.config, "--id", "a", "--foreground")

    def start_osd(self, host: str) -> None:
        identity = str(uuid.uuid4())
        number = str(json.loads(self.ceph("osd", "new", identity))["osdid"])
        os.mkdir(f"{self.home}/osd{number}")
        os.symlink(self.devices[host], f"{self.home}/osd{number}/block")
        self.tool("ceph-osd", "--id", number, "--mkfs", "--osd-uuid", identity, host=host)
        self.nodes[host] = self.spawn(host, f"osd{host}", "ceph-osd", "--conf", self.config, "--id", number, "--foreground",
                                      "--crush-location", f"root=default host=host{host}")

    def fio_words(self, volume: str) -> list[str]:
        return ["--ioengine=rbd", "--pool=rbd", f"--rbdname={volume}"]
