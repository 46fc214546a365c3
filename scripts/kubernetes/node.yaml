# SPDX-License-Identifier: BSD-2-Clause
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: xbd-csi-node, namespace: xbd-csi}
spec:
  selector:
    matchLabels: {app: xbd-csi-node}
  template:
    metadata:
      labels: {app: xbd-csi-node}
    spec:
      priorityClassName: system-node-critical
      automountServiceAccountToken: false
      hostNetwork: true
      hostPID: true
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      containers:
        - name: driver
          image: xbd-csi
          args: # paths of the host
            - --enter-host
            - --endpoint=/var/lib/kubelet/plugins/csi.xbd/csi.sock
            - --registration=/var/lib/kubelet/plugins_registry/csi.xbd-reg.sock
          securityContext: {privileged: true}
