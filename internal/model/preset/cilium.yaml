summary: the Cilium CNI, replacing flannel and kube-proxy
addon:
  namespace: kube-system
  permanent: true
  chart:
    repository: https://helm.cilium.io
    name: cilium
    version: 1.19.6
    sha256: 21c43cf53841f9ab0375047d95aa4c64051ea52bbd2c679416e6408f5f1c9179
  values:
    # Talos mounts the cgroup file system itself, lets no pod load kernel modules, and serves the
    # Kubernetes API on each node at localhost:7445.
    - inline: |
        ipam: {mode: kubernetes}
        kubeProxyReplacement: true
        k8sServiceHost: localhost
        k8sServicePort: 7445
        cgroup:
          autoMount: {enabled: false}
          hostRoot: /sys/fs/cgroup
        securityContext:
          capabilities:
            ciliumAgent: [CHOWN, KILL, NET_ADMIN, NET_RAW, IPC_LOCK, SYS_ADMIN, SYS_RESOURCE, DAC_OVERRIDE, FOWNER, SETGID, SETUID]
            cleanCiliumState: [NET_ADMIN, SYS_ADMIN, SYS_RESOURCE]
    # Cilium answers at node ports and host ports before the firewall of Talos sees a packet, by default at an address
    # of each device, also the public one. Its pods read their settings only when they start.
    - inline: |
        nodePort: {addresses: [{{.NodeNetwork}}]}
        rollOutCiliumPods: true
        operator: {rollOutPods: true, replicas: {{min 2 .Nodes}}}
    # Hubble's certificates last a year, and the chart never replaces those that it has issued itself.
    - inline: |
        hubble: {tls: {auto: {method: cronJob}}}
patches:
  - contract: v1.13
    inline: |
      cluster:
        network: {cni: {name: none}}
        proxy: {disabled: true}
  - contract: v1.14
    inline: |
      apiVersion: v1alpha1
      kind: KubeFlannelCNIConfig
      $patch: delete
  - contract: v1.14
    controlPlane: true
    inline: |
      apiVersion: v1alpha1
      kind: KubeProxyConfig
      enabled: false
ports:
  - {name: cilium-health, protocol: tcp, ports: [4240]}
  - {name: cilium-hubble, protocol: tcp, ports: [4244]}
  - {name: cilium-metrics, protocol: tcp, ports: [9962-9965]}
  - {name: cilium-wireguard, protocol: udp, ports: [51871]}
needs: a new cluster
tried: {version: 1.19.6, objects: 28, clouds: [aws, cloudscale]}
