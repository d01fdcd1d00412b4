# A home lab: three machines that are control planes and run the workloads, each with a second disk for replicated volumes.
# docs/guides/own-machines.md says how to boot them, and how `ichor init` finds their addresses and disks.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: lab
spec:
  cloud:
    provider: machines
    pool:
      inline: |
        apiVersion: ichor.dev/v1alpha1
        kind: MachinePool
        spec:
          machines:
            - {name: lab1, address: 192.168.1.11, mac: "52:54:00:00:02:01", flavor: mini, disk: "serial:S4EWNX0R000011"}
            - {name: lab2, address: 192.168.1.12, mac: "52:54:00:00:02:02", flavor: mini, disk: "serial:S4EWNX0R000012"}
            - {name: lab3, address: 192.168.1.13, mac: "52:54:00:00:02:03", flavor: mini, disk: "serial:S4EWNX0R000013"}
  talos:
    version: v1.14.1
    extensions: [siderolabs/intel-ucode, siderolabs/tailscale]
    kernelArgs: [intel_iommu=on]
    patches:
      - inline: |
          apiVersion: v1alpha1
          kind: ExtensionServiceConfig
          name: tailscale
          environment: ["TS_AUTHKEY=env:TS_AUTHKEY"] # in the worker's environment
  kubernetes:
    version: v1.36.3
  network:
    cidr: 192.168.1.0/24
    adminCIDRs: [192.168.1.0/24]
    ports: [{port: 41641, protocol: udp, from: [0.0.0.0/0]}] # direct connections of Tailscale
  endpoint:
    vip: 192.168.1.10 # unused, and outside the range of DHCP
  controlPlane:
    replicas: 3
    flavor: mini
    patches:
      - inline: |
          apiVersion: v1alpha1
          kind: UserVolumeConfig
          name: longhorn
          provisioning: {diskSelector: {match: "!system_disk"}, minSize: 100GB}
  addons:
    - {preset: metallb, addresses: [192.168.1.240-192.168.1.250]}
    - preset: gateway-api
    - preset: traefik
    - preset: longhorn
    - preset: kubelet-csr-approver
    - preset: metrics-server
    - preset: kube-prometheus-stack
