# A cluster on your own machines, which pool.yaml lists: three control planes behind
# a virtual IP address, two workers, and a spare machine.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: demo
spec:
  cloud:
    provider: machines
    pool:
      file: pool.yaml
  talos:
    version: v1.14.1
  kubernetes:
    version: v1.36.3
  network:
    cidr: 192.168.1.0/24 # the network of the machines
    # Who may reach the machine API and the Kubernetes API, the worker among them.
    adminCIDRs:
      - 192.168.1.0/24
  endpoint:
    vip: 192.168.1.10 # unused, and outside the range of DHCP
  controlPlane:
    replicas: 3
    flavor: small
  nodeGroups:
    - name: general
      flavor: large
      min: 1
      max: 3
      count: 2
