{{- $worker := dict "root" $ "component" "worker" "instance" "" }}
{{- $w := .Values.worker }}
{{- if $w.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ichor.workerAccount" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ichor.labels" $worker | nindent 4 }}
  {{- with $w.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- include "ichor.secretAccess" (dict "root" $ "component" "worker" "access" $w.secretAccess "account" (include "ichor.workerAccount" .)) }}
{{- if $w.inClusterNodes }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ printf "%s-%s-nodes" .Release.Namespace (include "ichor.fullname" .) }}
  labels:
    {{- include "ichor.labels" $worker | nindent 4 }}
rules:
  # Readiness, cordon, and the Node object of a machine that is gone.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, patch, delete]
  # Drains.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # The load balancers that a node leaves before its drain.
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list]
  # The volumes that a drain waits for, and those that stay.
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [list]
  - apiGroups: [""]
    resources: [persistentvolumeclaims, persistentvolumes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ printf "%s-%s-nodes" .Release.Namespace (include "ichor.fullname" .) }}
  labels:
    {{- include "ichor.labels" $worker | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ printf "%s-%s-nodes" .Release.Namespace (include "ichor.fullname" .) }}
subjects:
  - kind: ServiceAccount
    name: {{ include "ichor.workerAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
{{- if and .Values.providers .Values.provider.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ichor.providerAccount" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ichor.labels" (dict "root" $ "component" "provider" "instance" "") | nindent 4 }}
  {{- with .Values.provider.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- if .Values.providers }}
{{- include "ichor.secretAccess" (dict "root" $ "component" "provider" "access" .Values.provider.secretAccess "account" (include "ichor.providerAccount" .)) }}
{{- end }}
