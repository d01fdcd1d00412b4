summary: AWS EBS volumes, with a default storage class
clouds: [aws]
addon:
  namespace: kube-system
  chart:
    repository: https://kubernetes-sigs.github.io/aws-ebs-csi-driver
    name: aws-ebs-csi-driver
    version: 2.64.0
    sha256: af082a48b9117b948777cb585b753b58b397a4b1c929f809e14661b84bb911bb
  values:
    - inline: |
        storageClasses:
          - name: ebs
            annotations: {storageclass.kubernetes.io/is-default-class: "true"}
            allowVolumeExpansion: true
            parameters: {type: gp3, encrypted: "true"}
    # Without an OIDC issuer the controller has the role of a control plane, from the metadata service, which only the host's network reaches.
    # A host has room for one of its pods. Its role reaches only volumes and snapshots with this tag. The node service needs no role.
    - inline: |
        controller: {replicaCount: {{min 2 .ControlPlanes}}, extraVolumeTags: {ichor/volumes-of: "{{.Name}}"}}
        node: {metadataSources: kubernetes}
objectPatches: |
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: controller}
  spec:
    template:
      spec:
        hostNetwork: true
        nodeSelector: {$patch: replace, node-role.kubernetes.io/control-plane: ""}
        affinity: {nodeAffinity: null}
        tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
storageClass: cloud
controller: ebs-plugin
policies: [service-role/AmazonEBSCSIDriverPolicy]
tried: {version: 2.64.0, objects: 20, clouds: [aws]}
