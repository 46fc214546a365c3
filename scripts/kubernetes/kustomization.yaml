# SPDX-License-Identifier: BSD-2-Clause
# kubectl apply -k scripts/kubernetes. Every node needs the package xbd-csi: see xbd-csi(8).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [driver.yaml, controller.yaml, node.yaml]
images:
  - name: xbd-csi
    newName: registry.example.org/xbd-csi # the image that you built from Containerfile
    newTag: latest
