# The second disk is the config drive. It has FAT, and Talos formats no disk that has another file system.
apiVersion: v1alpha1
kind: UserVolumeConfig
name: data
volumeType: disk
provisioning:
  diskSelector: {match: 'disk.dev_path == "/dev/vdb"'}
