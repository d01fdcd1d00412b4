apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: demo
spec:
  cloud:
    provider: cloudscale
    zone: lpg1
    credentials: env:CLOUDSCALE_API_TOKEN
  talos:
    version: v1.13.5
  kubernetes:
    version: v1.36.3
  network:
    cidr: 10.200.0.0/24
    adminCIDRs: [192.0.2.0/24]
  controlPlane:
    replicas: 3
    flavor: flex-4-2
