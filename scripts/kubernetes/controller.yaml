# SPDX-License-Identifier: BSD-2-Clause
apiVersion: apps/v1
kind: Deployment
metadata: {name: xbd-csi-controller, namespace: xbd-csi}
spec:
  # Each sidecar elects a leader, and the other pod takes over when that lease expires.
  replicas: 2
  # An update must not wait for a pod that has no node, or whose node is dead.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 100%}}
  selector:
    matchLabels: {app: xbd-csi-controller}
  template:
    metadata:
      labels: {app: xbd-csi-controller}
    spec:
      priorityClassName: system-cluster-critical
      serviceAccountName: xbd-csi-controller
      hostNetwork: true
      hostPID: true
      nodeSelector: {kubernetes.io/os: linux}
      affinity:
        podAntiAffinity: # two pods on one node would also share the socket
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: xbd-csi-controller}}}
      tolerations: # replace a lost pod sooner than after the default of 300 s
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      volumes:
        - name: socket
          hostPath: {path: /run/xbd-csi/controller, type: DirectoryOrCreate}
      containers:
        - name: driver
          image: xbd-csi
          args: [--enter-host, --endpoint=/run/xbd-csi/controller/csi.sock]
          securityContext: {privileged: true}
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v5.2.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s, --default-fstype=ext4]
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: attacher
          image: registry.k8s.io/sig-storage/csi-attacher:v4.8.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s]
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v1.13.1
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s]
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.2.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s]
          volumeMounts: [{name: socket, mountPath: /csi}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: xbd-csi-controller, namespace: xbd-csi}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: xbd-csi-controller}
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [""], resources: [nodes, pods], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get, list, watch, patch]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments/status], verbs: [patch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots, volumesnapshotclasses], verbs: [get, list, watch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents], verbs: [get, list, watch, update, patch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents/status], verbs: [update, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: xbd-csi-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: xbd-csi-controller}
subjects: [{kind: ServiceAccount, name: xbd-csi-controller, namespace: xbd-csi}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: xbd-csi-controller, namespace: xbd-csi}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete]}
  - {apiGroups: [""], resources: [secrets], verbs: [get]} # the keys of encrypted volumes
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: xbd-csi-controller, namespace: xbd-csi}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: xbd-csi-controller}
subjects: [{kind: ServiceAccount, name: xbd-csi-controller, namespace: xbd-csi}]
