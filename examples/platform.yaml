# A cluster on cloudscale.ch with what most workloads expect: a CNI with network policies, volumes, metrics, Gateways
# and certificates. Change the name, the ranges that may administer it, and the sizes; then:
#
#   ichor addons render -f examples/platform.yaml   # the objects of the charts
#   ichor plan -f examples/platform.yaml
#   ichor apply -f examples/platform.yaml
# yaml-language-server: $schema=../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: platform
spec:
  cloud:
    provider: cloudscale
    zone: rma1
  talos:
    version: v1.14.1
  kubernetes:
    version: v1.36.3
  network:
    adminCIDRs:
      - 192.0.2.0/24 # the office and the worker; replace it
  controlPlane:
    replicas: 3
    flavor: plus-8-2
    diskGiB: 50
  nodeGroups:
    - name: general
      flavor: plus-16-4
      min: 2
      max: 10
      diskGiB: 100
  # `ichor addons list` shows all presets. docs/guides/addons.md adds charts of your own.
  addons:
    - preset: cilium
      # The values here win over those of the preset.
      values:
        - inline: |
            hubble: {relay: {enabled: true}}
    - preset: kubelet-csr-approver
    - preset: metrics-server
    - preset: snapshot-controller
    - preset: csi-cloudscale
    # Kinds of the Gateway API, and the controller that serves them.
    - preset: gateway-api
    - preset: traefik
    - preset: cert-manager
      values:
        - inline: |
            config: {enableGatewayAPI: true}
