summary: MetalLB, which gives Services of type LoadBalancer addresses of the machines' network
clouds: [machines]
addon:
  namespace: metallb-system
  # Its speakers answer ARP in the host's network.
  namespaceLabels: {pod-security.kubernetes.io/enforce: privileged}
  chart: {repository: "https://metallb.github.io/metallb", name: metallb, version: 0.16.2}
  values:
    # ARP needs no routing daemon. The addresses are applied before the webhook runs.
    - inline: |
        frrk8s: {enabled: false}
        crds: {validationFailurePolicy: Ignore}
        speaker: {tolerations: [{operator: Exists}]}
objects: |
  - apiVersion: metallb.io/v1beta1
    kind: IPAddressPool
    metadata: {name: default}
    spec: {addresses: {{json .Addresses}}}
  - apiVersion: metallb.io/v1beta1
    kind: L2Advertisement
    metadata: {name: default}
    spec: {ipAddressPools: [default]}
ports:
  - {name: metallb-tcp, protocol: tcp, ports: [7946, 9120]}
  - {name: metallb-udp, protocol: udp, ports: [7946]}
needs: "addresses: unused ones of spec.network.cidr, outside the range of DHCP"
