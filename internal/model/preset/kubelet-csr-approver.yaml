summary: CA-signed kubelet serving certificates, which metrics-server and the API server can verify
addon:
  namespace: kube-system
  chart:
    repository: https://postfinance.github.io/kubelet-csr-approver
    name: kubelet-csr-approver
    version: 1.2.13
    sha256: 82115aa27850d7206d7d5bf951e6cc5dc843452d9dac2c737aa8d9b32480ffd6
  values:
    # The names of nodes are in no DNS. On a cloud they begin with that of the cluster, but the cloud controller of AWS gives nodes those of its DNS.
    - inline: |
        bypassDnsResolution: true
        {{- if eq .Provider "aws"}}
        providerRegex: ^({{.Name}}|ip|i|ec2)-
        allowedDnsNames: 3
        bypassHostnameCheck: true
        {{- else if .Machines}}
        providerRegex: '^{{.MachineNames}}(\.|$)'
        {{- else}}
        providerRegex: ^{{.Name}}-
        {{- end}}
    # With a certificate for localhost or the address of a Service, a node could pose as the Kubernetes API.
    - inline: |
        providerIpPrefixes: [{{.NodeAddresses}}]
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
