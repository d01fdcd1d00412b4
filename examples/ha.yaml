# A highly available cluster on cloudscale.ch. Change the name, the ranges that
# may administer it, and the sizes; then:
#
#   ichor validate -f examples/ha.yaml
#   ichor plan -f examples/ha.yaml
#   ichor apply -f examples/ha.yaml
# yaml-language-server: $schema=../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: production
spec:
  cloud:
    provider: cloudscale
    zone: rma1
  talos:
    version: v1.14.1
    extensions:
      - siderolabs/qemu-guest-agent
    patches:
      - inline: |
          machine:
            sysctls:
              net.core.somaxconn: "4096"
  kubernetes:
    version: v1.36.3
  network:
    cidr: 10.200.0.0/22
    adminCIDRs:
      - 192.0.2.0/24 # the office and the worker; replace it
  controlPlane:
    replicas: 3
    flavor: plus-8-2
    diskGiB: 50
  nodeGroups:
    - name: general
      flavor: plus-16-4
      min: 3
      max: 20
      diskGiB: 100
      labels:
        example.com/tier: general
    - name: spot-checks
      flavor: flex-4-2
      min: 0
      max: 5
      taints:
        - key: example.com/spot-checks
          effect: NoSchedule
  # Leave a failed attempt for inspection; `ichor delete production` removes it.
  onFailure: keep
