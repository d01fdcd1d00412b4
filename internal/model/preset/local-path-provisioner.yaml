summary: volumes in folders of the node that runs the pod, without replicas
clouds: [machines]
addon:
  namespace: local-path-storage
  # Its helper pods create the folders on the host.
  namespaceLabels: {pod-security.kubernetes.io/enforce: privileged}
  chart: {repository: "oci://ghcr.io/rancher/local-path-provisioner/charts", name: local-path-provisioner, version: 0.0.39}
  values:
    # The kubelet sees only user volumes of the host, and gives a pod's fsGroup only volumes of the type local.
    - inline: |
        storageClass: {defaultClass: {{eq .DefaultClass "local-path-provisioner"}}, defaultVolumeType: local}
        nodePathMap: [{node: DEFAULT_PATH_FOR_NON_LISTED_NODES, paths: [/var/mnt/local-path]}]
        configmap: {helperPod: {tolerations: [{operator: Exists}]}}
storageClass: own
volume: local-path
