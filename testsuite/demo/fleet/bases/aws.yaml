apiVersion: ichor.dev/v1alpha1
kind: ClusterBase
spec:
  cloud: {provider: aws, zone: eu-central-1a, credentials: "chain:"}
  network: {cidr: 10.200.0.0/16}
  controlPlane: {flavor: m6i.large}
  nodeGroups:
    - {name: worker, flavor: m6i.large}
  manifests:
    - {name: aws-ccm, file: aws-ccm.yaml}
