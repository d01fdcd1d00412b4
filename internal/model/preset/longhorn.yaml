summary: Longhorn, for volumes that are replicated on the nodes' disks
addon:
  namespace: longhorn-system
  namespaceLabels: {pod-security.kubernetes.io/enforce: privileged}
  chart: {repository: "https://charts.longhorn.io", name: longhorn, version: 1.12.2}
  values:
    # A volume with more replicas than nodes stays degraded. Where groups have a volume for it, only those keep replicas.
    - inline: |
        persistence: {defaultClass: {{eq .DefaultClass "longhorn"}}, defaultClassReplicaCount: {{min 3 .VolumeNodes}}}
        defaultSettings:
          defaultDataPath: /var/mnt/longhorn
          createDefaultDiskLabeledNodes: {{.HasOwnVolumes}}
          replicaAutoBalance: least-effort
    # Pods on tainted nodes mount volumes, too. A toleration of all taints would keep its Deployments on a cordoned node.
    - inline: |
        {{- with .Taints -}}
        global:
          tolerations: [{{range .}}{key: {{json .Key}}, operator: Exists, effect: {{.Effect}}}, {{end}}]
        defaultSettings:
          taintToleration: "{{range $i, $t := .}}{{if $i}}; {{end}}{{.Key}}:{{.Effect}}{{end}}"
        {{- end}}
storageClass: own
extensions: [siderolabs/iscsi-tools, siderolabs/util-linux-tools]
volume: longhorn
volumeLabel: node.longhorn.io/create-default-disk
needs: in a schematic or image of your own, the extensions iscsi-tools and util-linux-tools
tried: {version: 1.12.2, objects: 51, clouds: [aws]}
