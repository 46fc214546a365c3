# SPDX-License-Identifier: BSD-2-Clause
# The namespace holds the keys of encrypted volumes. It is no part of xbd.yaml, so that removing the driver keeps them.
apiVersion: v1
kind: Namespace
metadata:
  name: xbd-csi
  labels: {pod-security.kubernetes.io/enforce: privileged} # for hostPath and hostNetwork
