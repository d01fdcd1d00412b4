# Node groups of a cluster that was built by other means, for
#   ichor-grpcprovider --config groups.yaml
# docs/reference/provider.md explains every field.

cluster: shop                       # part of node group ids: shop/worker
cloud: cloudscale
zone: rma1
credentials: env:CLOUDSCALE_API_TOKEN   # a reference that the worker resolves
# kubeconfig: file:/etc/ichor/shop.kubeconfig   # default: the cluster that the worker runs in

nodeGroups:
  - name: worker
    flavor: flex-8-2
    min: 3
    max: 10
    image: custom:talos-v1-13
    userData: "@talos"              # the file "talos" beside this one
    tag: k8s-autoscaler-group       # servers with k8s-autoscaler-group=worker are taken over
    diskGiB: 50
    labels: {pool: worker}

  - name: batch
    flavor: flex-16-4
    min: 0
    max: 20
    image: custom:talos-v1-13
    userData: "@talos"
    tag: k8s-autoscaler-group
    labels: {pool: batch}
    taints: [{key: example.com/batch, effect: NoSchedule}]
    alternatives: [{zone: lpg1}]    # if rma1 has none left

# Only for --expander=price; per hour, in any currency.
prices: {flex-8-2: 0.08, flex-16-4: 0.16}
