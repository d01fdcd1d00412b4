# yaml-language-server: $schema=../../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: test
  labels: {env: test}
bases: [../bases/all.yaml, ../bases/cloudscale.yaml]
without: ["spec.nodeGroups[batch]"]
