# Machines that wait in Talos' maintenance mode. Several clusters may name this file.
# yaml-language-server: $schema=../../docs/reference/pool.schema.json
apiVersion: ichor.dev/v1alpha1
kind: MachinePool
spec:
  machines:
    - name: node1
      address: 192.168.1.11
      mac: "52:54:00:00:00:01"
      flavor: small
      cpus: 2
      memoryMiB: 4096
    - name: node2
      address: 192.168.1.12
      mac: "52:54:00:00:00:02"
      flavor: small
      cpus: 2
      memoryMiB: 4096
    - name: node3
      address: 192.168.1.13
      mac: "52:54:00:00:00:03"
      flavor: small
      cpus: 2
      memoryMiB: 4096
    - name: node4
      address: 192.168.1.14
      mac: "52:54:00:00:00:04"
      flavor: large
      cpus: 4
      memoryMiB: 8192
    - name: node5
      address: 192.168.1.15
      mac: "52:54:00:00:00:05"
      flavor: large
      cpus: 4
      memoryMiB: 8192
    - name: node6
      address: 192.168.1.16
      mac: "52:54:00:00:00:06"
      flavor: large
      cpus: 4
      memoryMiB: 8192
      # Only for this machine, after the patches of its group.
      patches:
        - inline: |
            machine:
              sysctls:
                vm.swappiness: "10"
