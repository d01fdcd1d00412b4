image:
  repository: registry.k8s.io/autoscaling/cluster-autoscaler
  # Default: the release for the cluster's Kubernetes.
  tag: ""
# Any image with socat. It carries encrypted bytes, and gets no credentials.
relayImage: docker.io/alpine/socat:1.8.0.3
resources:
  requests: {cpu: 100m, memory: 300Mi}

# Flags. A list repeats its flag, and null removes it. Startup taints and ignored labels add to those of the template.
extraArgs:
  expander: least-waste
  # Groups that differ only by zone share the load.
  balance-similar-node-groups: true
  # An empty group would keep its deleted node as the template.
  node-info-cache-expire-time: 10m
  # Each loop fails while Ichor is away, and a restart forgets how long nodes were idle.
  max-failing-time: 1h
  # CoreDNS would prevent scale-downs. Budgets still hold.
  skip-nodes-with-system-pods: false
  cordon-node-before-terminating: true
  v: 2
