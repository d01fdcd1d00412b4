summary: cloudscale.ch volumes
clouds: [cloudscale]
addon:
  namespace: kube-system
  chart:
    repository: https://cloudscale-ch.github.io/csi-cloudscale
    name: csi-cloudscale
    version: 1.5.2
    sha256: c43e009f155d653a07ad6fe46adf0a13d7f9758db0207d7876cc5e362715c481
with: [snapshot-controller]
needs: the Secret cloudscale in kube-system with the key access-token, from spec.secrets
tried: {version: 1.5.2, objects: 20, clouds: [cloudscale]}
