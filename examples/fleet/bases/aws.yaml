# What the clusters on AWS have in common.
# yaml-language-server: $schema=../../../docs/reference/base.schema.json
apiVersion: ichor.dev/v1alpha1
kind: ClusterBase
metadata:
  labels: {cloud: aws}
spec:
  cloud: {provider: aws, zone: eu-central-1a}
  talos:
    extensions: [siderolabs/ecr-credential-provider]
  controlPlane: {flavor: t3.medium}
  nodeGroups:
    - {name: worker, flavor: t3.medium}
    - {name: batch, flavor: m6i.xlarge, spot: true}
