# SPDX-License-Identifier: BSD-2-Clause
"""Usage: scenarios.py DIRECTORY SCENARIO...; see proxmox_uses_the_plugin."""
import contextlib
import json
import mmap
import os
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait

from proxmox import Guest, HERE, Host, Machine, SERVICE, Task, expect, finish_handshake
from qemu_machine import Qemu, wait_until
from tasks import run_parallel_tasks
from transfers import Transfers

MIB = 1 << 20
directory = sys.argv[1]
machines = [Machine(leader, directory) for leader in os.environ.get("PVE_MACHINES", "").split()]
one, two = machines or [Host(f"{directory}/1"), Host(f"{directory}/2")]
LAB = [f"{HERE}/../../../scripts/lab", "--name", os.environ.get("PVE_LAB")]


def start_guest(release):
    disk = one.call("alloc_image", 100, "raw", None, 8192)
    one.io(disk, f"write -q -s {directory}/guest 0 512", "write -q -P 1 1M 1M")
    guest = Guest(one, disk, release)
    guest.await_writes()
    return disk, guest


def grow(host, disk, guest, size):
    host.call("volume_resize", disk, size, 1)
    inserted = guest.call("query-block")[0]["inserted"]
    guest.call("block_resize", {"node-name": inserted["node-name"], "size": size})
    expect(guest.call("query-block")[0]["inserted"]["image"]["virtual-size"], size + -size % 4096, "size in QEMU")


def life_cycle():
    disk, guest = start_guest(9)
    one.call("volume_snapshot", disk, "before")
    grow(one, disk, guest, 16 * MIB)
    guest.await_writes()
    guest.end()
    one.io(disk, "write -q -P 2 1M 15M")
    one.call("volume_snapshot_rollback", disk, "before")
    base = one.call("create_base", disk)
    expect(base, "base-100-disk-0", "template")
    clone = two.call("clone_image", base, 101)
    expect(two.call("rename_volume", clone, 102), "tank:vm-102-disk-0", "new name")
    expect(one.list_names(), [base, "vm-102-disk-0"], "disks")
    one.call("free_image", base)
    two.io("vm-102-disk-0", "read -q -P 1 1M 1M", "read -q -P 0 2M 14M")
    two.call("free_image", "vm-102-disk-0")


def prefixes():
    """Each host stands for a Proxmox VE cluster of its own."""
    def hook(host, name, settings):
        return host.call_raw(name, "tank", settings)["error"]

    expect(hook(one, "on_add_hook", {}), "", "the first storage")
    expect("already has tank.storage" in hook(two, "on_add_hook", {}), True, "a second one, before any disk")
    disk = one.call("alloc_image", 100, "raw", None, 4096)
    expect(one.list_names(), [disk], "disks")
    expect(hook(one, "on_delete_hook", {}), "", "the removal")
    expect(f"already has tank.{disk}" in hook(two, "on_add_hook", {}), True, "a second one, beside a disk")
    for prefix in "other", "tank":
        for name in "on_add_hook", "on_delete_hook", "on_delete_hook":
            expect(hook(two, name, {"xbd-prefix": prefix}), "", f"{name} with the prefix {prefix}")
    one.call("free_image", disk)


def names():
    for api, wanted in (11, 11), (15, 15), (16, 15):
        expect(one.call_raw("api", api=api)["results"], [wanted], "API version")
    odd = Host(one.directory, "a.storage-with-a-long-name")
    asked = ["vm-100-cloudinit", "vm-100-fleece-0", "vm-100-state-" + "x" * 40, "vm-100-state-" + "x" * 39 + "y",
             f"vm-100-$(touch {directory}/shell); 'ä@\n", "vm-100-a+b", "vm-100-a_b"]
    given = [odd.call("alloc_image", 100, "raw", name, 527) for name in asked]
    expect(given[:2], asked[:2], "ordinary names")
    expect(given[5], "vm-100-a_b-d79330f3", "a mapped name, which must never change")
    expect(odd.list_names(100), sorted(given), "disks")
    expect(odd.list_names(None, [f"{odd.storage}:{given[2]}"]), [given[2]], "chosen disks")
    expect(odd.list_names(10) + one.list_names(), [], "disks of another guest and storage")
    expect(odd.call("volume_size_info", asked[4]), 528 << 10, "size")
    for pattern, snapshot in enumerate(["__replicate_100-0_1__", "--help", "s" * 40], 1):
        odd.io(given[2], f"write -q -P {pattern} 0 4k")
        odd.call("volume_snapshot", given[2], snapshot)
        odd.io(given[2], f"read -q -P {pattern} 0 4k", snapshot=snapshot)
    odd.call("volume_snapshot_delete", given[2], "--help")
    odd.refuses("no snapshot", "volume_snapshot_rollback", given[2], "--help")
    odd.refuses("no snapshot", "activate_volume", given[2], "--help")
    odd.refuses("exists", "alloc_image", 100, "raw", asked[0], 4)
    odd.refuses("exists", "rename_volume", given[1], 100, asked[0])
    odd.refuses("must start with", "alloc_image", 100, "raw", "vm-101-disk-0", 4)
    odd.refuses("only the format raw", "alloc_image", 100, "qcow2", None, 4)
    odd.refuses("no volume", "activate_volume", "vm-100-disk-9")
    odd.refuses("not the name of a disk", "path", "vol0")
    odd.refuses("snapshot", "volume_resize", given[0], MIB, 0, "s")
    for name in asked:
        odd.call("free_image", name)
    expect(os.path.exists(f"{directory}/shell"), False, "a name reached a shell")


