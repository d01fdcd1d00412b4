{{- $ctx := dict "root" $ "component" "worker" "instance" "" }}
{{- $name := printf "%s-worker" (include "ichor.fullname" .) }}
{{- $w := .Values.worker }}
{{- $persistent := .Values.store.persistence.enabled }}
{{- if and (hasPrefix "file:" .Values.store.url) (not $persistent) }}
{{- fail "store.url: a file store needs store.persistence.enabled, or it is lost with its pod" }}
{{- end }}
{{- if and $persistent (ne (int $w.replicas) 1) }}
{{- fail "worker.replicas: a store on a volume has one worker; use an object store for more" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ichor.labels" $ctx | nindent 4 }}
spec:
  replicas: {{ $w.replicas }}
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "ichor.selector" $ctx | nindent 6 }}
  # Workers of two releases must not run at once: an older one refuses the records that a newer one has written.
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        {{- include "ichor.labels" $ctx | nindent 8 }}
        {{- with $w.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        kubectl.kubernetes.io/default-container: worker
        {{- with $w.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "ichor.workerAccount" . }}
      automountServiceAccountToken: {{ or (not (empty $w.secretAccess)) $w.inClusterNodes .Values.customResources.enabled }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ $w.terminationGracePeriodSeconds }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "ichor.podSecurity" . | nindent 8 }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "ichor.selector" $ctx | nindent 14 }}
      {{- include "ichor.placement" $w | trim | nindent 6 }}
      containers:
        - name: worker
          image: {{ include "ichor.image" (dict "root" $ "image" $w.image) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- include "ichor.storeArgs" . | nindent 12 }}
            - --scratch=/scratch
            {{- include "ichor.commonArgs" (dict "root" $ "settings" $w.settings "credentials" .Values.credentials) | nindent 12 }}
            {{- with include "ichor.customResourceArgs" . | trim }}
            {{- . | nindent 12 }}
            {{- end }}
          env:
            {{- include "ichor.temporalEnv" . | nindent 12 }}
            {{- include "ichor.storeEnv" . | trim | nindent 12 }}
            {{- with include "ichor.secretEnv" .Values.credentials.env | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- with $w.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: 9090
          {{- include "ichor.probes" . | nindent 10 }}
          securityContext:
            {{- include "ichor.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $w.resources | nindent 12 }}
          volumeMounts:
            {{- include "ichor.mounts" (dict "root" $ "credentials" .Values.credentials) | nindent 12 }}
            - name: data
              mountPath: /var/lib/ichor
            - name: scratch
              mountPath: /scratch
      volumes:
        {{- include "ichor.volumes" (dict "root" $ "credentials" .Values.credentials) | nindent 8 }}
        - name: data
          {{- if $persistent }}
          persistentVolumeClaim:
            claimName: {{ .Values.store.persistence.existingClaim | default (printf "%s-store" (include "ichor.fullname" .)) }}
          {{- else }}
          emptyDir:
            sizeLimit: 64Mi
          {{- end }}
        # Databases of backups while they are read, except small ones.
        - name: scratch
          emptyDir:
            sizeLimit: {{ $w.scratchSize }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-metrics
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ichor.labels" $ctx | nindent 4 }}
    ichor.dev/job: ichor-worker
spec:
  clusterIP: None
  selector:
    {{- include "ichor.selector" $ctx | nindent 4 }}
  ports:
    - name: metrics
      port: 9090
      targetPort: metrics
{{- if $w.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ichor.labels" $ctx | nindent 4 }}
spec:
  maxUnavailable: {{ $w.podDisruptionBudget.maxUnavailable }}
  # A pod that is not ready does no work; waiting for it would block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "ichor.selector" $ctx | nindent 6 }}
{{- end }}
{{- if and $persistent (not .Values.store.persistence.existingClaim) }}
{{- /* Not every storage class can expand a volume. */}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "%s-store" (include "ichor.fullname" .)) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "ichor.fullname" . }}-store
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ichor.labels" $ctx | nindent 4 }}
  annotations:
    # The store holds the authorities of all clusters.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.store.persistence.storageClassName }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.store.persistence.size | default (dig "spec" "resources" "requests" "storage" "20Gi" $claim) }}
{{- end }}
