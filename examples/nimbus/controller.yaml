# The cloud controller manager of Nimbus. A real one also needs a service account and its roles.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: nimbus-cloud-controller-manager
  namespace: kube-system
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: nimbus-cloud-controller-manager}
  template:
    metadata:
      labels: {app.kubernetes.io/name: nimbus-cloud-controller-manager}
    spec:
      hostNetwork: true
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      tolerations: [{operator: Exists}]
      containers:
        - name: manager
          image: registry.nimbus.example/cloud-controller-manager:CONTROLLER_VERSION
          env:
            - name: NIMBUS_TOKEN
              valueFrom:
                secretKeyRef: {name: nimbus, key: token}
