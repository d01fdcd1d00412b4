# One of four files that ask for the same cluster, with aws.yaml, openstack.yaml and machines.yaml.
# Copy and change two, and see that they still do:
#
#   ichor compare examples/same/cloudscale.yaml examples/same/aws.yaml
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: same-cloudscale
spec:
  cloud:
    provider: cloudscale
    zone: rma1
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
    flavor: plus-8-2
    labels:
      example.com/tier: control
  nodeGroups:
    - name: general
      flavor: plus-16-4
      min: 3
      max: 20
      labels:
        example.com/tier: general
    - name: batch
      flavor: flex-4-2
      min: 0
      max: 10
      labels:
        example.com/workload: batch
      taints:
        - key: example.com/batch
          effect: NoSchedule
    - name: gpu
      flavor: gpu2-128-16-1-200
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
