# A strategy for ichor upgrade --strategy: a canary, nights of weekends only, and the
# cluster's own health checks. Every field is explained in
# docs/reference/spec.md, section spec.updates.

# At most a tenth of each node group is at work at once, at least one node.
maxUnavailable: 10%

# One worker goes first, and must do well for half an hour.
canary: true
soak: 30m

# Nodes are begun in these hours only (UTC, unless timeZone names another). One that was begun is finished.
windows:
  - days: [sat, sun]
    start: "22:00"
    length: 6h

# With a drain that takes longer the upgrade waits for you; nothing is forced.
drainTimeout: 20m

# After each node, all of this must hold for a minute.
stable: 1m
gates:
  - name: deployments of kube-system
    resource: apps/v1/deployments
    namespace: kube-system
    expression: object.status.?availableReplicas.orValue(0) == object.spec.replicas
