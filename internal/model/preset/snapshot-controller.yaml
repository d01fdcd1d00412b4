summary: volume snapshots, if the CSI driver supports them
addon:
  namespace: kube-system
  chart:
    repository: https://piraeus.io/helm-charts
    name: snapshot-controller
    version: 5.2.0
    sha256: fca7813bc103b7b341f0724a2e154c0b421f603f5698ef1b29a868ef43e0cd4e
tried: {version: 5.2.0, objects: 12, clouds: [aws, cloudscale]}
