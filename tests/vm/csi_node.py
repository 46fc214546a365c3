# SPDX-License-Identifier: BSD-2-Clause
"""The node service of xbd-csi. Runs in the VM of kubernetes_volumes_are_mounted.

Arguments select tests, by their name or their first argument.
"""
import contextlib
import os
import signal
import subprocess
import sys
import threading
import time

from client import BLOCK, MIB, SECRET, SHARED, Driver, creation, file_system, pairs, wait_until

d = Driver(["xbd-csi"], "/run/csi.sock")
HERE, THERE = d.call("NodeGetInfo").id, "xbd/worker2"


class Volume:
    def __init__(self, name, size, capability, **more):
        self.name, self.capability = name, capability
        self.staging, self.target = f"/run/kubelet dir/{name}/globalmount", f"/run/kubelet dir/{name}/pod"
        self.common = {"volume_id": name, "volume_capability": capability, "staging_target_path": self.staging}
        os.makedirs(self.staging)
        d.call("CreateVolume", **creation(name, size, capability, **more))
        self.attach()

    def move(self, node):
        d.call("ControllerUnpublishVolume", volume_id=self.name)
        self.attach(node)

    def attach(self, node=HERE):
        d.call("ControllerPublishVolume", volume_id=self.name, node_id=node, volume_capability=self.capability)

    def start(self, call=d.call, **more):
        call("NodeStageVolume", **self.common, **more)
        call("NodePublishVolume", **self.common, target_path=self.target)
        return self

    def stop(self, call=d.call):
        call("NodeUnpublishVolume", volume_id=self.name, path=self.target)
        call("NodeUnstageVolume", volume_id=self.name, path=self.staging)
        assert self.is_closed()

    def is_closed(self):
        left = (self.target, "/dev/xbd/" + self.name, "/run/xbd-csi/keys/" + self.name)
        return not any(map(os.path.exists, left))

    def grow(self, size):
        wanted = {"volume_id": self.name, "capacity_range": {"required_bytes": size}}
        d.call("ControllerExpandVolume", **wanted)
        assert d.twice("NodeExpandVolume", **wanted, volume_path=self.target,
                       staging_target_path=self.staging).value == size

    def stats(self):
        return d.call("NodeGetVolumeStats", volume_id=self.name, path=self.target)


def find_worker(volume):
    """Of the export service; 0 unless the volume is open."""
    rows = map(str.split, subprocess.check_output(["xbd", "worker", "list"], text=True).splitlines())
    return next((int(row[1]) for row in rows if row[2] == volume and row[3] != "starting"), 0)


def kill_worker(volume):
    pid = find_worker(volume)
    assert pid
    os.kill(pid, signal.SIGKILL)
    return pid


def write(path, data):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    try:
        os.write(fd, data)
        os.fsync(fd)
    finally:
        os.close(fd)


def read(path, size=-1):
    with open(path, "rb") as f:
        return f.read(size)


def can_write(path):
    try:
        write(path, b"x" * 4096)
    except OSError:
        return False
    return True


class Load(threading.Thread):
    """Writes durable files for the duration of a `with` block, which fails on any I/O error."""

    def __init__(self, folder):
        super().__init__(daemon=True)
        self.folder, self.count, self.done = folder, 0, threading.Event()

    def run(self):
        while not self.done.wait(0.2):
            write(f"{self.folder}/{self.count}", b"%8d" % self.count * 512)
            self.count += 1

    def advance(self):
        goal = self.count + 3
        wait_until(lambda: self.count >= goal)

    def verify(self, folder):
        assert all(read(f"{folder}/{i}") == b"%8d" % i * 512 for i in range(self.count))

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *error):
        self.advance()
        self.done.set()
        self.join()


