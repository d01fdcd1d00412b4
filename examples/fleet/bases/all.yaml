# What every cluster of the fleet has. A change here reaches all of them. docs/guides/bases.md explains the folder.
# yaml-language-server: $schema=../../../docs/reference/base.schema.json
apiVersion: ichor.dev/v1alpha1
kind: ClusterBase
metadata:
  labels: {team: shop}
spec:
  talos:
    version: v1.13.5
    patches:
      - file: patches/sysctls.yaml # relative to this file
  kubernetes:
    version: v1.36.3
  network:
    adminCIDRs:
      - 203.0.113.7/32 # the worker's public address, and yours; replace it
  controlPlane:
    replicas: 3
  nodeGroups:
    - {name: worker, min: 1, max: 3}
    - name: batch
      min: 0
      max: 5
      taints: ["example.com/batch=true:NoSchedule"]
