package check

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// checkValues checks that values for a chart are one mapping.
func checkValues(field string, body []byte, p *input.Problems) {
	docs, err := documents(body)
	switch {
	case err != nil:
		p.Add(field, "%s", err)
	case len(docs) > 1:
		p.Add(field, "has %d documents; values of a chart are one", len(docs))
	case len(docs) == 1 && docs[0].Kind != yaml.MappingNode:
		p.Add(field, "must be a mapping of values for the chart")
	}
}

// checkRendered refuses addons whose charts are not in the store.
func checkRendered(addons []cluster.Addon, p *input.Problems) {
	for i, a := range addons {
		if r := a.Rendered; r.From == "" || r.Archive.SHA256+r.Manifest.SHA256 == "" {
			p.Add(at("spec.addons", i),
				"its chart is not in the store; use `%s`, or the output of `%s`", remedy.CreateCluster(remedy.File), remedy.PublishSpec(remedy.File))
		}
	}
}

// APIs returns what the CustomResourceDefinitions of a manifest add to the API, sorted: versions of groups, such as
// monitoring.coreos.com/v1, and with a kind, such as monitoring.coreos.com/v1/ServiceMonitor.
func APIs(manifest []byte) []string {
	docs, err := documents(manifest)
	if err != nil {
		return nil // it is reported elsewhere
	}
	var out []string
	for _, d := range docs {
		versions := nodeAt(d, "spec", "versions")
		if textAt(d, "kind") != "CustomResourceDefinition" || versions == nil {
			continue
		}
		for _, v := range versions.Content {
			if textAt(v, "served") != "false" {
				group := textAt(d, "spec", "group") + "/" + textAt(v, "name")
				out = append(out, group, group+"/"+textAt(d, "spec", "names", "kind"))
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// ServiceAccount returns that of the first Deployment in a manifest; empty if it names none.
func ServiceAccount(manifest []byte) string {
	docs, _ := documents(manifest) // an error is reported elsewhere
	for _, d := range docs {
		if textAt(d, "kind") == "Deployment" {
			return textAt(d, "spec", "template", "spec", "serviceAccountName")
		}
	}
	return ""
}

// Namespaces returns the names of the namespaces in a manifest.
func Namespaces(manifest []byte) []string {
	objects, err := Objects(manifest)
	if err != nil {
		return nil // it is reported elsewhere
	}
	var out []string
	for _, o := range objects {
		if o.Kind == "Namespace" && !strings.Contains(o.APIVersion, "/") {
			out = append(out, o.Name)
		}
	}
	return out
}