def test_file_system_outlives_the_driver_and_grows(fs):
    thin = pairs(thin="true")  # the stores cannot reserve the volumes of both file systems
    v = Volume(fs, 320 * MIB, file_system(fs, flags=["noatime"]), parameters=thin).start(d.twice)
    assert any(f"/{fs}/".encode() in line and b",discard" in line for line in read("/proc/mounts").splitlines())
    assert os.statvfs(v.target).f_flag & os.ST_NOATIME
    with Load(v.target) as load:
        d.kill()
        load.advance()
        d.start()
        v.grow(512 * MIB)
        kill_worker(fs)
    stats = v.stats()
    assert stats.usage[0].total > 400 * MIB and stats.usage[1].used > load.count, stats
    assert not stats.volume_condition.abnormal, stats

    second = {**v.common, "target_path": v.target + "2"}
    d.refuses("FAILED_PRECONDITION", "NodePublishVolume", **second | {"volume_capability": file_system(fs, 6)})
    d.twice("NodePublishVolume", **second, readonly=True)
    d.refuses("ALREADY_EXISTS", "NodePublishVolume", **second)
    assert not can_write(v.target + "2/new")
    d.call("NodeUnpublishVolume", volume_id=fs, path=v.target + "2")
    d.refuses("FAILED_PRECONDITION", "NodeUnstageVolume", volume_id=fs, path=v.staging)

    clone = Volume(fs + "-clone", 768 * MIB, v.capability, parameters=thin,
                   volume_content_source={"volume": {"id": fs}}).start()
    load.verify(clone.target)
    assert clone.stats().usage[0].total > 600 * MIB
    clone.stop()
    v.stop(d.twice)


def test_raw_volume_is_encrypted_and_never_formatted():
    v = Volume("raw", 16 * MIB, BLOCK, parameters=pairs(encrypted="true"), secrets=SECRET)
    d.refuses("INVALID_ARGUMENT", "NodeStageVolume", "secret", **v.common)
    d.refuses("INTERNAL", "NodeStageVolume", **v.common, secrets=pairs(key="wrong" * 8))
    assert v.is_closed()
    v.start(d.twice, secrets=SECRET)
    write(v.target, b"precious" * 512)
    v.grow(32 * MIB)
    assert v.stats().usage[0].total == 32 * MIB == len(read(v.target))
    d.refuses("FAILED_PRECONDITION", "NodePublishVolume", **v.common, target_path=v.target + "2", readonly=True)
    d.call("NodeUnpublishVolume", volume_id="raw", path=v.target)
    d.refuses("FAILED_PRECONDITION", "NodeStageVolume", "unknown data", **v.common | {"volume_capability": file_system()})
    assert v.is_closed()
    d.call("NodeStageVolume", **v.common, secrets=SECRET)
    d.twice("NodePublishVolume", **v.common, target_path=v.target, readonly=True)
    assert not can_write(v.target) and read(v.target, 8) == b"precious"
    v.stop()


class OtherHost:
    """Both hosts share a kernel. The other one must not find this one's device, which it would remove."""

    def __init__(self, volume, role):
        self.uri = f"nbd+unix:///{volume}?socket=/run/other/{volume}"
        script = f"""mount -t tmpfs none /sys/block; [ ! -d /dev/xbd ] || mount -t tmpfs none /dev/xbd
            hostname worker2
            exec xbd --run-dir /run/other export {volume} --quiet {role} --unix /run/other/{volume}"""
        self.export = subprocess.Popen(["unshare", "-mu", "bash", "-ec", script], stdout=subprocess.PIPE)
        assert self.export.stdout.readline().startswith(b"ready")

    def start(self, *options):
        return subprocess.Popen(["fio", "--name=other", "--ioengine=nbd", "--uri=" + self.uri, "--bs=4k", "--size=4k",
                                 "--output=/run/fio", "--eta=never", *options])

    def run(self, *options):
        assert not self.start(*options).wait()

    def write(self, byte, offset=0):
        self.run("--rw=write", f"--offset={offset}", f"--buffer_pattern=0x{byte.hex()}")

    def expect(self, byte):
        self.run("--rw=read", "--verify=pattern", f"--verify_pattern=0x{byte.hex()}")

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.export.terminate()
        self.export.wait()


def write_on_other_host(volume, offset):
    with OtherHost(volume, "--take-over") as other:
        other.write(b"c", offset)


