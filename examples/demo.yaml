# The cluster of `make demo`: three control planes and two groups of workers, on
# a cloud that runs on this machine. examples/ha.yaml is the one to copy for real
# use.
# yaml-language-server: $schema=../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: demo
spec:
  cloud:
    provider: cloudscale
    zone: lpg1
  talos:
    version: v1.14.0
    extensions:
      - siderolabs/intel-ucode
  kubernetes:
    version: v1.36.3
  network:
    # Who may reach the machine API and the Kubernetes API. The demo's machines
    # live on loopback; a real cluster names the operators' and workers' networks.
    adminCIDRs:
      - 127.0.0.0/8
  controlPlane:
    replicas: 3
    flavor: flex-4-2
    diskGiB: 20
  nodeGroups:
    - name: general
      flavor: flex-8-4
      min: 1
      max: 6
      count: 3
    - name: batch
      flavor: flex-16-4
      min: 0
      max: 4
      count: 2
      labels:
        example.com/workload: batch
      taints:
        - key: example.com/batch
          effect: NoSchedule
