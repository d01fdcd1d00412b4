summary: Flux, for GitOps
addon:
  namespace: flux-system
  chart:
    repository: https://fluxcd-community.github.io/helm-charts
    name: flux2
    version: 2.18.3
    sha256: 3fb83376c55eb7df91062330efbe58238c1ed9702db298a4774f85ea0de2650d
needs: Kubernetes 1.33 or newer, which a hook checks at the installation
tried: {version: 2.18.3, objects: 40, clouds: [aws, cloudscale]}
