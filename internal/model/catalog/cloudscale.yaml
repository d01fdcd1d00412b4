# The cloud controller manager of cloudscale.ch, one pod per control plane node.
# It gives nodes their provider ID, addresses and zone, takes the taint
# "uninitialized" off, and serves Services of type LoadBalancer. The API token
# comes from the Secret kube-system/cloudscale, which Ichor fills.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cloudscale-cloud-controller-manager
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: system:cloudscale-cloud-controller-manager
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch, update, patch, delete]
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch, update]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch, update]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch, update]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch, update]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, get, list, watch, update]
  # The framework starts each of its controllers under a service account.
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [create, get, list, watch]
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: system:cloudscale-cloud-controller-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:cloudscale-cloud-controller-manager
subjects:
  - kind: ServiceAccount
    name: cloudscale-cloud-controller-manager
    namespace: kube-system
---
# Client certificates and flow settings of the API server, which every component
# that serves requests reads.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cloudscale-cloud-controller-manager-authentication-reader
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
  - kind: ServiceAccount
    name: cloudscale-cloud-controller-manager
    namespace: kube-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: cloudscale-cloud-controller-manager
  namespace: kube-system
  labels:
    app.kubernetes.io/name: cloudscale-cloud-controller-manager
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: cloudscale-cloud-controller-manager
  updateStrategy:
    type: RollingUpdate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cloudscale-cloud-controller-manager
    spec:
      serviceAccountName: cloudscale-cloud-controller-manager
      priorityClassName: system-cluster-critical
      # It runs before there is a pod network and before nodes are initialised:
      # both depend on it.
      hostNetwork: true
      dnsPolicy: Default
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      tolerations:
        - key: node.cloudprovider.kubernetes.io/uninitialized
          value: "true"
          effect: NoSchedule
        - key: node-role.kubernetes.io/control-plane
          effect: NoSchedule
        - key: node.kubernetes.io/not-ready
          operator: Exists
      containers:
        - name: cloudscale-cloud-controller-manager
          image: quay.io/cloudscalech/cloudscale-cloud-controller-manager:CONTROLLER_VERSION
          args:
            - --cloud-provider=cloudscale
            - --allow-untagged-cloud
            - --leader-elect=true
            - --concurrent-service-syncs=2
            # Nodes that join at the same time do not wait for each other.
            - --concurrent-node-syncs=10
          env:
            - name: CLOUDSCALE_ACCESS_TOKEN
              valueFrom:
                secretKeyRef:
                  name: cloudscale
                  key: access-token
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
