apiVersion: ichor.dev/v1alpha1
kind: MachinePool
spec:
  machines:
    - {name: node1, address: $ADDRESS, mac: "$MAC", disk: "serial:$SERIAL", flavor: small}
