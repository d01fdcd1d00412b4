apiVersion: ichor.dev/v1alpha1
kind: Waves
waves:
  - {name: test, labels: {env: test}, soak: 10s}
  - {name: staging, labels: {env: staging}, soak: 10s}
  - {name: prod, soak: 10s, approve: true, maxParallel: 2}
gates:
  - name: shop
    resource: apps/v1/deployments
    namespace: default
    objectName: shop
    expression: >-
      object.status.observedGeneration == object.metadata.generation &&
      object.status.updatedReplicas == object.spec.replicas && object.status.availableReplicas == object.spec.replicas
