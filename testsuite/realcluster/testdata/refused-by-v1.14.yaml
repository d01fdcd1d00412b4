# Talos 1.13 takes these flags. 1.14 starts no API server with the first, and with the second the controller manager ends when it leads.
cluster:
  apiServer: {extraArgs: {tls-min-version: VersionTLS13}}
  controllerManager: {extraArgs: {node-cidr-mask-size: "24"}}
