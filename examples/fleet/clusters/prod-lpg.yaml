# yaml-language-server: $schema=../../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: prod-lpg
  labels: {env: prod}
bases: [../bases/all.yaml, ../bases/cloudscale.yaml]
spec:
  cloud: {zone: lpg1}
  nodeGroups:
    - {name: worker, min: 3, max: 30}
