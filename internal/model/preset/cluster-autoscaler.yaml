summary: the Cluster Autoscaler, in the release for the cluster's Kubernetes
addon:
  namespace: kube-system
  chart: {file: "ichor:cluster-autoscaler", version: 1.0.0}
  values:
    # Longer than Ichor waits for a machine, so that the autoscaler learns why one has failed.
    - inline: |
        extraArgs: {max-node-provision-time: {{if eq .Provider "machines"}}45m{{else}}15m{{end}}}
# Elsewhere only a privileged namespace may use control planes.
privileged: '{{not (eq .Namespace "" "kube-system")}}'
