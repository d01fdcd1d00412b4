summary: cloudscale.ch volumes
clouds: [cloudscale]
addon:
  namespace: kube-system
  chart:
    repository: https://cloudscale-ch.github.io/csi-cloudscale
    name: csi-cloudscale
    version: 1.5.2
    sha256: c43e009f155d653a07ad6fe46adf0a13d7f9758db0207d7876cc5e362715c481
  values:
    - inline: |
        node: {tolerations: [{operator: Exists}]}
# Only the controller calls the API, so the token stays on control planes. Both parts read the metadata service from the host's network.
objectPatches: |
  apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: controller}
  spec:
    template:
      spec:
        nodeSelector: {node-role.kubernetes.io/control-plane: ""}
        tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
  ---
  apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: node}
  spec:
    template:
      spec:
        containers: [{name: csi-cloudscale-plugin, env: [{name: CLOUDSCALE_ACCESS_TOKEN, $patch: delete}]}]
storageClass: cloud
with: [snapshot-controller]
needs: the Secret cloudscale in kube-system with the key access-token, from spec.secrets
tried: {version: 1.5.2, objects: 20, clouds: [cloudscale]}
