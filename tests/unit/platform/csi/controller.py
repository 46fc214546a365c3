# SPDX-License-Identifier: BSD-2-Clause
"""Repeats, error codes and bad input, for all calls that need no kernel device.

Arguments: XBD-CSI DIRECTORY PID-OF-A-NODE
"""
import glob
import json
import os
import signal
import subprocess
import sys
import time

from client import BLOCK, MIB, SECRET, SHARED, Driver, creation, file_system, pairs, wait_until

program, folder, node_pid = sys.argv[1:]
CONFIG = ["--config", folder + "/xbd.conf"]
d = Driver([program, *CONFIG, "--state-dir", folder + "/csi", "--registration", folder + "/reg.sock"],
           folder + "/csi.sock")


def xbd(*words):
    return json.loads(subprocess.check_output(["xbd", "--json", *CONFIG, *words]))


def list_ids(**fields):
    return [e.snapshot.snapshot_id for e in d.call("ListSnapshots", **fields).entries]


def test_driver_describes_itself():
    assert d.call("GetPluginInfo").name == d.call("GetInfo").name == "csi.xbd"
    assert d.call("GetInfo").endpoint == d.socket and os.stat(folder + "/reg.sock").st_mode & 0o777 == 0o600
    assert d.call("GetPluginCapabilities").capabilities[1].volume_expansion.value == 1
    assert d.call("Probe").ready.value == 1
    assert d.call("NodeGetInfo").id == "xbd/worker1"
    d.refuses("UNIMPLEMENTED", "ListVolumes")


def test_host_outside_a_cluster_is_not_ready():
    with open(folder + "/new.conf", "w", encoding="ascii") as settings:
        settings.write(f'meta = "{folder}/missing"; run_dir = "{folder}/run";')
    new = Driver([program, "--config", folder + "/new.conf", "--state-dir", folder + "/new"], folder + "/new.sock")
    try:
        reply = new.call("Probe")
        assert reply.HasField("ready") and not reply.ready.value  # no field would mean "ready"
        new.refuses("FAILED_PRECONDITION", "NodeGetInfo", "xbd cluster join")
    finally:
        new.kill()


def test_capacity_counts_replicas():
    free = [node["free"] for node in xbd("df")["nodes"]]
    assert d.call("GetCapacity").value == min(free)
    assert d.call("GetCapacity", parameters=pairs(replicas=1)).value == sum(free)
    assert d.call("GetCapacity", parameters=pairs(replicas=4)).value == 0


def test_capacity_excludes_drained_nodes():
    xbd("node", "drain", "n3")
    assert d.call("GetCapacity").value == 0
    subprocess.check_call(["xbd", *CONFIG, "node", "undrain", "n3"])


def test_bad_requests_create_nothing():
    for fields in (creation(""), {"name": "v"}, creation("v", -1), creation("a\0b"), creation("v" * 5000),
                   creation("v", capability=file_system(mode=5)), creation("v", capability=file_system("../sh")),
                   creation("v", parameters=pairs(replicas="1 --thin")), creation("v", parameters=pairs(color=1)),
                   creation("v", parameters=pairs(encrypted="true")),
                   creation("v", parameters=pairs(replicas=1, mode="in-sync"))):
        d.refuses("INVALID_ARGUMENT", "CreateVolume", **fields)
    d.refuses("INVALID_ARGUMENT", "CreateVolume", raw=b"\x0a\x7fshort")
    d.refuses("RESOURCE_EXHAUSTED", "CreateVolume", raw=bytes(MIB))
    d.refuses("OUT_OF_RANGE", "CreateVolume", **creation("v", 1 << 40))
    d.refuses("NOT_FOUND", "CreateVolume", **creation("v", volume_content_source={"snapshot": {"id": "a@b"}}))
    d.refuses("NOT_FOUND", "CreateVolume", **creation("v", volume_content_source={"volume": {"id": "a"}}))
    assert not xbd("volume", "list")["volumes"]


def test_volumes_have_the_topology_of_the_nodes():
    assert d.call("GetPluginCapabilities").capabilities[2].type.value == 2
    topology = d.call("NodeGetInfo").topology
    assert (topology.segment.key, topology.segment.value) == ("csi.xbd/member", "true")
    assert d.call("CreateVolume", **creation("placed")).volume.topology == topology
    d.call("DeleteVolume", id="placed")