@contextlib.contextmanager
def paused_worker(volume, event):
    """At the end, the signal `event` continues it or kills it."""
    pid = find_worker(volume)
    assert pid
    os.kill(pid, signal.SIGSTOP)
    yield
    with contextlib.suppress(ProcessLookupError):  # the service kills a worker that hangs
        os.kill(pid, event)


def restart_export(name):
    pid = kill_worker(name)
    wait_until(lambda: find_worker(name) not in (0, pid) or not os.path.exists("/dev/xbd/" + name))


def test_shared_volume_migrates_with_one_writer():
    v = Volume("vm", 16 * MIB, SHARED).start(d.twice)
    v.grow(32 * MIB)
    write(v.target, b"a" * 4096)
    held = os.open(v.target, os.O_RDONLY)
    v.attach(THERE)
    with OtherHost("vm", "--standby") as other:
        other.expect(b"a")  # a target reads before the guest moves
        assert not v.stats().volume_condition.abnormal
        write(v.target, b"b" * 4096)
        other.expect(b"b")
        other.write(b"c")
        assert not can_write(v.target) and v.stats().volume_condition.abnormal
        restart_export("vm")
        assert not can_write(v.target)
        os.close(held)
        v.stop()

        other.expect(b"c")  # and back
        v.start(d.twice)
        assert read(v.target, 4096) == b"c" * 4096
        other.write(b"d")
        assert read(v.target, 4096) == b"d" * 4096
        write(v.target, b"e" * 4096)

    held = os.open(v.target, os.O_RDONLY)
    restart_export("vm")  # the new connection writes nothing, and is an old writer's all the same
    os.posix_fadvise(held, 0, 0, os.POSIX_FADV_DONTNEED)
    assert os.read(held, 4096) == b"e" * 4096
    with OtherHost("vm", "--standby") as other:
        other.write(b"f")
        assert not can_write(v.target)
        other.expect(b"f")
        os.close(held)
        v.stop()

        v.start()
        write(v.target, b"g" * 4096)
        held = os.open(v.target, os.O_RDONLY)
        d.call("ControllerUnpublishVolume", volume_id="vm", node_id=HERE)  # as for a node that does not respond
        wait_until(lambda: other.run("--rw=read") or not can_write(v.target), 300)
        os.close(held)
        v.stop()


def test_file_system_is_checked_before_it_is_mounted():
    def record_error():
        with open(f"/sys/fs/ext4/{os.path.basename(os.readlink('/dev/xbd/checked'))}/trigger_fs_error", "wb") as f:
            f.write(b"test")

    v = Volume("checked", MIB, file_system(flags=["_netdev,nofail", "lazytime,nodev"])).start()
    assert os.statvfs(v.target).f_flag & os.ST_NODEV
    write(v.target + "/file", b"data")
    record_error()
    wanted = {"volume_id": v.name, "capacity_range": {"required_bytes": 48 * MIB}}
    d.call("ControllerExpandVolume", **wanted)
    d.refuses("INTERNAL", "NodeExpandVolume", "stop its pods", **wanted, volume_path=v.target)
    v.stop()
    assert read(v.start().target + "/file") == b"data" and v.stats().usage[0].total > 32 * MIB

    record_error()
    v.stop()
    with OtherHost(v.name, "--take-over") as other:
        other.run("--rw=write", "--offset=8k", "--size=1M", "--buffer_pattern=0x63")
    d.refuses("FAILED_PRECONDITION", "NodeStageVolume", "manual repair", **v.common)
    assert v.is_closed()


def interrupt_format(v):
    """An mkfs that writes a little, and then dies with the driver."""
    write("/tests/mkfs.ext4", b'#!/bin/bash\necho remains >"${@: -1}"; : >/run/formatting; sleep 600\n')
    os.chmod("/tests/mkfs.ext4", 0o755)
    call = d.begin("NodeStageVolume", **v.common)
    wait_until(lambda: os.path.exists("/run/formatting") or call.done(), 300)
    d.kill()
    os.remove("/tests/mkfs.ext4")
    os.remove("/run/formatting")
    d.start()


