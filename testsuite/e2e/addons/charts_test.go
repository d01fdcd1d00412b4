//go:build systems

package addons

import (
	"strings"

	"github.com/ichor-project/ichor/testsuite/charts"
)

// shop is a chart with what real ones have: a chart in it, a definition and an object of its kind, hooks that have work to do, one that
// creates a key, a password that is generated once, a certificate that is new in each version, an
// object that is to be kept, one that is nearly as large as the API accepts, and one that only this version has.
func shop(version string) charts.Chart {
	return charts.New("shop", version, map[string]string{
		"Chart.yaml":  "kubeVersion: '>=1.31.0-0 <1.36.0-0'\ndependencies: [{name: cellar, version: 0.1.0, condition: cellar.enabled}]\n",
		"values.yaml": "size: 1\ncellar: {enabled: true}\n",
		"templates/objects.yaml": `{{- $was := lookup "v1" "Secret" .Release.Namespace "password" -}}
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {version: {{ .Chart.Version | quote }}, size: {{ .Values.size | quote }}, kubernetes: {{ .Capabilities.KubeVersion.Version }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: only-{{ .Chart.Version | replace "." "-" }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: large}
data: {text: {{ repeat 800000 "x" }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: orders, annotations: {helm.sh/resource-policy: keep}}
---
apiVersion: v1
kind: Secret
metadata: {name: password}
{{ if $was }}data: {password: {{ $was.data.password }}}{{ else }}stringData: {password: {{ randAlphaNum 20 | quote }}}{{ end }}
---
{{- $authority := genCA "shop" 365 }}
apiVersion: v1
kind: Secret
metadata: {name: certificate}
type: kubernetes.io/tls
data: {tls.crt: {{ $authority.Cert | b64enc }}, tls.key: {{ $authority.Key | b64enc }}}
---
apiVersion: shop.example.com/v1
kind: Shelf
metadata: {name: first}
` + "---\n" + deploymentOf("web", ""),
		"templates/hooks.yaml": `apiVersion: v1
kind: Secret
metadata: {name: key, annotations: {helm.sh/hook: pre-install}}
stringData: {password: {{ randAlphaNum 20 | quote }}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: prepare, annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-5"}}
` + jobOf("prepare", "pre-install,pre-upgrade", "serviceAccountName: prepare, ") +
			jobOf("announce", "post-install,post-upgrade", "") + jobOf("check", "test", ""),
		"crds/shelves.yaml": `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shelves.shop.example.com}
spec:
  group: shop.example.com
  scope: Namespaced
  names: {plural: shelves, singular: shelf, kind: Shelf}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`,
		"charts/cellar/Chart.yaml":             "apiVersion: v2\nname: cellar\nversion: 0.1.0\n",
		"charts/cellar/templates/objects.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: cellar}\n",
	})
}

// lost is a chart whose pods no node takes, and with an object for the definition of shop.
var lost = charts.New("lost", "1.0.0", map[string]string{
	"templates/objects.yaml": deploymentOf("web", "nodeSelector: {no: node}, ") + `---
{{- if .Capabilities.APIVersions.Has "shop.example.com/v1/Shelf" }}
apiVersion: shop.example.com/v1
kind: Shelf
metadata: {name: second}
{{- end }}
`,
})

func deploymentOf(name, settings string) string {
	return strings.NewReplacer("NAME", name, "SETTINGS", settings).Replace(`apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME}
spec:
  selector: {matchLabels: {app: NAME}}
  template: {metadata: {labels: {app: NAME}}, spec: {SETTINGScontainers: [{name: c, image: "example.com/c:1"}]}}
`)
}

func jobOf(name, when, settings string) string {
	return strings.NewReplacer("NAME", name, "WHEN", when, "SETTINGS", settings).Replace(`---
apiVersion: batch/v1
kind: Job
metadata: {name: NAME, annotations: {helm.sh/hook: "WHEN", helm.sh/hook-delete-policy: before-hook-creation}}
spec: {template: {spec: {SETTINGSrestartPolicy: Never, containers: [{name: c, image: "example.com/c:1"}]}}}
`)
}
