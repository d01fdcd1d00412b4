summary: CPU and memory metrics for kubectl top and the HorizontalPodAutoscaler
addon:
  namespace: kube-system
  chart:
    repository: https://kubernetes-sigs.github.io/metrics-server
    name: metrics-server
    version: 3.13.1
    sha256: 084e6edb680cf4e2acc30bd496568c53fdf663cbacf6e17876b25785c35b7a13
  values:
    # On AWS, a signed certificate lacks the node's name, by which Talos verifies its own kubelet. A VPC lets no machine take another's address.
    - inline: |
        {{- if not (.Has "kubelet-csr-approver")}}args: [--kubelet-insecure-tls]{{end}}
with: [kubelet-csr-approver]
withoutOn: [aws]
tried: {version: 3.13.1, objects: 9, clouds: [aws, cloudscale], lacks: "yes, except the metrics API, which needs running containers"}
