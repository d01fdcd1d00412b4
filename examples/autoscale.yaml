# The cluster of `make demo-autoscale`: one control plane and a group that the
# Cluster Autoscaler grows from nothing and shrinks to nothing.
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
    version: v1.14.1
  kubernetes:
    version: v1.36.3
  network:
    # The demo's machines live on loopback; a real cluster names the networks of
    # its operators and workers.
    adminCIDRs:
      - 127.0.0.0/8
  controlPlane:
    replicas: 1
    flavor: flex-4-2
    diskGiB: 20
  nodeGroups:
    - name: worker
      flavor: flex-8-4
      min: 0
      max: 6
      labels:
        example.com/workload: pause
