# The smallest cluster on cloudscale.ch that is of use: one control plane and one worker.
# docs/guides/cloudscale.md goes through all steps.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: small
spec:
  cloud:
    provider: cloudscale # the worker reads the API token from CLOUDSCALE_API_TOKEN
    zone: rma1
  talos:
    version: v1.14.1
  kubernetes:
    version: v1.36.3
  network:
    adminCIDRs:
      - 203.0.113.7/32 # the worker's public address, and yours; replace it
  controlPlane:
    replicas: 1 # highly available are three
    flavor: flex-4-2
  nodeGroups:
    - name: worker
      flavor: flex-4-2
      min: 1
      max: 1
  # Leaves what there is when something goes wrong, so that you can look at it.
  onFailure: keep
