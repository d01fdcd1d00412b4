# A company's cluster on AWS. Change the name, the addresses and the sign-in, and go through docs/guides/production.md.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: company
spec:
  cloud: {provider: aws, zone: eu-central-1a}
  talos:
    version: v1.14.1
    extensions: [siderolabs/ecr-credential-provider]
    patches:
      - inline: |
          apiVersion: v1alpha1
          kind: RegistryAuthConfig
          name: ghcr.io
          username: company
          password: env:GHCR_TOKEN # in the worker's environment
  kubernetes:
    version: v1.36.3
    oidc: {issuerURL: "https://id.example.com", clientID: kubernetes}
  network:
    adminCIDRs: [192.0.2.0/24] # the office and the worker
  endpoint:
    dnsName: api.company.example.com # a CNAME for the load balancer
  controlPlane:
    replicas: 3
    flavor: m6i.large
    zones: [eu-central-1a, eu-central-1b, eu-central-1c]
  # The autoscaler takes a group's nodes for equal, and a volume stays in its zone: so a group has one zone.
  nodeGroups:
    - {name: general-a, flavor: m6i.xlarge, zone: eu-central-1a, min: 1, max: 10}
    - {name: general-b, flavor: m6i.xlarge, zone: eu-central-1b, min: 1, max: 10}
    - name: arm
      flavor: m7g.xlarge
      min: 0
      max: 10
      taints: ["example.com/arm:NoSchedule"]
    - name: gpu
      flavor: g4dn.xlarge
      min: 0
      max: 4
      diskGiB: 100
      dataDisks: [{name: models, sizeGiB: 500}] # at /var/mnt/models
      taints: ["nvidia.com/gpu:NoSchedule"]
  addons:
    - preset: cluster-autoscaler
    - preset: metrics-server
    - preset: aws-ebs-csi-driver
    - preset: aws-load-balancer-controller
    - preset: kube-prometheus-stack
    - preset: gpu-operator
    - preset: argo-cd
  updates:
    groups: [{group: gpu, deleteLocalVolumes: true}] # the models are a cache
    canary: true
    soak: 15m
    windows: [{days: [sat, sun], start: "22:00", length: 6h, timeZone: Europe/Berlin}]
  notify: [{kind: slack, url: "env:SLACK_WEBHOOK"}]
