# SPDX-License-Identifier: BSD-2-Clause
"""The node service of xbd-csi. Runs in the VM of kubernetes_volumes_are_mounted."""
import os
import signal
import subprocess
import threading

from client import BLOCK, MIB, SECRET, Driver, creation, file_system, pairs, wait_until

d = Driver(["xbd-csi"], "/run/csi.sock")
HERE, THERE = d.call("NodeGetInfo").id, "xbd/worker2"


class Volume:
    def __init__(self, name, size, capability, **more):
        self.name, self.capability = name, capability
        self.staging, self.target = f"/run/kubelet dir/{name}/globalmount", f"/run/kubelet dir/{name}/pod"
        self.common = {"volume_id": name, "volume_capability": capability, "staging_target_path": self.staging}
        os.makedirs(self.staging)
        d.call("CreateVolume", **creation(name, size, capability, **more))

    def attach(self, node=HERE):
        d.call("ControllerUnpublishVolume", volume_id=self.name)
        d.call("ControllerPublishVolume", volume_id=self.name, node_id=node, volume_capability=self.capability)

    def start(self, **more):
        self.attach()
        d.twice("NodeStageVolume", **self.common, **more)
        d.twice("NodePublishVolume", **self.common, target_path=self.target)
        return self

    def stop(self):
        d.twice("NodeUnpublishVolume", volume_id=self.name, path=self.target)
        d.twice("NodeUnstageVolume", volume_id=self.name, path=self.staging)
        assert not any(map(os.path.exists, (self.target, "/dev/xbd/" + self.name, "/run/xbd/pid/" + self.name)))

    def grow(self, size):
        wanted = {"volume_id": self.name, "capacity_range": {"required_bytes": size}}
        d.call("ControllerExpandVolume", **wanted)
        assert d.twice("NodeExpandVolume", **wanted, volume_path=self.target).value == size

    def stats(self):
        return d.call("NodeGetVolumeStats", volume_id=self.name, path=self.target)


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
    v = Volume(fs, 320 * MIB, file_system(fs, flags=["noatime", "discard"])).start()
    assert os.statvfs(v.target).f_flag & os.ST_NOATIME
    with Load(v.target) as load:
        d.kill()
        load.advance()
        d.start()
        v.grow(512 * MIB)
        os.kill(int(read("/run/xbd/pid/" + fs)), signal.SIGKILL)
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

    clone = Volume(fs + "-clone", 768 * MIB, v.capability, volume_content_source={"volume": {"id": fs}}).start()
    load.verify(clone.target)
    assert clone.stats().usage[0].total > 600 * MIB
    clone.stop()
    v.stop()
    load.verify(v.start().target)
    v.stop()


def test_raw_volume_is_encrypted_and_never_formatted():
    v = Volume("raw", 16 * MIB, BLOCK, parameters=pairs(encrypted="true"), secrets=SECRET)
    v.attach()
    d.refuses("INVALID_ARGUMENT", "NodeStageVolume", "secret", **v.common)
    d.refuses("INTERNAL", "NodeStageVolume", **v.common, secrets=pairs(key="wrong" * 8))
    v.start(secrets=SECRET)
    write(v.target, b"precious" * 512)
    v.grow(32 * MIB)
    assert v.stats().usage[0].total == 32 * MIB == len(read(v.target))
    d.refuses("FAILED_PRECONDITION", "NodePublishVolume", **v.common, target_path=v.target + "2", readonly=True)
    d.call("NodeUnpublishVolume", volume_id="raw", path=v.target)
    d.refuses("FAILED_PRECONDITION", "NodeStageVolume", "unknown data", **v.common | {"volume_capability": file_system()})
    d.twice("NodePublishVolume", **v.common, target_path=v.target, readonly=True)
    assert not can_write(v.target) and read(v.target, 8) == b"precious"
    v.stop()
    assert not os.listdir("/run/xbd-csi/keys")


def write_on_other_host(volume, offset):
    """Both hosts share a kernel, so the other one gets no device."""
    socket = "/run/other/" + volume
    with subprocess.Popen(["xbd", "--run-dir", "/run/other", "export", volume, "--take-over", "--unix", socket],
                          stdout=subprocess.PIPE) as export:
        assert export.stdout.readline().startswith(b"ready")
        subprocess.check_call(["fio", "--name=other", "--ioengine=nbd", f"--uri=nbd+unix:///{volume}?socket={socket}",
                               "--rw=write", "--bs=4k", "--size=4k", f"--offset={offset}", "--buffer_pattern=0x63",
                               "--output=/run/fio"])
        export.terminate()


def test_node_that_lost_a_volume_never_writes_again(name, capability, file):
    v = Volume(name, 64 * MIB, capability).start()
    path = v.target + file
    write(path, b"a" * 4096)
    export = int(read("/run/xbd/pid/" + name))
    os.kill(export, signal.SIGSTOP)
    v.attach(THERE)
    write_on_other_host(name, 64 * MIB - 4096 if file else 0)
    os.kill(export, signal.SIGCONT)
    assert not can_write(path)
    wait_until(lambda: not os.path.exists(f"/run/xbd/pid/{name}.unit"))
    assert v.stats().volume_condition.abnormal
    d.refuses("FAILED_PRECONDITION", "NodeStageVolume", "worker2", **v.common)
    v.stop()
    assert read(v.start().target + file, 4096) == (b"a" if file else b"c") * 4096
    v.stop()


for test, *arguments in ((test_raw_volume_is_encrypted_and_never_formatted,),
                         (test_node_that_lost_a_volume_never_writes_again, "lost-raw", BLOCK, ""),
                         (test_node_that_lost_a_volume_never_writes_again, "lost-fs", file_system(), "/file"),
                         (test_file_system_outlives_the_driver_and_grows, "ext4"),
                         (test_file_system_outlives_the_driver_and_grows, "xfs")):
    test(*arguments)
    print("passed:", test.__name__, *arguments[:1])
