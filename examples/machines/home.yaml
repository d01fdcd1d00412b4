# Three mini PCs and a single-board computer, which home-pool.yaml lists. There is no spare
# machine, so a node that has to be replaced is reinstalled in place.
# yaml-language-server: $schema=../../docs/reference/cluster.schema.json
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: home
spec:
  cloud:
    provider: machines
    pool:
      file: home-pool.yaml
  talos:
    version: v1.13.5
  kubernetes:
    version: v1.36.3
  network:
    cidr: 192.168.1.0/24
    adminCIDRs:
      - 192.168.1.0/24
  endpoint:
    vip: 192.168.1.10
  controlPlane:
    replicas: 3
    flavor: mini
    patches:
      - inline: |
          cluster:
            allowSchedulingOnControlPlanes: true
      # The second disk, at /var/mnt/data. Without lockToState its data outlasts a reset.
      # A nodeID key does not open it on another mainboard.
      - inline: |
          apiVersion: v1alpha1
          kind: UserVolumeConfig
          name: data
          provisioning:
            diskSelector:
              match: "!system_disk"
            minSize: 100GB
          encryption:
            provider: luks2
            keys:
              - slot: 0
                nodeID: {}
  nodeGroups:
    - name: boards
      flavor: board
      min: 1
      max: 1
