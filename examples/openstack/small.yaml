# The smallest cluster on OpenStack that is of use: one control plane and one worker.
# docs/guides/openstack.md goes through all steps.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: small
spec:
  cloud:
    provider: openstack # the worker reads ~/.config/openstack/clouds.yaml, or its OS_ variables
    zone: nova # see: openstack availability zone list --compute
  talos:
    version: v1.14.1
  kubernetes:
    version: v1.36.3
  network:
    nameServers: [1.1.1.1, 8.8.8.8] # a new subnet may resolve nothing without them
    adminCIDRs:
      - 203.0.113.7/32 # the worker's public address, and yours; replace it
  controlPlane:
    replicas: 1 # highly available are three
    flavor: SCS-2V-4 # see: openstack flavor list
  nodeGroups:
    - name: worker
      flavor: SCS-2V-4
      min: 1
      max: 1
  # Leaves what there is when something goes wrong, so that you can look at it.
  onFailure: keep
