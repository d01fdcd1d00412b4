image:
  registry: registry.example.com/ichor
temporal:
  address: temporal-frontend.temporal.svc:7233
store:
  url: s3://example-clusters?region=eu-central-1
  key:
    secretName: ichor-store
server:
  enabled: true
  url: https://ichor.example.com
  oidc:
    issuer: https://dex.example.com
    clientID: ichor
    clientSecret:
      secretName: ichor-oidc
  grants:
    - {groups: [platform], role: admin}
    - {groups: [shop], role: operator, labels: {team: shop}, kubernetesGroups: [shop]}
    - {users: [eve@example.com], role: viewer, clusters: [demo]}
  ingress:
    enabled: true
    className: traefik
    tlsSecretName: ichor-console
