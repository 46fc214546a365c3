# SPDX-License-Identifier: BSD-2-Clause
# Apply this if the cluster has the snapshot controller and its custom resource definitions.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: xbd}
driver: csi.xbd
deletionPolicy: Delete
