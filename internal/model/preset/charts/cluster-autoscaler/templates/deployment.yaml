{{- /* A Kubernetes that is newer than these gets the last one, since the autoscaler follows it by some months. */}}
{{- $minor := (semver .Capabilities.KubeVersion.Version).Minor }}
{{- $tag := "" }}
{{- range list "v1.30.7" "v1.31.5" "v1.32.7" "v1.33.6" "v1.34.5" "v1.35.2" "v1.36.1" "v1.37.0" }}
{{- if le (semver .).Minor $minor }}{{ $tag = . }}{{ end }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: cluster-autoscaler}
spec:
  replicas: 1
  # It uses most flags only once it leads, which is up to 17 seconds after its predecessor's end. Only then is its health known.
  strategy: {type: Recreate}
  minReadySeconds: 30
  selector:
    matchLabels: {app.kubernetes.io/name: ichor-autoscaler}
  template:
    metadata:
      labels: {app.kubernetes.io/name: ichor-autoscaler}
    spec:
      serviceAccountName: cluster-autoscaler
      automountServiceAccountToken: false
      priorityClassName: system-cluster-critical
      # All groups may be empty.
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, effect: NoSchedule}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 60}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 60}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: cluster-autoscaler
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default $tag) | quote }}
          command: [/cluster-autoscaler]
          args:
            - --cloud-provider=externalgrpc
            - --cloud-config=/etc/ichor/cloud-config.yaml
            - --namespace={{ .Release.Namespace }}
            # Taints that a new node loses by itself. A node that has another one counts as unusable, and a second machine is requested.
            - --startup-taint=node.cloudprovider.kubernetes.io/uninitialized
            - --startup-taint=node.cilium.io/agent-not-ready
            # Labels of the zone, and the kernel's release, which an empty group does not know.
            - --balancing-ignore-label=csi.cloudscale.ch/zone
            - --balancing-ignore-label=topology.cinder.csi.openstack.org/zone
            - --balancing-ignore-label=topology.ebs.csi.aws.com/zone
            - --balancing-ignore-label=topology.k8s.aws/zone-id
            {{- range untilStep 1 5 1 }}
            - --balancing-ignore-label=topology.k8s.aws/network-node-layer-{{ . }}
            {{- end }}
            - --balancing-ignore-label=extensions.talos.dev/modules.dep
            {{- if ge $minor 37 }}
            # With it, one Node without a CSINode fails each loop.
            - --enable-csi-node-aware-scheduling=false
            {{- end }}
            {{- range $flag, $value := .Values.extraArgs }}
            {{- range ternary $value (list $value) (kindIs "slice" $value) }}
            {{- if not (kindIs "invalid" .) }}
            - {{ printf "--%s=%s" $flag (ternary (toString .) (toJson .) (kindIs "string" .)) | quote }}
            {{- end }}
            {{- end }}
            {{- end }}
          ports: [{name: metrics, containerPort: 8085}]
          livenessProbe: {httpGet: {path: /health-check, port: metrics}}
          resources: {{ toJson .Values.resources }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: ichor, mountPath: /etc/ichor, readOnly: true}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        # It only waits. The worker starts a socat in it for each connection.
        - name: relay
          image: {{ quote .Values.relayImage }}
          command: [socat, -u, PIPE, /dev/null]
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumes:
        - name: ichor
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: ichor-autoscaler}
              - secret: {name: ichor-autoscaler, items: [{key: ca.crt, path: ca.crt}, {key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]}
        - name: token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}]}
