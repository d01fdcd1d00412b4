summary: the Gateway API CRDs, without a controller
addon:
  namespace: kube-system
  chart:
    # The makers of Envoy Gateway publish the kinds as a chart, with or without those of their own controller.
    repository: oci://docker.io/envoyproxy
    name: gateway-crds-helm
    version: v1.8.3
  values:
    - inline: |
        crds:
          gatewayAPI: {enabled: true, channel: standard}
tried: {version: v1.8.3, objects: 10, clouds: [aws, cloudscale]}