def test_names_stay_data():
    for name in (f"$(touch {folder}/injected); ü", "--help", "x" * 128):
        volume = d.twice("CreateVolume", **creation(name)).volume.volume_id
        assert [v["name"] for v in xbd("volume", "list")["volumes"]] == [volume]
        d.twice("DeleteVolume", id=volume)
    d.call("DeleteVolume", id="--help")
    d.refuses("NOT_FOUND", "ControllerGetVolume", id="--help")
    assert not os.path.exists(folder + "/injected")


def test_deleted_volumes_leave_no_shards():
    assert [node["shards"] for node in xbd("status")["cluster"]["nodes"]] == [0, 0, 0]


def test_parameters_reach_the_volume():
    wanted = {"replicas": 2, "thin": "true", "encrypted": "true", "maxIops": 500, "maxBandwidth": "10M"}
    request = creation("secret", (1 << 30) + 1, parameters=pairs(**wanted), secrets=SECRET)
    assert d.twice("CreateVolume", **request).volume.capacity_bytes == (1 << 30) + 4096
    v = xbd("volume", "info", "secret")
    assert (v["replicas"], v["thin"], v["encrypted"]) == (2, True, True)
    assert v["sector_size"] == 4096
    assert (v["limits"]["iops"], v["limits"]["bandwidth"]) == (500, 10 * MIB)
    assert not os.listdir(folder + "/csi/keys")
    for change in ({"replicas": 3}, {"encrypted": "false"}, {"maxIops": 9}, {"thin": "false"}, {"sectorSize": 512}):
        d.refuses("ALREADY_EXISTS", "CreateVolume", **request | {"parameters": pairs(**wanted | change)})
    d.refuses("ALREADY_EXISTS", "CreateVolume", "size", **request | creation("secret", 2 << 30))
    d.refuses("INVALID_ARGUMENT", "CreateVolume", "encrypted",
              **creation("plain", 0, volume_content_source={"volume": {"id": "secret"}}))


def test_class_of_disks_reaches_volumes_and_clones():
    def find_nodes(volume):
        return [m["node"] for m in xbd("volume", "info", volume)["shards"][0]["members"]]

    for node, kind in ("n1", "ssd"), ("n2", "hdd"):
        xbd("node", "set", node, "--class", kind)
    try:
        slow, fast = (pairs(**{"replicas": 1, "class": kind}) for kind in ("hdd", "ssd"))
        assert d.call("GetCapacity", parameters=slow).value == xbd("df")["nodes"][1]["free"]
        d.twice("CreateVolume", **creation("cold", parameters=slow))
        d.twice("CreateVolume", **creation("hot", parameters=fast, volume_content_source={"volume": {"id": "cold"}}))
        assert (find_nodes("cold"), find_nodes("hot")) == (["n2"], ["n1"])
        d.refuses("ALREADY_EXISTS", "CreateVolume", **creation("cold", parameters=fast))
        d.refuses("RESOURCE_EXHAUSTED", "CreateVolume", **creation("v", parameters=pairs(**{"class": "hdd"})))
    finally:
        for node in "n1", "n2":
            xbd("node", "set", node, "--class", "none")


def test_attributes_class_changes_replicas_and_limits():
    def describe():
        v = xbd("volume", "info", "tuned")
        return v["replicas"], v["copies"], v["limits"]["iops"], v["limits"]["bandwidth"]

    d.twice("CreateVolume", **creation("tuned", parameters=pairs(replicas=2, witness="w", maxIops=9),
                                       mutable_parameters=pairs(replicas=1)))
    assert describe() == (1, 1, 9, 0)
    d.twice("ControllerModifyVolume", volume_id="tuned", mutable_parameters=pairs(replicas=3, maxBandwidth="10M"))
    assert describe() == (3, 3, 9, 10 * MIB)
    for change in {"thin": "true"}, {"maxIops": "--burst"}, {"replicas": 4, "maxIops": 0}, {"replicas": 2, "witness": "w"}:
        d.refuses("INVALID_ARGUMENT", "ControllerModifyVolume", volume_id="tuned", mutable_parameters=pairs(**change))
    d.refuses("NOT_FOUND", "ControllerModifyVolume", volume_id="none", mutable_parameters=pairs(maxIops=1))
    d.refuses("INVALID_ARGUMENT", "CreateVolume", **creation("odd", mutable_parameters=pairs(thin="true")))
    assert describe() == (3, 3, 9, 10 * MIB)
    d.call("DeleteVolume", id="tuned")


