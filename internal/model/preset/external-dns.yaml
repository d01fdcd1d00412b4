summary: DNS records for Services and Ingresses
addon:
  namespace: external-dns
  chart:
    repository: https://kubernetes-sigs.github.io/external-dns
    name: external-dns
    version: 1.21.1
    sha256: 5dd033a4b872bf641860695705ee460031d0bc695f114bf8926fee6736814e19
  values:
    # The records of the cluster have its name, and stay when their Service goes.
    - inline: |
        txtOwnerId: "{{.Name}}"
        policy: upsert-only
needs: values with the provider of your DNS and its credentials
tried: {version: 1.21.1, objects: 7, clouds: [aws, cloudscale]}
