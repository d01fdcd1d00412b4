# One of four files that ask for the same cluster; cloudscale.yaml says more.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: same-openstack
spec:
  cloud:
    provider: openstack
    region: RegionOne
    zone: nova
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
    publicNetwork: public
    nameServers: [1.1.1.1, 8.8.8.8]
    adminCIDRs:
      - 192.0.2.0/24 # the office and the worker; replace it
  controlPlane:
    replicas: 3
    flavor: SCS-2V-8
    labels:
      example.com/tier: control
  nodeGroups:
    - name: general
      flavor: SCS-4V-16
      min: 3
      max: 20
      labels:
        example.com/tier: general
    - name: batch
      flavor: SCS-2V-4
      min: 0
      max: 10
      labels:
        example.com/workload: batch
      taints:
        - key: example.com/batch
          effect: NoSchedule
    - name: gpu
      flavor: gpu-16-128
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
