# The order in which a commit reaches the clusters. docs/guides/waves.md explains it.
# yaml-language-server: $schema=../../docs/reference/waves.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Waves
waves:
  - {name: test, labels: {env: test}, soak: 2h}
  - {name: staging, labels: {env: staging}, soak: 24h}
  - {name: prod, approve: true, maxParallel: 10%, failureBudget: 1} # all other clusters
gates:
  - name: errors
    prometheus:
      service: monitoring/prometheus-operated:9090 # in each cluster
      query: shop:errors:ratio5m # replace it with a metric of yours
      max: 0.01
