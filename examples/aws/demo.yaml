# The cluster of `make demo CLOUD=aws`: three control planes over three zones, workers
# of two architectures, and one with a GPU. examples/same has two files that ask two
# clouds for the same.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: demo
spec:
  cloud:
    provider: aws
    zone: eu-central-1a
  talos:
    version: v1.14.1
    # What the image has that Talos publishes on AWS; any other set is imported first.
    extensions:
      - siderolabs/ecr-credential-provider
  kubernetes:
    version: v1.36.3
  network:
    # Who may reach the machine API and the Kubernetes API. The demo's machines
    # live on loopback; a real cluster names the operators' and workers' networks.
    adminCIDRs:
      - 127.0.0.0/8
  controlPlane:
    replicas: 3
    flavor: m6i.large
    diskGiB: 20
    zones: [eu-central-1a, eu-central-1b, eu-central-1c]
  nodeGroups:
    - name: general
      flavor: m6i.xlarge
      min: 1
      max: 6
      count: 2
    - name: arm
      flavor: m7g.large
      # A machine that its zone has no capacity for is made in the next one.
      alternatives: [{zone: eu-central-1b}, {zone: eu-central-1c}]
      min: 1
      max: 6
      count: 2
    - name: gpu
      flavor: g4dn.xlarge
      min: 0
      max: 2
      count: 1
      # An image of its own, made by the Image Factory and imported once.
      extensions:
        - siderolabs/nvidia-container-toolkit-production
        - siderolabs/nvidia-open-gpu-kernel-modules-production
      labels:
        example.com/accelerator: nvidia-t4
      taints:
        - key: nvidia.com/gpu
          effect: NoSchedule
