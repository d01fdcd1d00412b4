# The cluster of `make demo-autoscale CLOUD=aws`: one control plane and a group that
# has no machine until the Cluster Autoscaler asks for one.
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
  kubernetes:
    version: v1.36.3
  network:
    # Who may reach the machine API and the Kubernetes API. The demo's machines
    # live on loopback; a real cluster names the operators' and workers' networks.
    adminCIDRs:
      - 127.0.0.0/8
  controlPlane:
    replicas: 1
    flavor: m6i.large
    diskGiB: 20
  nodeGroups:
    - name: worker
      flavor: m7g.xlarge
      # The group is in the cluster's zone, and uses others only while that has no capacity.
      # Pods with volumes need a group for each zone instead: docs/guides/autoscaler.md.
      alternatives: [{zone: eu-central-1b}, {zone: eu-central-1c}]
      min: 0
      max: 6
      labels:
        example.com/workload: pause