def space():
    total, free, used, _ = one.call_for_all("status")
    stores = json.loads(one.run("xbd", "--json", "df"))["nodes"]
    expect(abs(total - stores[0]["size"]) < MIB, True, f"capacity {total} with three replicas")
    single = Host(one.directory, "single", {"xbd-replicas": 1, "xbd-nodes": "node1,node2"})
    expect(abs(single.call("status") - 2 * total) < MIB, True, "capacity of two nodes with one replica")
    short = Host(one.directory, "short", {"xbd-nodes": "node1,node2,removed"})
    expect(short.call_for_all("status")[1], 0, "free space of two nodes with three replicas")
    disk = one.call("alloc_image", 100, "raw", None, 1 << 20)
    one.io(disk, "write -q 0 32M")
    _, free_now, used_now, _ = one.call_for_all("status")
    for change in free - free_now, used_now - used, one.call_for_all("volume_size_info", disk)[2]:
        expect(20 * MIB < change < 36 * MIB, True, f"32 MiB count as {change}")  # one replica may lag
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(one.call("qemu_blockdev_options", disk)["server"]["path"])
        finish_handshake(client)
        one.refuses("in use", "free_image", disk)
        two.refuses("a host has it open", "free_image", disk)
    one.call("free_image", disk)
    disk = single.call("alloc_image", 100, "raw", None, 4)
    expect(json.loads(one.run("xbd", "--json", "volume", "info", f"single.{disk}"))["replicas"], 1, "replicas")
    single.call("free_image", disk)


def classes():
    def find_nodes(storage, disk):
        return [m["node"] for m in json.loads(one.run("xbd", "--json", "volume", "info", f"{storage}.{disk}"))["shards"][0]["members"]]

    total = one.call("status")
    for node, kind in ("node1", "ssd"), ("node2", "hdd"):
        one.run("xbd", "node", "set", node, "--class", kind)
    slow = Host(one.directory, "slow", {"xbd-replicas": 1, "xbd-class": "hdd"})
    expect(abs(slow.call("status") - total) < MIB, True, "capacity of the class")
    base = slow.call("create_base", slow.call("alloc_image", 100, "raw", None, 4))
    slow.settings["xbd-class"] = "ssd"
    clone = slow.call("clone_image", base, 101)
    expect((find_nodes("slow", base), find_nodes("slow", clone)), (["node2"], ["node1"]), "nodes of the template and its clone")
    for disk in clone, base:
        slow.call("free_image", disk)
    for node in "node1", "node2":
        one.run("xbd", "node", "set", node, "--class", "none")


def space_in_an_outage():
    pair = Host(one.directory, "pair", {"xbd-replicas": 2})
    drained, down, last = sorted(json.loads(one.run("xbd", "--json", "df"))["nodes"], key=lambda n: n["provisioned"])
    one.run("xbd", "node", "drain", drained["name"])
    one.run(*LAB, "pause", down["name"][-1])
    free = pair.call_for_all("status")[1]
    expect(abs(free - last["free"]) < MIB, True, f"{free} bytes free with a node drained and another down")
    one.run(*LAB, "resume", down["name"][-1])
    one.run("xbd", "node", "undrain", drained["name"])