def test_clone_is_thin_only_if_its_class_says_so():
    d.call("CreateVolume", **creation("source", parameters=pairs(thin="true")))
    for thin in False, True:
        d.twice("CreateVolume", **creation("copy", parameters=pairs(thin=str(thin).lower()),
                                           volume_content_source={"volume": {"id": "source"}}))
        assert xbd("volume", "info", "copy")["thin"] == thin
        d.call("DeleteVolume", id="copy")
    d.call("DeleteVolume", id="source")


def test_label_reaches_status_and_metrics():
    d.call("CreateVolume", **creation("named"))
    xbd("volume", "set", "named", "--label", "shop/db")
    assert [v["label"] for v in xbd("status")["cluster"]["volumes"] if "label" in v] == ["shop/db"]
    assert 'xbd_volume_label{volume="named",label="shop/db"} 1' in subprocess.check_output(
        ["xbd", *CONFIG, "metrics", "--once"], text=True)
    d.call("DeleteVolume", id="named")
    assert not glob.glob(folder + "/meta/**/label-*", recursive=True)


def test_class_chooses_the_sector_size():
    d.twice("CreateVolume", **creation("disk", parameters=pairs(sectorSize=512)))
    assert xbd("volume", "info", "disk")["sector_size"] == 512
    d.refuses("INVALID_ARGUMENT", "CreateVolume", "sectorSize", **creation("odd", parameters=pairs(sectorSize=1024)))
    d.refuses("INVALID_ARGUMENT", "CreateVolume", "sectorSize",
              **creation("odd", 0, parameters=pairs(sectorSize=4096), volume_content_source={"volume": {"id": "disk"}}))


def test_volume_is_attached_to_one_node():
    d.call("CreateVolume", **creation("a"))
    here, there = ({"volume_id": "a", "node_id": "xbd/" + host} for host in ("worker1", "worker2"))
    d.refuses("NOT_FOUND", "ControllerPublishVolume", volume_id="a", node_id="other", volume_capability=BLOCK)
    d.twice("ControllerPublishVolume", **here, volume_capability=BLOCK)
    d.refuses("FAILED_PRECONDITION", "ControllerPublishVolume", "worker1", **there, volume_capability=BLOCK)
    d.refuses("FAILED_PRECONDITION", "DeleteVolume", id="a")
    d.call("ControllerUnpublishVolume", **there)
    assert xbd("volume", "standby", "a")["standbys"] == ["worker1"]
    d.twice("ControllerUnpublishVolume", **here)
    d.call("ControllerPublishVolume", **there, volume_capability=BLOCK)
    assert xbd("volume", "standby", "a")["standbys"] == ["worker2"]
    d.refuses("FAILED_PRECONDITION", "NodeStageVolume", "worker2", volume_id="a", staging_target_path=folder,
              volume_capability=BLOCK)
    d.call("ControllerUnpublishVolume", volume_id="a")


def test_shared_volume_is_attached_to_two_nodes():
    def attachment(host):
        return {"volume_id": "vm", "node_id": "xbd/" + host}

    d.call("CreateVolume", **creation("vm", capability=SHARED))
    for host in "worker2", "worker1":
        d.twice("ControllerPublishVolume", **attachment(host), volume_capability=SHARED)
    d.refuses("FAILED_PRECONDITION", "ControllerPublishVolume", "two nodes", **attachment("worker3"),
              volume_capability=SHARED)
    assert sorted(xbd("volume", "standby", "vm")["standbys"]) == ["worker1", "worker2"]
    d.twice("ControllerUnpublishVolume", **attachment("worker2"))
    assert xbd("volume", "standby", "vm")["standbys"] == ["worker1"]
    d.call("ControllerUnpublishVolume", volume_id="vm")
    d.call("DeleteVolume", id="vm")


def start_slow_driver(name, pattern, command):
    """Runs `command` before each xbd command that matches."""
    os.mkdir(f"{folder}/{name}")
    with open(os.open(f"{folder}/{name}/xbd", os.O_WRONLY | os.O_CREAT, 0o755), "w", encoding="ascii") as script:
        script.write(f'#!/bin/sh\ncase $* in {pattern}) {command};; esac\nPATH=${{PATH#*:}} exec xbd "$@"\n')
    return Driver(["env", f"PATH={folder}/{name}:{os.environ['PATH']}", program, *CONFIG, "--state-dir",
                   f"{folder}/{name}"], f"{folder}/{name}.sock")


