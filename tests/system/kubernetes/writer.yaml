# SPDX-License-Identifier: BSD-2-Clause
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: writer}
spec:
  selector:
    matchLabels: {app: writer}
  template:
    metadata:
      labels: {app: writer}
    spec:
      hostNetwork: true
      containers: [{name: writer, image: "test.invalid/writer:1", volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: xbd, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
