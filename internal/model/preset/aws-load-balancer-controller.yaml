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
        clusterName: "CLUSTER_NAME"
        enableServiceMutatorWebhook: false
policies: [ichor-load-balancer-controller]
needs: >-
  that policy in the account, created once as the guide for AWS says; subnets in two zones; for public subnets, Ingresses with the scheme
  internet-facing
tried: {version: 3.5.0, objects: 19, clouds: [aws]}