def test_many_calls_are_queued():
    os.mkdir(folder + "/running")
    busy = start_slow_driver("busy", "*queued*", f"cd {folder}; touch running/$$; "
                             "until [ -e go ]; do sleep 0.2; done; echo ran >&2; exit 1")
    try:
        calls = [busy.begin("CreateVolume", **creation(f"queued{i}")) for i in range(40)]
        wait_until(lambda: len(os.listdir(folder + "/running")) >= 8)
        assert busy.call("Probe").ready.value == 1
        assert len(os.listdir(folder + "/running")) == 8
        os.mkdir(folder + "/go")
        assert all(call.details() == "xbd failed: ran" for call in calls)
    finally:
        busy.kill()


def test_late_call_of_another_controller_changes_no_attachment():
    """Its xbd command stops between reading the attachment and changing it."""
    os.mkfifo(folder + "/gate")
    old = start_slow_driver("old", "*worker2*", f"cat {folder}/gate")
    try:
        late = old.begin("ControllerPublishVolume", volume_id="a", node_id="xbd/worker2", volume_capability=BLOCK)
        with open(folder + "/gate", "wb"):
            d.call("ControllerPublishVolume", volume_id="a", node_id="xbd/worker1", volume_capability=BLOCK)
        assert late.code().name == "UNAVAILABLE" and "other standbys" in late.details(), late.details()
    finally:
        old.kill()
    assert xbd("volume", "standby", "a")["standbys"] == ["worker1"]
    d.call("ControllerUnpublishVolume", volume_id="a")


def test_new_volume_fits_its_file_system():
    request = creation("small", 100 * MIB, file_system("xfs"), parameters=pairs(thin="true"))
    d.refuses("OUT_OF_RANGE", "CreateVolume", "300 MiB", **request | {"capacity_range": {"limit_bytes": 100 * MIB}})
    assert d.twice("CreateVolume", **request).volume.capacity_bytes == 300 * MIB
    d.call("DeleteVolume", id="small")


def test_volumes_only_grow():
    grow = {"volume_id": "a", "capacity_range": {"required_bytes": 16 * MIB}}
    assert d.twice("ControllerExpandVolume", **grow).capacity_bytes == 16 * MIB
    assert d.call("ControllerExpandVolume", volume_id="a", capacity_range={"required_bytes": 1}).capacity_bytes == 16 * MIB
    d.refuses("OUT_OF_RANGE", "ControllerExpandVolume", volume_id="a", capacity_range={"limit_bytes": MIB})
    d.refuses("OUT_OF_RANGE", "ControllerExpandVolume", volume_id="secret", capacity_range={"required_bytes": 1 << 62})
    assert d.call("ValidateVolumeCapabilities", volume_id="a", volume_capabilities=[BLOCK]).HasField("confirmed")
    assert "one node" in d.call("ValidateVolumeCapabilities", volume_id="a",
                                volume_capabilities=[file_system(mode=5)]).message


def test_snapshots_and_clones():
    s = d.twice("CreateSnapshot", source_volume_id="a", name="s1").snapshot
    assert s.ready_to_use and s.size_bytes == 16 * MIB and abs(s.creation_time.value - time.time()) < 600
    d.refuses("ALREADY_EXISTS", "CreateSnapshot", source_volume_id="secret", name="s1")
    d.refuses("NOT_FOUND", "CreateSnapshot", source_volume_id="none", name="s2")
    d.refuses("FAILED_PRECONDITION", "DeleteVolume", "s1", id="a")
    restore = creation("b", volume_content_source={"snapshot": {"id": s.snapshot_id}})
    d.refuses("OUT_OF_RANGE", "CreateVolume", **restore | {"capacity_range": {"limit_bytes": MIB}})
    assert d.twice("CreateVolume", **restore).volume.capacity_bytes == 16 * MIB
    d.refuses("ALREADY_EXISTS", "CreateVolume", "source", **creation("b"))
    d.refuses("RESOURCE_EXHAUSTED", "CreateVolume", "4 nodes",
              **creation("c", parameters=pairs(replicas=4), volume_content_source={"volume": {"id": "b"}}))
    assert not xbd("snapshot", "list", "b")["snapshots"]
    d.twice("CreateVolume", **creation("c", 32 * MIB, volume_content_source={"volume": {"id": "b"}}))
    assert not xbd("snapshot", "list", "b")["snapshots"]
    d.call("CreateSnapshot", source_volume_id="c", name="s2")
    page = d.call("ListSnapshots", max_entries=1)
    assert list_ids(max_entries=1) + list_ids(starting_token=page.next_token) == ["a@s1", "c@s2"]
    assert list_ids(snapshot_id="c@s2") == list_ids(source_volume_id="c") == ["c@s2"]
    assert not list_ids(snapshot_id="c@s1") + list_ids(source_volume_id="none")
    d.refuses("ABORTED", "ListSnapshots", starting_token="x")
    d.twice("DeleteSnapshot", id="a@s1")
    xbd("snapshot", "create", "b@csi-clone-by-hand")
    d.refuses("FAILED_PRECONDITION", "DeleteVolume", "by-hand", id="b")
    d.call("CreateVolume", **restore)


