# One of four files that ask for the same cluster; cloudscale.yaml says more. The
# machines are in pool.yaml.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: same-machines
spec:
  cloud:
    provider: machines
    pool: {file: pool.yaml}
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
  endpoint:
    vip: 10.200.0.10
  controlPlane:
    replicas: 3
    flavor: small
    labels:
      example.com/tier: control
  nodeGroups:
    - name: general
      flavor: large
      min: 3
      max: 20
      labels:
        example.com/tier: general
    - name: batch
      flavor: small
      min: 0
      max: 10
      labels:
        example.com/workload: batch
      taints:
        - key: example.com/batch
          effect: NoSchedule
    - name: gpu
      flavor: gpu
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