def test_interrupted_format_is_repeated_unless_another_host_has_written():
    v = Volume("blank", 16 * MIB, file_system(), parameters=pairs(encrypted="true"), secrets=SECRET)
    v.common["secrets"] = SECRET
    interrupt_format(v)
    d.call("NodeStageVolume", **v.common)
    v.stop()

    v = Volume("written", 16 * MIB, file_system())
    interrupt_format(v)
    write_on_other_host(v.name, 0)
    kill_worker("written")
    wait_until(lambda: not os.path.exists("/dev/xbd/written"))
    d.refuses("FAILED_PRECONDITION", "NodeStageVolume", "unknown data", **v.common)


def test_node_that_lost_a_volume_never_writes_again(name, capability, file, event):
    """The export is paused while another host writes. Then `event` continues it or kills it."""
    v = Volume(name, 16 * MIB, capability).start()
    path = v.target + file
    write(path, b"a" * 4096)
    held = os.open(path, os.O_RDONLY)  # as the kubelet's loop device holds a raw volume
    with paused_worker(name, event):
        v.move(THERE)
        write_on_other_host(name, 16 * MIB - 4096 if file else 0)
    assert not can_write(path)
    assert v.stats().volume_condition.abnormal
    d.refuses("FAILED_PRECONDITION", "NodeStageVolume", "worker2", **v.common)

    v.move(HERE)
    d.begin("NodeStageVolume", **v.common).code()  # a ublk device is replaced, an NBD device is still in use
    assert not can_write(path)
    os.close(held)
    d.call("NodeUnpublishVolume", volume_id=name, path=v.target)
    if d.begin("NodeStageVolume", **v.common).code().name != "OK":
        assert v.is_closed()
    assert read(v.start().target + file, 4096) == (b"a" if file else b"c") * 4096
    assert can_write(path)
    v.stop()


def test_node_that_keeps_a_detached_volume_is_fenced():
    v = Volume("kept", 16 * MIB, BLOCK)
    with OtherHost(v.name, "--take-over") as other:
        other.write(b"c")
        writer = other.start("--rw=write", "--buffer_pattern=0x63", "--time_based", "--runtime=600", "--thinktime=1s")
        wait_until(lambda: b'"clients":0' not in subprocess.check_output(
            ["xbd", "--run-dir", "/run/other", "--json", "status", v.name]).replace(b" ", b""))
        assert read(v.start().target, 4096) == b"c" * 4096
        write(v.target, b"a" * 4096)
        assert writer.wait(120)
    assert read(v.target, 4096) == b"a" * 4096
    v.stop()


def test_volume_leaves_although_another_pod_has_its_mount():
    v = Volume("watched", 8 * MIB, file_system()).start()
    with subprocess.Popen(["unshare", "-m", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as agent:
        agent.stdout.readline()
        with open(v.target + "/file", "wb") as f:  # only the unmount saves it
            f.write(b"data")
        v.stop(d.twice)
    assert read(v.start().target + "/file") == b"data"
    v.stop()


for test, *arguments in (
        (test_volume_leaves_although_another_pod_has_its_mount,),
        (test_node_that_keeps_a_detached_volume_is_fenced,),
        (test_raw_volume_is_encrypted_and_never_formatted,),
        (test_shared_volume_migrates_with_one_writer,),
        (test_file_system_is_checked_before_it_is_mounted,),
        (test_interrupted_format_is_repeated_unless_another_host_has_written,),
        (test_node_that_lost_a_volume_never_writes_again, "paused", BLOCK, "", signal.SIGCONT),
        (test_node_that_lost_a_volume_never_writes_again, "crashed", file_system(), "/file", signal.SIGKILL),
        (test_file_system_outlives_the_driver_and_grows, "ext4"),
        (test_file_system_outlives_the_driver_and_grows, "xfs")):
    began = time.monotonic()
    if sys.argv[1:] and not {test.__name__, *arguments[:1]} & set(sys.argv[1:]):
        continue
    test(*arguments)
    print("passed:", test.__name__, *arguments[:1], f"({time.monotonic() - began:.0f} s)")
