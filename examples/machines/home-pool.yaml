# The machines of home.yaml. Each answers at its address from DHCP in maintenance mode,
# and at its staticAddress as a node.
# yaml-language-server: $schema=../../docs/reference/pool.schema.json
apiVersion: ichor.dev/v1alpha1
kind: MachinePool
spec:
  network:
    gateway: 192.168.1.1
    nameservers:
      - 192.168.1.1
  machines:
    - name: intel1
      address: 192.168.1.101
      staticAddress: 192.168.1.11
      mac: "52:54:00:00:01:01"
      flavor: mini
      disk: "serial:S4EWNX0R000001"
      schematic: 2d61dd07b20062062ea671b4d01873506103b67c0f7a4c3fb6cf4ee85585dcb8 # siderolabs/intel-ucode
    - name: intel2
      address: 192.168.1.102
      staticAddress: 192.168.1.12
      mac: "52:54:00:00:01:02"
      flavor: mini
      disk: "serial:S4EWNX0R000002"
      schematic: 2d61dd07b20062062ea671b4d01873506103b67c0f7a4c3fb6cf4ee85585dcb8 # siderolabs/intel-ucode
    - name: amd1
      address: 192.168.1.103
      staticAddress: 192.168.1.13
      mac: "52:54:00:00:01:03"
      flavor: mini
      disk: "serial:S4EWNX0R000003"
      schematic: 96f8c146a67c80daad900d3fc1a6976fe11062321eee9ab6ae2a6aea88b2d26e # siderolabs/amd-ucode
    - name: board1
      address: 192.168.1.104
      staticAddress: 192.168.1.14
      mac: "52:54:00:00:01:04"
      flavor: board
      arch: arm64
      installer: registry.example.com/boards/installer # gets the version of Talos as its tag
