summary: Traefik behind a cloud load balancer, for Gateways and Ingresses
addon:
  namespace: traefik
  chart: {repository: "https://traefik.github.io/charts", name: traefik, version: 41.3.0}
  values:
    # The chart's own Gateway takes the routes of all namespaces, as Traefik does with Ingresses.
    - inline: |
        providers: {kubernetesGateway: {enabled: true}}
        gateway:
          listeners: {web: {namespacePolicy: {from: All}}}
with: [gateway-api]
needs: the cloud controller manager, which creates the load balancer, on AWS with the policy for Services from the guide
tried: {version: 41.3.0, objects: 34, clouds: [aws, cloudscale], lacks: "yes, except the load balancer, which needs running containers"}
