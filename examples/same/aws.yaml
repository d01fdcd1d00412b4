# One of four files that ask for the same cluster; cloudscale.yaml, beside
# machines.yaml, says more.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: same-aws
spec:
  cloud:
    provider: aws
    zone: eu-central-1a
  talos:
    version: v1.13.5
    extensions:
      - siderolabs/intel-ucode
    patches:
      - inline: |
          machine:
            sysctls:
              net.core.somaxconn: "4096"
  kubernetes:
    version: v1.36.3
  network:
    cidr: 10.200.0.0/16
    adminCIDRs:
      - 192.0.2.0/24 # the office and the worker; replace it
  controlPlane:
    replicas: 3
    flavor: m6i.large
    zones: [eu-central-1a, eu-central-1b, eu-central-1c]
    labels:
      example.com/tier: control
  nodeGroups:
    - name: general
      flavor: m6i.xlarge
      zone: eu-central-1b
      min: 3
      max: 20
      labels:
        example.com/tier: general
    - name: batch
      flavor: m6i.large
      zone: eu-central-1c
      min: 0
      max: 10
      labels:
        example.com/workload: batch
      taints:
        - key: example.com/batch
          effect: NoSchedule
    - name: gpu
      flavor: g4dn.xlarge
      zone: eu-central-1b
      min: 0
      max: 2
      extensions:
        - siderolabs/nvidia-container-toolkit-production
        - siderolabs/nvidia-open-gpu-kernel-modules-production
      labels:
        example.com/accelerator: nvidia
      taints:
        - key: nvidia.com/gpu
          effect: NoSchedule
  onFailure: keep
