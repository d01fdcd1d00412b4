# The cluster of `make demo-upgrade`: three control planes and a group of workers on
# versions that have successors, on a cloud that runs on this machine.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: demo
spec:
  cloud:
    provider: cloudscale
    zone: lpg1
  talos:
    version: v1.13.9
    extensions:
      - siderolabs/intel-ucode
  kubernetes:
    version: v1.35.2
  network:
    # The demo's machines live on loopback; a real cluster names the networks of
    # its operators and workers.
    adminCIDRs:
      - 127.0.0.0/8
  controlPlane:
    replicas: 3
    flavor: flex-4-2
    diskGiB: 20
  nodeGroups:
    - name: worker
      flavor: flex-8-4
      min: 3
      max: 5 # room for what the autoscaler adds while the upgrade goes on
      count: 3
      labels:
        example.com/workload: pause
