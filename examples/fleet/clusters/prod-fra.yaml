# yaml-language-server: $schema=../../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: prod-fra
  labels: {env: prod}
bases: [../bases/all.yaml, ../bases/aws.yaml]
spec:
  controlPlane:
    zones: [eu-central-1a, eu-central-1b, eu-central-1c]
  nodeGroups:
    - {name: worker, flavor: m6i.xlarge, min: 3, max: 30}
