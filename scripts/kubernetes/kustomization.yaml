# SPDX-License-Identifier: BSD-2-Clause
# A base for overlays, such as one with another registry or kubelet directory.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [xbd.yaml]
