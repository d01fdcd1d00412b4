apiVersion: v2
name: ichor-autoscaler
description: The Cluster Autoscaler, which a worker of Ichor serves through the Kubernetes API
version: 1.0.0
kubeVersion: ">=1.30.0-0"
