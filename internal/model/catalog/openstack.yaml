# The cloud controller manager of OpenStack, one pod per control plane node.
# It gives nodes their provider ID, addresses and zone, takes the taint
# "uninitialized" off, and serves Services of type LoadBalancer. Its settings
# come from the Secret kube-system/cloud-config, which Ichor fills.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: openstack-cloud-controller-manager
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: system:openstack-cloud-controller-manager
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
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: system:openstack-cloud-controller-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:openstack-cloud-controller-manager
subjects:
  - kind: ServiceAccount
    name: openstack-cloud-controller-manager
    namespace: kube-system
---
# Client certificates and flow settings of the API server, which every component
# that serves requests reads.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: openstack-cloud-controller-manager-authentication-reader
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
  - kind: ServiceAccount
    name: openstack-cloud-controller-manager
    namespace: kube-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: openstack-cloud-controller-manager
  namespace: kube-system
  labels:
    app.kubernetes.io/name: openstack-cloud-controller-manager
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: openstack-cloud-controller-manager
  updateStrategy:
    type: RollingUpdate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: openstack-cloud-controller-manager
    spec:
      serviceAccountName: openstack-cloud-controller-manager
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
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:CONTROLLER_VERSION
          command: [/bin/openstack-cloud-controller-manager]
          args:
            - --cloud-provider=openstack
            - --cloud-config=/etc/config/cloud.conf
            # The uid of the cluster. Load balancers are found by this name, so
            # the default would mix those of two clusters in one project.
            - --cluster-name=$(CLUSTER_NAME)
            - --leader-elect=true
            - --configure-cloud-routes=false
            - --bind-address=127.0.0.1
            - --concurrent-service-syncs=2
            # Nodes that join at the same time do not wait for each other.
            - --concurrent-node-syncs=10
          env:
            - name: CLUSTER_NAME
              valueFrom:
                secretKeyRef:
                  name: cloud-config
                  key: cluster-name
          volumeMounts:
            - name: cloud-config
              mountPath: /etc/config
              readOnly: true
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
      volumes:
        - name: cloud-config
          secret:
            secretName: cloud-config