def start_before(*daemons):
    disk = one.call("alloc_image", 100, "raw", None, 4096)
    one.io(disk, "read -q 0 4k")  # it stays open for a while
    for daemon in daemons:
        one.run(*LAB, "kill", daemon)
    with ThreadPoolExecutor() as pool:
        start = pool.submit(one.call, "activate_volume", disk)
        expect(wait([start], timeout=10).done, set(), f"activations that ended without {daemons}")
        list(pool.map(lambda daemon: one.run(*LAB, "start", daemon), daemons))
        start.result()
    one.io(disk, "write -q 0 4k")
    one.call("free_image", disk)


def start_before_etcd():
    start_before("etcd1", "etcd2", "etcd3")


def start_before_the_stores():
    start_before("2", "3")


def paths_need_no_activation():
    """And a disk has its new size at once, whether it is closed, being opened or open on either host."""
    disk = one.call("alloc_image", 100, "raw", None, 4096)
    two.run_client("qemu-io", "-f", "raw", "-c", "write -q -P 8 0 4k", two.call("path", disk))
    two.call("volume_snapshot", disk, "s")
    two.run_client("qemu-io", "-r", "-f", "raw", "-c", "read -q -P 8 0 4k", two.call("path", disk, "s"))
    two.call("volume_snapshot_delete", disk, "s")
    path = one.call("path", disk)
    for size in range(5 * MIB, 9 * MIB, MIB):
        with subprocess.Popen(["nbdinfo", "--size", path], stdout=subprocess.DEVNULL):
            one.call("volume_resize", disk, size, 0)
            expect(int(one.run_client("nbdinfo", "--size", path)), size, "size after a resize")
    two.call("free_image", disk)
    expect(one.call("path", disk), path, "the path of a disk that does not exist")


def parallel_tasks():
    disk, guest = start_guest(8)
    run_parallel_tasks(one, disk, guest)
    guest.end()
    one.call("free_image", disk)


