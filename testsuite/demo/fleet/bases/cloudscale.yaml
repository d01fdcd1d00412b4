apiVersion: ichor.dev/v1alpha1
kind: ClusterBase
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:CLOUDSCALE_API_TOKEN", shareCredentials: true}
  network: {cidr: 10.200.0.0/24}
  controlPlane: {flavor: flex-4-2}
  nodeGroups:
    - {name: worker, flavor: flex-4-2}
  manifests:
    - {name: cloudscale-ccm, file: cloudscale-ccm.yaml}
  secrets:
    - {namespace: kube-system, name: cloudscale, key: access-token, from: "env:CLOUDSCALE_API_TOKEN"}
