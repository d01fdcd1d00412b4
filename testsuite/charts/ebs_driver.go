package charts

// EBSDriver has of the chart aws-ebs-csi-driver what its preset relies on: the controller's service account and container, and the
// flag for tags.
func EBSDriver() Chart {
	return New("aws-ebs-csi-driver", "1.0.0", map[string]string{"templates/controller.yaml": `apiVersion: v1
kind: ServiceAccount
metadata: {name: ebs-csi-controller-sa}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ebs-csi-controller}
spec:
  selector: {matchLabels: {app: ebs-csi-controller}}
  template:
    metadata: {labels: {app: ebs-csi-controller}}
    spec:
      serviceAccountName: ebs-csi-controller-sa
      containers:
        - name: ebs-plugin
          image: example.com/driver:1
          args: [{{ range $key, $value := .Values.controller.extraVolumeTags }}"--extra-tags={{ $key }}={{ $value }}"{{ end }}]
          env: [{name: CSI_ENDPOINT, value: "unix:///csi.sock"}]
        - {name: csi-provisioner, image: "example.com/provisioner:1"}
`})
}
