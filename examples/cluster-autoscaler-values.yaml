# Values of the upstream chart cluster-autoscaler for a cluster "demo" of Ichor.
# See docs/guides/autoscaler.md for how to install it.
fullnameOverride: cluster-autoscaler
cloudProvider: externalgrpc

# The chart makes a Deployment only with a name here. Node groups come from the
# provider, so no groups are listed.
autoDiscovery:
  clusterName: demo

image:
  # The minor version of the cluster's Kubernetes.
  tag: v1.36.1

# Two, of which one works: the other takes over when it stops.
replicaCount: 2

extraArgs:
  # The chart's cloudConfigPath is not used for this cloud.
  cloud-config: /etc/cloud-config/cloud-config.yaml

  # Taints that a new node loses by itself. A ready node that still has one would
  # count as one that cannot be used, and a second node would be made.
  startup-taint_1: node.cloudprovider.kubernetes.io/uninitialized
  startup-taint_2: node.cilium.io/agent-not-ready

  # More than the worker's --provision-deadline (14m): Ichor says what failed, and
  # the autoscaler backs off. The other way round it never learns the reason.
  max-node-provision-time: 15m

  # Of several groups that would do, the one that leaves the least unused.
  expander: least-waste
  # Groups that differ by zone only share the load. A label that tells such groups
  # apart has to be ignored.
  balance-similar-node-groups: true
  balancing-ignore-label_1: example.com/pool
  # The zone, as the drivers for volumes and the cloud controller of AWS write it.
  balancing-ignore-label_2: csi.cloudscale.ch/zone
  balancing-ignore-label_3: topology.ebs.csi.aws.com/zone
  balancing-ignore-label_4: topology.k8s.aws/zone-id
  # The place of a machine in the network of AWS, for instance types that tell it.
  balancing-ignore-label_5: topology.k8s.aws/network-node-layer-1
  balancing-ignore-label_6: topology.k8s.aws/network-node-layer-2
  balancing-ignore-label_7: topology.k8s.aws/network-node-layer-3
  balancing-ignore-label_8: topology.k8s.aws/network-node-layer-4
  # The kernel's release, on nodes with an extension that has kernel modules. An empty
  # group does not know it.
  balancing-ignore-label_9: extensions.talos.dev/modules.dep

  scale-down-delay-after-add: 10m
  scale-down-unneeded-time: 10m
  scale-down-unready-time: 20m
  # Until an empty group is no longer judged by the last node that it had.
  node-info-cache-expire-time: 10m
  # While Temporal cannot be read every loop fails; a restart would forget these times.
  max-failing-time: 1h
  # Nodes with CoreDNS are removed, too; budgets still hold.
  skip-nodes-with-system-pods: false
  cordon-node-before-terminating: true

  v: 2

extraVolumes:
  - name: cloud-config
    configMap:
      name: cluster-autoscaler-cloud-config
  - name: provider-tls
    secret:
      secretName: ichor-provider-demo-client
      defaultMode: 0440

extraVolumeMounts:
  - name: cloud-config
    mountPath: /etc/cloud-config
    readOnly: true
  - name: provider-tls
    mountPath: /etc/provider-tls
    readOnly: true

securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault

containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

resources:
  requests:
    cpu: 100m
    memory: 300Mi
  limits:
    memory: 1Gi
