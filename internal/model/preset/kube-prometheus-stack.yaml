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
    # Talos runs etcd outside Kubernetes, on the nodes of the API servers. kube-proxy serves its metrics to its own node only.
    - inline: |
        kubeEtcd:
          enabled: {{.HasEtcd}}
          service: {selector: {component: kube-apiserver}}
          serviceMonitor: {bearerTokenFile: ""}
        kubeProxy: {enabled: false}
    # The chart tolerates only taints with the effect NoSchedule.
    - inline: |
        prometheus-node-exporter: {tolerations: [{operator: Exists}]}
    # Without these, Prometheus ignores the monitors and rules of other charts.
    - inline: |
        prometheus:
          prometheusSpec:
            serviceMonitorSelectorNilUsesHelmValues: false
            podMonitorSelectorNilUsesHelmValues: false
            probeSelectorNilUsesHelmValues: false
            scrapeConfigSelectorNilUsesHelmValues: false
            ruleSelectorNilUsesHelmValues: false
    # Without volumes, each drain erases the metrics and the silences.
    - inline: |
        {{- if .DefaultClass -}}
        prometheus:
          prometheusSpec:
            storageSpec: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 50Gi}}}}}
        alertmanager:
          alertmanagerSpec:
            storage: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
        {{- end}}
patches:
  - contract: v1.13
    controlPlane: true
    inline: |
      cluster:
        controllerManager: {extraArgs: {bind-address: 0.0.0.0}}
        scheduler: {extraArgs: {bind-address: 0.0.0.0}}
  - contract: v1.14
    controlPlane: true
    inline: |
      apiVersion: v1alpha1
      kind: KubeControllerManagerConfig
      extraArgs: {bind-address: 0.0.0.0}
      ---
      apiVersion: v1alpha1
      kind: KubeSchedulerConfig
      extraArgs: {bind-address: 0.0.0.0}
  - controlPlane: true
    inline: |
      {{- if .HasEtcd}}cluster: {etcd: {extraArgs: {listen-metrics-urls: "http://0.0.0.0:2381"}}}{{end}}
ports:
  - {name: node-exporter, protocol: tcp, ports: [9100]}
  - {name: control-plane-metrics, protocol: tcp, ports: [2381, 10257, 10259], controlPlane: true}
needs: a preset with a storage class, or values for storageSpec, to keep its data
tried: {version: 88.5.3, objects: 129, clouds: [aws]}