def test_attached_volume_is_not_taken_from_its_node():
    d.call("CreateVolume", **creation("far"))
    d.call("ControllerPublishVolume", volume_id="far", node_id="xbd/worker2", volume_capability=BLOCK)
    with subprocess.Popen(["xbd", *CONFIG, "export", "far", "--run-dir", folder + "/worker2"],
                          stdout=subprocess.PIPE) as export:
        line = export.stdout.readline()
        export.kill()
    assert line.startswith(b"ready"), line
    d.refuses("UNAVAILABLE", "CreateSnapshot", "would fence it", source_volume_id="far", name="s3")


def test_volume_of_a_dead_node_is_deleted_once_it_is_detached():
    def refusal():
        return subprocess.run(["xbd", *CONFIG, "volume", "delete", "far"], capture_output=True, check=False).stderr

    d.refuses("FAILED_PRECONDITION", "DeleteVolume", "is attached", id="far")
    d.call("ControllerUnpublishVolume", volume_id="far", node_id="xbd/worker2")
    wait_until(lambda: b"has not closed it" in refusal())
    d.call("DeleteVolume", id="far")
    d.refuses("NOT_FOUND", "ControllerGetVolume", "far", id="far")


def test_interrupted_call_is_completed_by_its_repetition():
    os.kill(int(node_pid), signal.SIGSTOP)
    calls = [d.begin("CreateVolume", **creation("slow")) for _ in range(2)]
    wait_until(lambda: any(call.done() for call in calls))
    assert [call.code().name for call in calls if call.done()] == ["ABORTED"]
    assert d.call("GetPluginInfo").name == "csi.xbd"
    d.kill()
    os.kill(int(node_pid), signal.SIGCONT)
    d.start()
    d.call("CreateVolume", **creation("slow"))
    assert not d.call("ControllerGetVolume", id="slow").status.volume_condition.abnormal


def test_condition_reports_a_full_store():
    xbd("volume", "create", "filler", "--size", "1G", "--thin", "--replicas", "1", "--nodes", "n1")
    with subprocess.Popen(["xbd", *CONFIG, "export", "filler", "--unix", folder + "/filler"],
                          stdout=subprocess.PIPE) as export:
        export.stdout.readline()
        write = subprocess.run(["qemu-io", "-f", "raw", "-c", "write 0 256M", f"nbd+unix:///?socket={folder}/filler"],
                               capture_output=True, text=True, check=False)
        condition = d.call("ControllerGetVolume", id="filler").status.volume_condition
        export.terminate()
    assert "No space left" in write.stdout, write
    assert condition.abnormal and "n1" in condition.message and "reserved" in condition.message, condition
    condition = d.call("ControllerGetVolume", id="slow").status.volume_condition  # not thin: it keeps its space
    assert not condition.abnormal, condition


def test_condition_reports_a_missing_replica():
    os.kill(int(node_pid), signal.SIGKILL)
    condition = d.call("ControllerGetVolume", id="slow").status.volume_condition
    assert condition.abnormal and "n3" in condition.message, condition
    assert d.call("Probe").ready.value == 1


try:
    for test in [f for name, f in globals().items() if name.startswith("test_")]:
        began = time.monotonic()
        test()
        print(f"{test.__name__}: {time.monotonic() - began:.1f} s", flush=True)
finally:
    d.kill()
