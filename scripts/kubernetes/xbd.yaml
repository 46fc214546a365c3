# SPDX-License-Identifier: BSD-2-Clause
# Connects Kubernetes to xbd-csi.service, which runs on the nodes. See xbd-csi(8).
# The pods open no ports. They use the host's network so that they do not depend on the pod network.
# Apply namespace.yaml first.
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
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: xbd-csi-node, namespace: xbd-csi}
spec:
  # An update must not wait for a node that is dead, or outside the xbd cluster.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 100%}}
  selector:
    matchLabels: {app: xbd-csi-node}
  template:
    metadata:
      labels: {app: xbd-csi-node}
    spec:
      priorityClassName: system-node-critical
      automountServiceAccountToken: false
      hostNetwork: true
      nodeSelector: {kubernetes.io/os: linux}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: csi.xbd/member, operator: NotIn, values: ["false"]}]}]
      tolerations: [{operator: Exists}]
      volumes:
        - name: socket # appears when the host has joined the xbd cluster
          hostPath: {path: /run/xbd-csi/service, type: Directory}
        - name: registration
          hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}
      containers:
        - name: registrar
          image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.13.0
          args: [--csi-address=/csi/csi.sock, --kubelet-registration-path=/run/xbd-csi/service/csi.sock, --timeout=30s]
          volumeMounts: [{name: socket, mountPath: /csi}, {name: registration, mountPath: /registration}]
          securityContext:
            runAsUser: 0 # owns the sockets
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
---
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
      nodeSelector: {csi.xbd/member: "true"} # the driver's topology
      affinity:
        podAntiAffinity: # two pods on one node would also share the socket
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: xbd-csi-controller}}}
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
        # Replace a lost pod sooner than after the default of 300 s.
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      volumes:
        - name: socket
          hostPath: {path: /run/xbd-csi/service, type: Directory}
        - name: api
          hostPath: {path: /run/xbd-csi/api, type: DirectoryOrCreate}
      containers:
        - name: api # lends this pod's account to the host's driver, through a socket that only root can use
          image: registry.k8s.io/kubectl:v1.34.3
          args: [proxy, --unix-socket=/api/api.sock]
          volumeMounts: [{name: api, mountPath: /api}]
          securityContext: &restricted
            runAsUser: 0 # owns the sockets
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          resources: &small {requests: {cpu: 10m, memory: 32Mi}}
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v6.0.2
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s, --default-fstype=ext4]
          volumeMounts: [{name: socket, mountPath: /csi}]
          securityContext: *restricted
          resources: *small
        - name: attacher
          image: registry.k8s.io/sig-storage/csi-attacher:v4.8.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s]
          volumeMounts: [{name: socket, mountPath: /csi}]
          securityContext: *restricted
          resources: *small
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v2.1.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s]
          volumeMounts: [{name: socket, mountPath: /csi}]
          securityContext: *restricted
          resources: *small
        - name: snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.2.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=150s]
          volumeMounts: [{name: socket, mountPath: /csi}]
          securityContext: *restricted
          resources: *small
---
# One idle pod per xbd server, whose eviction waits for redundancy. It is no DaemonSet, because a drain ignores those.
# The driver sets the number of replicas, the nodes' label and the readiness gate.
apiVersion: apps/v1
kind: Deployment
metadata: {name: xbd-csi-guard, namespace: xbd-csi}
spec:
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  selector:
    matchLabels: {app: xbd-csi-guard}
  template:
    metadata:
      labels: {app: xbd-csi-guard}
    spec:
      priorityClassName: system-node-critical
      automountServiceAccountToken: false
      hostNetwork: true
      nodeSelector: {csi.xbd/guard: "true"}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: xbd-csi-guard}}}
      tolerations: [{operator: Exists}]
      readinessGates: [{conditionType: csi.xbd/in-sync}]
      containers:
        - name: pause
          image: registry.k8s.io/pause:3.10
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          resources: {requests: {cpu: 1m, memory: 8Mi}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: xbd-csi-guard, namespace: xbd-csi}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: xbd-csi-guard}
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
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotclasses], verbs: [get, list, watch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots], verbs: [get, list, watch, update]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents], verbs: [get, list, watch, update, patch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents/status], verbs: [update, patch]}
  # The driver: failover, and the guards' label and gate.
  - {apiGroups: [""], resources: [pods], verbs: [delete]}
  - {apiGroups: [""], resources: [nodes/status, pods/status], verbs: [patch]}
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
  # The driver: guards.
  - {apiGroups: [apps], resources: [deployments/scale], resourceNames: [xbd-csi-guard], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: xbd-csi-controller, namespace: xbd-csi}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: xbd-csi-controller}
subjects: [{kind: ServiceAccount, name: xbd-csi-controller, namespace: xbd-csi}]
