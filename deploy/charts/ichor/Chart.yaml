apiVersion: v2
name: ichor
description: Durable lifecycle of Talos clusters on Temporal, the worker and the Cluster Autoscaler's providers
type: application
# Both are Source of internal/base/build/releases.go. appVersion is the default tag of the images.
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.28.0-0"
home: https://github.com/ichor-project/ichor
sources:
  - https://github.com/ichor-project/ichor
keywords:
  - talos
  - temporal
  - cluster-autoscaler
annotations:
  artifacthub.io/license: Apache-2.0
