package main

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/testsuite/charts"
)

// Each chart of a fleet has these many templates, and a definition with these many fields.
const chartTemplates, chartFields = 20, 500

// fleetChart is a chart whose objects change with its version. One has a generated password.
func fleetChart(name, version string) charts.Chart {
	files := map[string]string{
		"values.yaml":           "cluster: none\n",
		"templates/secret.yaml": "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: {{ randAlphaNum 20 | quote }} }}\n",
	}
	for i := range chartTemplates - 1 {
		files[fmt.Sprintf("templates/%d.yaml", i)] = fmt.Sprintf(`apiVersion: v1
kind: ConfigMap
metadata: {name: settings-%d, labels: {version: {{ .Chart.Version | quote }} }}
data:
{{- range 40 }}
  key{{ . }}: {{ $.Values.cluster | quote }}
{{- end }}
`, i)
	}
	var definition strings.Builder
	definition.WriteString(strings.ReplaceAll(`apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.NAME.example.com}
spec:
  group: NAME.example.com
  names: {kind: Thing, plural: things}
  versions:
    - name: v1
      schema:
        openAPIV3Schema:
          properties:
`, "NAME", name))
	for i := range chartFields {
		fmt.Fprintf(&definition, "            field%d: {type: string, description: %s}\n", i, strings.Repeat("word ", 25))
	}
	files["crds/things.yaml"] = definition.String()
	return charts.New(name, version, files)
}

// fleetBase is the base of all clusters, with two addons and some node groups.
func fleetBase(repository, version string, groups ...string) string {
	text := `apiVersion: ichor.dev/v1alpha1
kind: ClusterBase
spec:
  cloud: {provider: cloudscale, zone: ` + fleetZone + `, credentials: "env:CLOUDSCALE_API_TOKEN", shareCredentials: true}
  cloudControllerManager: builtin
  talos:
    version: v1.13.5
    patches: [{inline: "machine: {sysctls: {vm.max_map_count: '262144'}}"}]
  kubernetes: {version: v1.36.3}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [192.0.2.0/24]}
  controlPlane: {replicas: 3, flavor: ` + fleetFlavor + `}
  nodeGroups:
`
	for _, g := range groups {
		text += fmt.Sprintf("    - {name: %s, flavor: %s, min: 0, max: 5}\n", g, fleetFlavor)
	}
	text += "  addons:\n"
	for _, name := range fleetAddons {
		text += fmt.Sprintf("    - {name: %s, namespace: %[1]s, chart: {repository: %q, name: %[1]s, version: %[3]s, sha256: %q}}\n",
			name, repository, version, fleetChart(name, version).SHA256())
	}
	return text
}

var fleetAddons = []string{"first", "second"}

func memberName(i int) string { return fmt.Sprintf("c%03d", i) }

// fleetMember is the file of a cluster, which has its own values for one addon.
func fleetMember(name string) string {
	return fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: %s}
bases: [../bases/all.yaml]
spec:
  addons: [{name: %s, values: [{inline: "cluster: %[1]s"}]}]
`, name, fleetAddons[0])
}
