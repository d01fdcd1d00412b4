summary: Traefik, for Gateways and Ingresses
addon:
  namespace: traefik
  chart: {repository: "https://traefik.github.io/charts", name: traefik, version: 41.3.0}
  values:
    # The chart's own Gateway takes the routes of all namespaces, as Traefik does with Ingresses.
    - inline: |
        providers: {kubernetesGateway: {enabled: true}}
        gateway:
          listeners: {web: {namespacePolicy: {from: All}}}
    # Without a load balancer, each node serves the ports 80 and 443.
    - inline: |
        {{- if not .HasBalancer -}}
        deployment: {kind: DaemonSet}
        updateStrategy: {rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}
        ports: {web: {hostPort: 80}, websecure: {hostPort: 443}}
        service: {spec: {type: ClusterIP}}
        {{- end}}
privileged: "{{not .HasBalancer}}"
patches:
  - inline: |
      {{- if not .HasBalancer -}}
      apiVersion: v1alpha1
      kind: NetworkRuleConfig
      name: traefik
      portSelector: {ports: [80, 443], protocol: tcp}
      ingress: [{subnet: 0.0.0.0/0}]
      {{- end}}
with: [gateway-api]
needs: on a cloud, its controller manager, which creates the load balancer, on AWS with the policy for Services from the guide
tried: {version: 41.3.0, objects: 34, clouds: [aws, cloudscale], lacks: "yes, except the load balancer, which needs running containers"}
