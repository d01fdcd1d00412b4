summary: OpenStack volumes, with a default storage class
clouds: [openstack]
addon:
  namespace: kube-system
  chart:
    repository: https://kubernetes.github.io/cloud-provider-openstack
    name: openstack-cinder-csi
    version: 2.36.0
    sha256: be7006784e647493fb91c722926e2c61b5b29741ec26b58540def409e77bc11f
  values:
    # The driver shares the Secret of the cloud controller manager. The chart's other folder, /etc/cacert, is not on Talos.
    - inline: |
        secret: {enabled: true, hostMount: false, create: false, name: cloud-config}
        csi:
          plugin:
            volumes: []
            volumeMounts: [{name: cloud-config, mountPath: /etc/config, readOnly: true}]
    # The chart's classes create a volume in any zone, before its pod has a node. That cannot be changed in a class that exists.
    - inline: |
        storageClass:
          custom: |
            apiVersion: storage.k8s.io/v1
            kind: StorageClass
            metadata:
              name: cinder
              annotations: {storageclass.kubernetes.io/is-default-class: "true"}
            provisioner: cinder.csi.openstack.org
            allowVolumeExpansion: true
            volumeBindingMode: WaitForFirstConsumer
    # Volumes are marked with the cluster's uid. It is not known when the chart is rendered, so a second flag overrides clusterID.
    - inline: |
        csi:
          plugin:
            extraEnv: [{name: ICHOR_UID, valueFrom: {secretKeyRef: {name: cloud-config, key: cluster-name}}}]
            controllerPlugin: {extraArgs: '- "--cluster=$(ICHOR_UID)"'}
# The node service calls no API, and starts without cloud.conf. A node may read each Secret that one of its pods names.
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
  ---
  apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: node}
  spec:
    template:
      spec:
        containers: [{name: cinder-csi-plugin, env: [{name: ICHOR_UID, $patch: delete}]}]
        volumes: [{name: cloud-config, secret: null, configMap: {name: cinder-csi-node, optional: true}}]
storageClass: cloud
with: [snapshot-controller]
needs: the Secret cloud-config in kube-system, which Ichor fills for its built-in cloud controller manager
