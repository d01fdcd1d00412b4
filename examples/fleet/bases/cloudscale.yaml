# What the clusters on cloudscale.ch have in common.
# yaml-language-server: $schema=../../../docs/reference/base.schema.json
apiVersion: ichor.dev/v1alpha1
kind: ClusterBase
metadata:
  labels: {cloud: cloudscale}
spec:
  cloud: {provider: cloudscale, zone: rma1, shareCredentials: true} # their controllers hold the same token
  controlPlane: {flavor: flex-4-2}
  nodeGroups:
    - {name: worker, flavor: flex-4-2}
    - {name: batch, flavor: flex-8-4}
