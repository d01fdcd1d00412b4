summary: AWS Application Load Balancers for Ingresses
clouds: [aws]
addon:
  namespace: kube-system
  chart:
    repository: https://aws.github.io/eks-charts
    name: aws-load-balancer-controller
    version: 3.5.0
    sha256: 45051f634b33e10baccb3354d0681b7de787c60445e599fa276e0c9aedd4ccd5
  values:
    # Services of type LoadBalancer stay with the cloud controller manager.
    - inline: |
        clusterName: "{{.Name}}"
        enableServiceMutatorWebhook: false
    # It finds its VPC, and without an OIDC issuer its role, in the metadata service, which only the host's network reaches. A host has room
    # for one of its pods.
    - inline: |
        hostNetwork: true
        replicaCount: {{min 2 .ControlPlanes}}
        updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
objectPatches: |
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: controller}
  spec:
    template:
      spec:
        nodeSelector: {$patch: replace, node-role.kubernetes.io/control-plane: ""}
        affinity: {nodeAffinity: null}
        tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
ports:
  - {name: aws-load-balancer-webhook, protocol: tcp, ports: [9443]}
  - {name: aws-load-balancer-metrics, protocol: tcp, ports: [8080], controlPlane: true}
controller: aws-load-balancer-controller
policies: [ichor-load-balancer-controller]
needs: subnets in two zones; for public subnets, Ingresses with the scheme internet-facing
tried: {version: 3.5.0, objects: 19, clouds: [aws]}
