apiVersion: v1
kind: ConfigMap
metadata: {name: ichor-autoscaler}
data:
  cloud-config.yaml: |
    address: 127.0.0.1:8086
    cacert: /etc/ichor/ca.crt
    cert: /etc/ichor/tls.crt
    key: /etc/ichor/tls.key
    grpc_timeout: 10s
---
# A worker fills in these two.
apiVersion: v1
kind: Secret
metadata: {name: ichor-autoscaler}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: ichor-autoscaler}
