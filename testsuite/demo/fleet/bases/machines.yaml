apiVersion: ichor.dev/v1alpha1
kind: ClusterBase
spec:
  cloud:
    provider: machines
    pool: {file: pool.yaml}
  network: {cidr: $NETWORK}
  endpoint: {vip: $VIP}
  controlPlane: {flavor: small}
  nodeGroups:
    - {name: worker, flavor: small}
