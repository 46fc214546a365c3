# SPDX-License-Identifier: BSD-2-Clause
# With this policy, a pod keeps its finalizer until it has the phase Failed, and only a disruption is not counted.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: job}
spec: {storageClassName: xbd, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: job}
spec:
  backoffLimit: 0
  podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}
  template:
    spec:
      hostNetwork: true
      restartPolicy: Never
      volumes: [{name: data, persistentVolumeClaim: {claimName: job}}]
      containers: [{name: idle, image: "test.invalid/pause:1", volumeMounts: [{name: data, mountPath: /data}]}]
