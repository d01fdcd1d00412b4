# The cluster of `make demo-upgrade CLOUD=aws`, on old versions; the demo upgrades it.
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
    flavor: m6i.large
    diskGiB: 20
    zones: [eu-central-1a, eu-central-1b, eu-central-1c]
  nodeGroups:
    - name: worker
      flavor: m6i.xlarge
      alternatives: [{zone: eu-central-1b}] # while the cluster's zone has no capacity
      min: 3
      max: 5 # room for what the autoscaler adds while the upgrade goes on
      count: 3
      labels:
        example.com/workload: pause
