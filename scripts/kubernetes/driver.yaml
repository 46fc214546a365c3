# SPDX-License-Identifier: BSD-2-Clause
apiVersion: v1
kind: Namespace
metadata:
  name: xbd-csi
  labels: {pod-security.kubernetes.io/enforce: privileged}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: csi.xbd}
spec:
  attachRequired: true # a node opens only the volumes that are attached to it
  fsGroupPolicy: File
  volumeLifecycleModes: [Persistent]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: xbd}
provisioner: csi.xbd
allowVolumeExpansion: true
parameters:
  replicas: "3"
  csi.storage.k8s.io/fstype: ext4
