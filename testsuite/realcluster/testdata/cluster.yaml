apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: real}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:CLOUDSCALE_API_TOKEN"}
  talos:
    version: TALOS_VERSION
    contract: v1.13
    patches: [{file: offline.yaml}, {file: TIME_PATCH}]
  kubernetes: {version: v1.33.4}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [10.77.0.1/32]}
  endpoint: {loadBalancer: {}}
  controlPlane: {replicas: 1, flavor: flex-4-2, diskGiB: 20, patches: [{file: control-plane-v1.13.yaml}]}
  nodeGroups:
    - name: work
      flavor: flex-4-2
      diskGiB: 20
      min: 1
      max: 2
      repair: never
      labels: {example.com/workload: batch}
      taints: [{key: example.com/batch, effect: NoSchedule}]
  manifests: [{name: cloudscale-ccm, file: cloudscale-ccm.yaml}]
  secrets: [{namespace: kube-system, name: cloudscale, key: access-token, from: "env:CLOUDSCALE_API_TOKEN"}]
  updates: {singleControlPlane: true, drainTimeout: 1h}
  onFailure: keep
