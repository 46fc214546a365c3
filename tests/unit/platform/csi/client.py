# SPDX-License-Identifier: BSD-2-Clause
"""A CSI client on Debian's python3-grpcio, for the tests of xbd-csi."""
import os
import signal
import subprocess
import time

import grpc
import csi_pb2 as pb

# method: (service, request, reply)
METHODS = {
    "GetPluginInfo": ("csi.v1.Identity", pb.Empty, pb.PluginInfo),
    "GetPluginCapabilities": ("csi.v1.Identity", pb.Empty, pb.Features),
    "Probe": ("csi.v1.Identity", pb.Empty, pb.ProbeReply),
    "CreateVolume": ("csi.v1.Controller", pb.Create, pb.VolumeReply),
    "DeleteVolume": ("csi.v1.Controller", pb.Id, pb.Empty),
    "ListVolumes": ("csi.v1.Controller", pb.Empty, pb.Empty),
    "ControllerPublishVolume": ("csi.v1.Controller", pb.Attach, pb.Empty),
    "ControllerUnpublishVolume": ("csi.v1.Controller", pb.Detach, pb.Empty),
    "ValidateVolumeCapabilities": ("csi.v1.Controller", pb.Validate, pb.ValidateReply),
    "GetCapacity": ("csi.v1.Controller", pb.Capacity, pb.Number),
    "ControllerExpandVolume": ("csi.v1.Controller", pb.Expand, pb.ExpandReply),
    "ControllerModifyVolume": ("csi.v1.Controller", pb.Modify, pb.Empty),
    "ControllerGetVolume": ("csi.v1.Controller", pb.Id, pb.VolumeReply),
    "CreateSnapshot": ("csi.v1.Controller", pb.TakeSnapshot, pb.SnapshotReply),
    "DeleteSnapshot": ("csi.v1.Controller", pb.Id, pb.Empty),
    "ListSnapshots": ("csi.v1.Controller", pb.ListSnapshots, pb.SnapshotList),
    "NodeGetInfo": ("csi.v1.Node", pb.Empty, pb.NodeInfo),
    "NodeStageVolume": ("csi.v1.Node", pb.Stage, pb.Empty),
    "NodeUnstageVolume": ("csi.v1.Node", pb.VolumePath, pb.Empty),
    "NodePublishVolume": ("csi.v1.Node", pb.Publish, pb.Empty),
    "NodeUnpublishVolume": ("csi.v1.Node", pb.VolumePath, pb.Empty),
    "NodeGetVolumeStats": ("csi.v1.Node", pb.VolumePath, pb.Stats),
    "NodeExpandVolume": ("csi.v1.Node", pb.NodeExpand, pb.Number),
    "GetInfo": ("pluginregistration.Registration", pb.Empty, pb.Registration),
}
MIB = 1 << 20
BLOCK = {"block": {}, "access_mode": {"value": 7}}
SHARED = {"block": {}, "access_mode": {"value": 5}}
SECRET = [{"key": "key", "value": "0123456789abcdef" * 4}]


def file_system(fs="", mode=7, flags=()):
    return {"mount": {"fs_type": fs, "mount_flags": flags}, "access_mode": {"value": mode}}


def pairs(**values):
    return [{"key": key, "value": str(value)} for key, value in values.items()]


def wait_until(condition, seconds=60):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"timed out in line {condition.__code__.co_firstlineno}"
        time.sleep(0.1)


class Client:
    def __init__(self, socket):
        self.channel = grpc.insecure_channel("unix:" + socket)

    def begin(self, method, raw=None, **fields):
        service, request, reply = METHODS[method]
        stub = self.channel.unary_unary(f"/{service}/{method}", response_deserializer=reply.FromString)
        return stub.future(raw or request(**fields).SerializeToString(), timeout=300, wait_for_ready=True)

    def call(self, method, **fields):
        return self.begin(method, **fields).result()

    def twice(self, method, **fields):
        first = self.call(method, **fields)
        assert self.call(method, **fields) == first, f"{method} is not idempotent"
        return first

    def refuses(self, code, method, text="", **fields):
        call = self.begin(method, **fields)
        assert call.code().name == code and text in call.details(), \
            f"{method} {str(fields)[:300]}: {call.code().name} ({call.details()}), expected {code}"


class Driver(Client):
    """Runs xbd-csi in a process group, which kill() ends as the deletion of a pod does."""

    def __init__(self, command, socket):
        self.command, self.socket = command + ["--endpoint", socket], socket
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, start_new_session=True)
        assert self.process.stdout.readline().startswith(b"ready ")
        super().__init__(self.socket)

    def kill(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.channel.close()


def creation(name, size=8 * MIB, capability=BLOCK, **more):
    return {"name": name, "capacity_range": {"required_bytes": size}, "volume_capabilities": [capability], **more}
