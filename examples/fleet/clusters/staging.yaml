# yaml-language-server: $schema=../../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: staging
  labels: {env: staging}
bases: [../bases/all.yaml, ../bases/aws.yaml]
