# SPDX-License-Identifier: BSD-2-Clause
"""Stands in for the CSI sidecars, in the manifest's pods and with their account. Arguments: IMAGE OPTION...

Like them, it waits for the driver to be ready and stands for election. It notices that it has lost the driver only at
its next call, and renews its lease until then. It exits without giving the lease up, also when it loses that.
"""
import concurrent.futures
import json
import os
import signal
import socket
import ssl
import sys
import threading
import time
import urllib.request

import grpc
import csi_pb2 as pb
from client import MIB, Client, creation, file_system, pairs

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"
STORAGE = "/apis/storage.k8s.io/v1/"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/xbd-csi/leases"
LEASE_S, RENEW_S = 15, 10
NODE_ID = "csi.alpha.kubernetes.io/node-id"

role = sys.argv[1]
options = dict(word.partition("=")[::2] for word in sys.argv[2:])
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
driver = Client(options["--csi-address"])
name = driver.call("GetPluginInfo").name
connected = os.stat(options["--csi-address"]).st_ctime_ns


def call(method, **fields):
    if not os.path.exists(options["--csi-address"]) or os.stat(options["--csi-address"]).st_ctime_ns != connected:
        sys.exit("lost the connection to the driver")
    return driver.call(method, **fields)


def api(path, method="GET", body=None):
    with open(ACCOUNT + "token", encoding="ascii") as token:
        headers = {"Authorization": "Bearer " + token.read(),
                   "Content-Type": "application/" + ("merge-patch+json" if method == "PATCH" else "json")}
    request = urllib.request.Request("https://" + os.environ["KUBERNETES_SERVICE_HOST"] + path,
                                     body and json.dumps(body).encode(), headers, method=method)
    with urllib.request.urlopen(request, timeout=10, context=ssl.create_default_context(cafile=ACCOUNT + "ca.crt")) as reply:
        return json.load(reply)


def register():
    def notify(request, _):
        if not pb.RegistrationStatus.FromString(request).plugin_registered:
            os._exit(1)
        return b""

    info = pb.Registration(type="CSIPlugin", name=name, endpoint=options["--kubelet-registration-path"],
                           supported_versions=["1.0.0"])
    methods = {"GetInfo": grpc.unary_unary_rpc_method_handler(lambda *_: info.SerializeToString()),
               "NotifyRegistrationStatus": grpc.unary_unary_rpc_method_handler(notify)}
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(1),
                         [grpc.method_handlers_generic_handler("pluginregistration.Registration", methods)])
    server.add_insecure_port(f"unix:/registration/{name}-reg.sock")
    server.start()
    server.wait_for_termination()


def create(claim):
    spec, volume_name = claim["spec"], "pvc-" + claim["metadata"]["uid"]
    size = spec["resources"]["requests"]["storage"]
    parameters = pairs(**api(STORAGE + "storageclasses/" + spec["storageClassName"])["parameters"])
    volume = call("CreateVolume", **creation(volume_name, int(size.removesuffix("Mi")) * MIB, file_system(),
                                             parameters=parameters)).volume
    pv = {"accessModes": spec["accessModes"], "storageClassName": spec["storageClassName"], "capacity": {"storage": size},
          "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
          "csi": {"driver": name, "volumeHandle": volume.volume_id, "fsType": options["--default-fstype"]}}
    if volume.HasField("topology"):
        term = {"key": volume.topology.segment.key, "operator": "In", "values": [volume.topology.segment.value]}
        pv["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [term]}]}}
    api("/api/v1/persistentvolumes", "POST", {"metadata": {"name": volume_name}, "spec": pv})


def provision():
    for claim in api("/api/v1/persistentvolumeclaims")["items"]:
        if "volumeName" not in claim["spec"]:
            create(claim)
    for pv in api("/api/v1/persistentvolumes")["items"]:
        if pv["status"]["phase"] == "Released":
            call("DeleteVolume", id=pv["spec"]["csi"]["volumeHandle"])
            api("/api/v1/persistentvolumes/" + pv["metadata"]["name"], "DELETE")


def attach():
    for attachment in api(STORAGE + "volumeattachments")["items"]:
        metadata, spec = attachment["metadata"], attachment["spec"]
        path, volume = STORAGE + "volumeattachments/" + metadata["name"], spec["source"]["persistentVolumeName"]
        if "deletionTimestamp" in metadata:
            call("ControllerUnpublishVolume", volume_id=volume, node_id=metadata["annotations"][NODE_ID])
            api(path, "PATCH", {"metadata": {"finalizers": None}})
        elif not attachment["status"]["attached"]:
            for node in api(STORAGE + "csinodes/" + spec["nodeName"])["spec"]["drivers"] or []:
                api(path, "PATCH", {"metadata": {"finalizers": ["test/attacher"], "annotations": {NODE_ID: node["nodeID"]}}})
                call("ControllerPublishVolume", volume_id=volume, node_id=node["nodeID"],
                     volume_capability=file_system())
                api(path + "/status", "PATCH", {"status": {"attached": True}})


def is_leader(first_seen):
    leases = api(f"{LEASES}?fieldSelector=metadata.name={role}")["items"]
    lease = leases[0] if leases else api(LEASES, "POST", {"metadata": {"name": role}})
    age = time.monotonic() - first_seen.setdefault(lease["metadata"]["resourceVersion"], time.monotonic())
    if age < LEASE_S and lease["spec"].get("holderIdentity") not in (None, socket.gethostname()):
        return False
    lease["spec"] = {"holderIdentity": socket.gethostname(), "renewTime": time.strftime("%FT%T.000000Z")}
    return api(f"{LEASES}/{role}", "PUT", lease)


def keep_lease(leads):
    first_seen, renewed = {}, None
    while not renewed or time.monotonic() - renewed < RENEW_S:
        try:
            if is_leader(first_seen):
                renewed = time.monotonic()
                leads.set()
        except OSError as error:
            print(error, flush=True)
        time.sleep(2)
    os._exit(1)


def serve(work):
    leads = threading.Event()
    while not call("Probe").ready.value:
        time.sleep(1)
    threading.Thread(target=keep_lease, args=[leads], daemon=True).start()
    while leads.wait():
        try:
            work()
        except (OSError, grpc.RpcError) as error:
            print(error, flush=True)
        time.sleep(2)


if role == "csi-node-driver-registrar":
    register()
else:
    serve({"csi-provisioner": provision, "csi-attacher": attach}[role])
