summary: Prometheus, Alertmanager and Grafana, with dashboards and alerts
addon:
  namespace: monitoring
  # The exporter of the nodes' metrics reads files of the host.
  namespaceLabels: {pod-security.kubernetes.io/enforce: privileged}
  chart:
    repository: https://prometheus-community.github.io/helm-charts
    name: kube-prometheus-stack
    version: 88.5.3
    sha256: 3bff576f57c88f9fcac3286cc6e0d22ddaf7d7e1829c14a09257359f02ca64c9
  values:
    # Talos serves the metrics of these to their own node only.
    - inline: |
        kubeControllerManager: {enabled: false}
        kubeScheduler: {enabled: false}
        kubeEtcd: {enabled: false}
        kubeProxy: {enabled: false}
ports:
  - {name: node-exporter, protocol: tcp, ports: [9100]}
tried: {version: 88.5.3, objects: 116, clouds: [aws, cloudscale]}
