summary: CA-signed kubelet serving certificates, which metrics-server and the API server can verify
addon:
  namespace: kube-system
  chart:
    repository: https://postfinance.github.io/kubelet-csr-approver
    name: kubelet-csr-approver
    version: 1.2.13
    sha256: 82115aa27850d7206d7d5bf951e6cc5dc843452d9dac2c737aa8d9b32480ffd6
  values:
    # The names of nodes begin with that of the cluster, and are in no DNS.
    - inline: |
        providerRegex: ^CLUSTER_NAME-
        bypassDnsResolution: true
    # With a certificate for localhost or the address of a Service, a node could pose as the Kubernetes API.
    - inline: |
        providerIpPrefixes: [NODE_ADDRESSES]
cloudValues:
  # The cloud controller of AWS gives nodes the names of its DNS.
  - cloud: aws
    inline: |
      providerRegex: ^(CLUSTER_NAME|ip|i|ec2)-
      allowedDnsNames: 3
      bypassHostnameCheck: true
patches:
  - contract: v1.13
    inline: |
      machine: {kubelet: {extraArgs: {rotate-server-certificates: "true"}}}
  - contract: v1.14
    inline: |
      apiVersion: v1alpha1
      kind: KubeletConfig
      extraArgs: {rotate-server-certificates: "true"}
tried: {version: 1.2.13, objects: 5, clouds: [aws, cloudscale]}
