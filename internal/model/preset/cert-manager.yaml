summary: certificates from Let's Encrypt and other CAs
addon:
  namespace: cert-manager
  chart:
    repository: https://charts.jetstack.io
    name: cert-manager
    version: v1.20.3
    sha256: ef5d707f5afbb2c3ce9892f5ff3fca0dec6864db8830a1c454b3d4822c485843
  values:
    # Ichor itself waits until the addon is healthy.
    - inline: |
        crds: {enabled: true}
        startupapicheck: {enabled: false}
tried: {version: v1.20.3, objects: 49, clouds: [aws, cloudscale]}
