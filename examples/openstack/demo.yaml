# The cluster of `make demo CLOUD=openstack`: three control planes and two groups
# of workers, on an OpenStack that runs on this machine. The flavors are those of
# that OpenStack. The credentials come from clouds.yaml, as for the openstack client.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: demo
spec:
  cloud:
    provider: openstack
    zone: nova
  talos:
    version: v1.14.1
  kubernetes:
    version: v1.36.3
  network:
    # Who may reach the machine API and the Kubernetes API. The demo's floating IPs
    # are on loopback; a real cluster names the operators' and workers' networks.
    adminCIDRs:
      - 127.0.0.1/32
  controlPlane:
    replicas: 3
    flavor: small
    diskGiB: 20
  nodeGroups:
    - name: general
      flavor: medium
      min: 1
      max: 6
      count: 2
    - name: batch
      flavor: diskless-large # boots from a volume
      diskGiB: 50
      min: 0
      max: 4
      count: 1
      labels:
        example.com/workload: batch
      taints:
        - key: example.com/batch
          effect: NoSchedule