def efi_variables():
    def count_writes():
        return json.loads(one.run("xbd", "--json", "stats", f"tank.{disk}"))["co"]["writes"]

    disk = one.call("alloc_image", 100, "raw", None, 528)
    with open(one.call("qemu_blockdev_options", disk, "10.0", {"hints": {"efi-disk": 1}})["filename"], "r+b", 0) as file:
        for i in range(3000):
            os.pwrite(file.fileno(), b"\7" * 512, i // 512 * 512)
        one.call("volume_snapshot", disk, "s")
        expect(0 < count_writes() < 10, True, f"{count_writes()} replicated writes")
    two.io(disk, "read -q -P 7 0 3072", snapshot="s")
    with open(two.call("map_volume", disk, "s"), "rb") as file:
        expect(file.read(3072), b"\7" * 3072, "the snapshot on a loop device")
    two.call("unmap_volume", disk, "s")
    one.call("free_image", disk)


def long_task():
    """A backup job has started a guest, which moves to the other host and back while the job goes on."""
    def exchange(device, new):
        with open(device, "r+b", 0) as file:
            old = file.read(1)
            os.pwrite(file.fileno(), new, 0)
            os.fsync(file.fileno())
        return old

    disk = one.call("alloc_image", 100, "raw", None, 4096)
    job = Task(one)
    device = job.call("map_volume", disk)
    exchange(device, b"1")
    with open(device, "rb", 0) as cached:  # the kernel drops the cache at the last close
        cached.read(1)
        one.call("deactivate_volume", disk)
        expect(exchange(two.call("map_volume", disk), b"2"), b"1", "the state on the second host")
        two.call("deactivate_volume", disk)
        expect(one.call("map_volume", disk), device, "the job's device")
        with contextlib.suppress(OSError):
            expect(os.pread(cached.fileno(), 1, 0), b"2", "what the job's device returns")
    expect(exchange(one.call("map_volume", disk), b"3"), b"2", "the state on a new device")
    one.call("deactivate_volume", disk)
    device = job.call("map_volume", disk)
    one.call("deactivate_volume", disk)
    one.call("status")
    exchange(device, b"4")
    one.call("status")
    expect(exchange(device, b"5"), b"4", "the state for a task that opens its device twice")
    one.call("deactivate_volume", disk)
    expect(one.list_units(), [], "units after the job has used its device")
    job.call("map_volume", disk)
    job.end()
    one.call("status")
    expect(one.list_units(), [], "units after the job")
    one.call("free_image", disk)


def dead_host():
    """Its export has never closed the disk."""
    disk = one.call("alloc_image", 100, "raw", None, 4096)
    two.run("sh", "-c", f"xbd export tank.{disk} --run-dir {directory}/dead >{directory}/dead.out & "
            f"while kill -0 $! && ! grep -qs ^ready {directory}/dead.out; do sleep 0.1; done; kill -KILL $!")
    wait_until(lambda: "has not closed it" in one.run("sh", "-c", f"xbd volume delete tank.{disk} 2>&1 || true"),
               "xbd does not refuse the deletion")
    renamed = one.call("rename_volume", disk, 101).split(":")[1]
    one.call("free_image", renamed)


def killed_guest():
    """Its host is cut off when it writes its EFI variables. It is killed, and starts on the other host."""
    disk = one.call("alloc_image", 100, "raw", None, 4096)
    device = one.call("qemu_blockdev_options", disk, "10.0", {"hints": {"efi-disk": 1}})["filename"]
    net = ["nsenter", f"--net={one.directory}/net", "nft"]
    with subprocess.Popen(["dd", f"of={device}", "bs=512", "status=none"], stdin=subprocess.PIPE, bufsize=0) as guest:
        wait_until(lambda: os.path.realpath(f"/proc/{guest.pid}/fd/1") == device, "the guest does not open its device")
        one.run("dd", f"if={device}", "of=/dev/null", "count=8", "status=none")
        two.io(disk, "write -q -P 1 0 4k")
        one.run(*net, "table inet cut { chain out { type filter hook output priority 0; meta l4proto udp drop; }; }")
        guest.stdin.write(b"\2" * 512)
        wait_until(lambda: "wchar: 512" in one.run("cat", f"/proc/{guest.pid}/io"), "the guest does not write")
        guest.kill()
        one.call("deactivate_volume", disk)
    two.io(disk, "write -q -P 3 0 4k")
    one.run(*net, "delete table inet cut")
    one.io(disk, "read -q -P 3 0 4k")
    one.call("free_image", disk)


def cache_modes():
    """Only a disk that bypasses the host's page cache may get a device."""
    path = f"{one.directory}/nodes/other/qemu-server/100.conf"
    os.makedirs(os.path.dirname(path))
    disk = "tank:vm-100-disk-1"
    for config, wanted in ((f"scsi0: {disk}", True), (f"virtio3: {disk},cache=none,size=4M", True),
                           (f"ide0: cache=directsync,file={disk}", True), (f"scsi0: {disk},cache=unsafe", False),
                           (f"sata0: {disk},cache=writeback", False), (f"scsi0: {disk},cache=writethrough,ssd=1", False),
                           (f"scsi0: {disk}0\nunused0: {disk}", False), (f"scsi1: {disk}0,cache=unsafe\nscsi0: {disk}", True),
                           (f"scsi0: {disk}\n\n[before]\nscsi0: {disk},cache=unsafe", True),
                           (f"scsi0: {disk}\n\n[PENDING]\nscsi0: {disk},cache=unsafe", False),
                           (f"unused0: {disk}\n\n[PENDING]\nscsi0: {disk}", True), ("", False)):
        with open(path, "w", encoding="ascii") as file:
            print("name: guest", config, sep="\n", file=file)
        said = one.run("perl", f"-I{one.stand_ins}", f"-I{one.plugin}", "-MXbd::Config", "-e",
                       f"$Xbd::Config::NODES_DIR = '{one.directory}/nodes'; print 1 if Xbd::Config::bypasses_page_cache(100, '{disk}')")
        expect(bool(said), wanted, f"a device for {config!r}")
    os.remove(path)


def stopped_guests():
    """They stay, for the caller to judge the cluster."""
    disk, guest = start_guest(9)
    guest.end()
    one.call("deactivate_volume", disk)
    two.io(one.call("create_base", one.call("alloc_image", 900, "raw", None, 4096)), "read -q 0 4k")
    sys.exit()


def clones():
    disk = one.call("alloc_image", 100, "raw", None, 4096)
    one.run("xbd", "snapshot", "create", f"tank.{disk}@pve.template")  # as an interrupted create_base leaves it
    one.io(disk, "write -q -P 3 0 1M")
    one.refuses("no template", "clone_image", disk, 101)
    base = one.call("create_base", disk)
    expect(one.call("alloc_image", 100, "raw", None, 4), "vm-100-disk-1", "a disk beside base-100-disk-0")
    one.call("free_image", "vm-100-disk-1")
    one.refuses("template", "volume_resize", base, 8 * MIB, 0)
    for host in one, two:
        host.io(base, "read -q -P 3 0 1M")
    with ThreadPoolExecutor(20) as pool:  # two for each guest, from different hosts
        made = list(pool.map(lambda i: (one, two)[i % 2].call("clone_image", base, 300 + i // 2), range(20)))
    expect(sorted(made), [f"vm-{300 + i // 2}-disk-{i % 2}" for i in range(20)], "clones")
    one.io(made[0], "write -q -P 4 0 4k", "read -q -P 3 4k 4k")
    one.io(made[1], "read -q -P 3 0 1M")
    two.call("deactivate_volume", base)
    for name in [*made, base]:
        one.call("free_image", name)


def reused_names():
    """The second host still exports the template and the snapshot that had these names before."""
    clones = []
    for pattern in 5, 6:
        disk = one.call("alloc_image", 100, "raw", None, 4096)
        one.io(disk, f"write -q -P {pattern} 0 4k")
        one.call("volume_snapshot", disk, "s")
        two.io(disk, f"read -q -P {pattern} 0 4k", snapshot="s")
        base = one.call("create_base", disk)
        clones.append(one.call("clone_image", base, 101))
        two.io(base, f"read -q -P {pattern} 0 4k")
        one.call("free_image", base)
    two.stop_units()
    for clone in clones:
        one.call("free_image", clone)


def upgrade():
    """The first host is upgraded while the release's exports, and a guest that cannot reconnect, keep running on it."""
    old = Host(one.directory, release=os.environ["PVE_RELEASE"])
    running = old.call("alloc_image", 100, "raw", "vm-100-running", 8192)
    old.io(running, f"write -q -s {directory}/guest 0 512", "write -q -P 1 1M 1M")
    guest = Guest(old, running, 8)
    disk = old.call("alloc_image", 100, "raw", None, 4096)
    old.io(disk, "write -q -P 1 0 1M")
    base = old.call("create_base", disk)
    clone = old.call("clone_image", base, 101)
    mapped = old.call("alloc_image", 101, "raw", "vm-101-a+b", 4)
    old.io(clone, "write -q -P 2 0 4k")
    old.call("volume_snapshot", clone, "__before__")
    expect(one.list_names(), sorted([base, clone, mapped, running]), "the release's disks")
    one.call("volume_resize", clone, 8 * MIB, 0)
    one.io(clone, "read -q -P 2 0 4k", "write -q -P 3 0 8M")
    one.io(clone, "read -q -P 2 0 4k", snapshot="__before__")
    one.call("volume_snapshot_rollback", clone, "__before__")
    one.call("volume_snapshot_delete", clone, "__before__")
    second = two.call("clone_image", base, 102)
    one.call("free_image", base)
    old.io(second, "read -q -P 1 0 1M")
    one.io(clone, "read -q -P 2 0 4k", "read -q -P 1 4k 1020k")
    one.call("deactivate_volume", running)
    one.call("volume_snapshot", running, "s")
    one.io(running, "read -q -P 1 1M 1M", snapshot="s")
    one.call("deactivate_volume", running, "s")
    guest = guest.finish_migration(guest.switch_over(Guest(two, running, 8, "-incoming", "defer"), f"unix:{directory}/migration"))
    one.call("deactivate_volume", running)
    expect([unit for unit in one.list_units() if running in unit], [], "units of a guest that has left")
    guest.end()
    one.io(running, "read -q -P 1 1M 1M")
    for name in clone, second, running, "vm-101-a+b":
        one.call("free_image", name)


def migration():
    for release in 8, 9:
        disk, guest = start_guest(release)
        grow(one, disk, guest, 12 * MIB)
        target = Guest(two, disk, release, "-incoming", "defer")
        guest = guest.finish_migration(guest.switch_over(target, f"unix:{directory}/migration{release}"))
        one.call("deactivate_volume", disk)
        guest.await_writes()
        guest.call("stop")
        grow(two, disk, guest, 16 * MIB + 1024)
        expect(guest.call("query-status")["running"], False, "a paused guest runs after a resize")
        guest.call("cont")
        guest.await_writes()
        two.run("systemctl", "--quiet", "restart", SERVICE)
        guest.await_writes()
        if release == 9:
            two.kill_worker()
            guest.await_writes()
        guest.call("stop")
        count = guest.count()
        guest.end()
        two.kill_worker()  # the host fails, and HA starts the guest on the other one
        one.call("activate_volume", disk)
        one.run_client("qemu-img", "dd", "-f", "raw", "count=128", f"if={one.call('path', disk)}", f"of={directory}/copy")
        with open(f"{directory}/copy", "rb") as file:
            sector = file.read()[(64 + (count - 1) % 64) * 512:]
        expect(int.from_bytes(sector[:4], "little"), count, "the last acknowledged write")
        two.call("deactivate_volume", disk)
        one.call("free_image", disk)


def measure(host, disk, snapshot=None):
    host.call("activate_volume", disk, snapshot)
    return int(host.run("nbdinfo", "--size", host.call("path", disk, snapshot)))


def odd_sizes():
    """A running VM's disk is moved in, and keeps its size wherever it is used."""
    size = 8 * MIB + 512
    with open(f"{directory}/source", "wb") as file:
        file.seek(size - 1024)
        file.write(b"\7" * 1024)
    disk = one.call("alloc_image", 100, "raw", None, size / 1024)
    one.call("activate_volume", disk)
    vm = Qemu("-m", "16", "-S", "-blockdev", f"driver=file,node-name=old,filename={directory}/source",
              "-blockdev", json.dumps({**one.call("qemu_blockdev_options", disk), "node-name": "new"}))
    vm.call("blockdev-mirror", {"job-id": "j", "device": "old", "target": "new", "sync": "full", "auto-dismiss": False})
    wait_until(lambda: vm.call("query-jobs")[0]["status"] in ("ready", "concluded"), "the mirror does not end")
    expect(vm.call("query-jobs")[0].get("error"), None, "error of the mirror")
    vm.end()
    tail = f"read -q -P 7 {size - 1024} 1024"
    two.io(disk, tail)
    sizes = [measure(two, disk), one.call("volume_size_info", disk), one.call("list_images")[0]["size"]]
    expect(sizes, [size] * 3, "sizes")
    two.call("deactivate_volume", disk)
    one.call("volume_snapshot", disk, "s")
    one.run("sh", "-c", f"xbd send tank.{disk}@s | xbd receive copy --thin")
    expect(json.loads(one.run("xbd", "--json", "volume", "info", "copy"))["size"], size, "size of a received copy")
    one.run("xbd", "volume", "delete", "copy", "--with-snapshots")
    for asked, wanted in (size + MIB, size + MIB), (10 * MIB, 10 * MIB + 512), (10 * MIB + 1024, 10 * MIB + 4608):
        one.call("volume_resize", disk, asked, 0)
        expect(measure(one, disk), wanted, f"size after a resize to {asked}")
    one.io(disk, tail, f"read -q -P 0 {size} 2M")
    expect(measure(one, disk, "s"), size, "size of the snapshot")
    clone = one.call("clone_image", disk, 101, "s")
    clone = one.call("rename_volume", clone, 102).split(":")[1]
    expect((clone, measure(one, clone)), ("vm-102-disk-0.exact", size), "the renamed clone")
    one.io(clone, tail)
    base = one.call("create_base", disk)
    expect(one.call("find_free_diskname", 100), "vm-100-disk-1", f"a name beside {base}")
    for name in clone, base:
        one.call("free_image", name)


def tpm_state():
    """swtpm maps its device, on both hosts during a migration."""
    disk = one.call("alloc_image", 100, "raw", None, 4096)
    with open(one.call("map_volume", disk), "r+b") as source, mmap.mmap(source.fileno(), 4096) as before:
        before[:5] = b"first"
        before.flush()
        with open(two.call("map_volume", disk), "r+b") as target, mmap.mmap(target.fileno(), 4096) as after:
            expect(after[:5], b"first", "state on the target")
            after[:5] = b"later"
            after.flush()
            before.flush()
    for host in one, two:
        host.call("deactivate_volume", disk)
    with open(one.call("map_volume", disk), "rb") as file:
        expect(file.read(5), b"later", "state after the migration")
    one.call("free_image", disk)


try:
    for scenario in sys.argv[2:]:
        (globals().get(scenario) or getattr(Transfers(directory, one, two), scenario))()
        expect(one.list_units() + two.list_units(), [], f"units after {scenario}")
        expect([volume["name"] for volume in json.loads(one.run("xbd", "--json", "df"))["volumes"]], ["vol0"],
               f"volumes after {scenario}")
        print(f"{scenario}: ok", flush=True)
finally:
    one.stop_units()
    two.stop_units()
