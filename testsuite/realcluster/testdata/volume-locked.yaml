apiVersion: v1alpha1
kind: UserVolumeConfig
name: locked
provisioning:
  diskSelector: {match: 'disk.serial == "data-12"'}
  minSize: 120MiB
  maxSize: 120MiB
encryption:
  provider: luks2
  keys: [{slot: 0, nodeID: {}, lockToState: true}]
