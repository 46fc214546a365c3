# SPDX-License-Identifier: BSD-2-Clause
"""Today's driver takes over the volumes, snapshots and attachments of a released one.

Arguments: XBD-CSI DIRECTORY BUILD-OF-THE-RELEASE XBD-CSI-OF-THE-RELEASE
"""
import json
import os
import subprocess
import sys

from client import BLOCK, MIB, SECRET, Driver, creation, pairs

program, folder, released, released_program = sys.argv[1:]
CONFIG = ["--config", folder + "/xbd.conf"]


def start(*command):
    return Driver([*command, *CONFIG, "--state-dir", folder + "/csi"], folder + "/csi.sock")


def provision():
    """Kubernetes may repeat any of these calls after the upgrade."""
    def create(*arguments, **fields):
        return d.call("CreateVolume", **creation(*arguments, **fields)).volume

    first = create("a name that must be mapped")
    taken = d.call("CreateSnapshot", source_volume_id=first.volume_id, name="s").snapshot
    others = [create("restored", volume_content_source={"snapshot": {"id": taken.snapshot_id}}),
              create("cloned", volume_content_source={"volume": {"id": "restored"}}),
              create("secret", parameters=pairs(encrypted="true", thin="true", maxIops=500), secrets=SECRET)]
    d.call("ControllerPublishVolume", volume_id="secret", node_id="xbd/worker1", volume_capability=BLOCK)
    return [first, *others], taken


d = start("env", f"PATH={released}/user/cmd:{os.environ['PATH']}", released_program)
try:
    volumes, snapshot = provision()
finally:
    d.kill()

d = start(program)
try:
    d.refuses("FAILED_PRECONDITION", "DeleteVolume", id="secret")
    assert [entry.snapshot for entry in d.call("ListSnapshots").entries] == [snapshot]
    assert provision() == (volumes, snapshot)
    d.call("ControllerUnpublishVolume", volume_id="secret")
    d.call("DeleteSnapshot", id=snapshot.snapshot_id)
    for volume in volumes:
        grown = d.call("ControllerExpandVolume", volume_id=volume.volume_id, capacity_range={"required_bytes": 16 * MIB})
        assert grown.capacity_bytes == 16 * MIB
        d.call("DeleteVolume", id=volume.volume_id)
    left = json.loads(subprocess.check_output(["xbd", "--json", *CONFIG, "volume", "list"]))
    assert not left["volumes"] and not left.get("deleted"), left
finally:
    d.kill()
