package check_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/docs/reference"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

//go:generate go test -run TestDefinitionIsGenerated -update .

const definitionFile = "../../../deploy/charts/ichor/files/clusters.ichor.dev.yaml"

type object = map[string]any

// structural turns a JSON Schema into the form that Kubernetes demands: without references and definitions, and with one
// type for each field.
func structural(defs, from object) object {
	out := object{}
	if ref, ok := from["$ref"].(string); ok {
		out = structural(defs, defs[strings.TrimPrefix(ref, "#/$defs/")].(object))
	}
	for key, value := range from {
		switch key {
		case "$ref":
		case "additionalProperties":
			if values, ok := value.(object); ok {
				out[key] = structural(defs, values)
			}
		case "properties":
			fields := object{}
			for name, field := range value.(object) {
				fields[name] = structural(defs, field.(object))
			}
			out[key] = fields
		case "items":
			items := value.(object)
			if _, several := items["anyOf"]; several { // a taint is an object or a text
				out[key] = object{"x-kubernetes-preserve-unknown-fields": true}
				continue
			}
			out[key] = structural(defs, items)
		default:
			out[key] = value
		}
	}
	return out
}

// definition makes the CustomResourceDefinition from the JSON Schema of specs, and the status of kube.ClusterStatus.
func definition(t *testing.T) []byte {
	t.Helper()
	var schema struct {
		Defs object `json:"$defs"`
	}
	if err := json.Unmarshal(reference.ClusterSchema, &schema); err != nil {
		t.Fatal(err)
	}
	group, version, _ := strings.Cut(cluster.APIVersion, "/")
	text := func(description string) object { return object{"type": "string", "description": description} }
	name := structural(schema.Defs, schema.Defs["Metadata"].(object))["properties"].(object)["name"]
	condition := object{
		"type": "object", "required": []string{"type", "status", "lastTransitionTime", "reason", "message"},
		"properties": object{
			"type": object{"type": "string"}, "status": object{"type": "string", "enum": []string{"True", "False", "Unknown"}},
			"reason": object{"type": "string"}, "message": object{"type": "string"}, "observedGeneration": object{"type": "integer", "format": "int64"},
			"lastTransitionTime": object{"type": "string", "format": "date-time"},
		},
	}
	column := func(name, path, kind string, priority int) object {
		return object{"name": name, "jsonPath": path, "type": kind, "priority": priority}
	}
	// The API server would drop unknown fields, and it skips rules with messages for a spec that lacks a field. It always shows a pattern.
	onlyInFiles := object{
		"type": "array", "description": "Only files can have bases. Use the merged spec that ichor spec publish prints.",
		"items": object{"type": "string", "pattern": "^$nothing: a custom resource cannot have bases; use the output of ichor spec publish"},
	}
	ready := `.status.conditions[?(@.type=="Ready")].`
	out, err := yaml.Marshal(object{
		"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		// Helm would delete all objects with the definition.
		"metadata": object{"name": "clusters." + group, "annotations": object{"helm.sh/resource-policy": "keep"}},
		"spec": object{
			"group": group, "scope": "Namespaced",
			"names": object{"kind": cluster.Kind, "listKind": cluster.Kind + "List", "plural": "clusters", "singular": "cluster"},
			"versions": []object{{
				"name": version, "served": true, "storage": true, "subresources": object{"status": object{}},
				"additionalPrinterColumns": []object{
					column("Ready", ready+"status", "string", 0), column("Reason", ready+"reason", "string", 0),
					column("Phase", ".status.phase", "string", 0), column("Kubernetes", ".status.kubernetesVersion", "string", 0),
					column("Talos", ".status.talosVersion", "string", 0), column("Age", ".metadata.creationTimestamp", "date", 0),
					column("Endpoint", ".status.endpoint", "string", 1), column("Message", ready+"message", "string", 1),
				},
				"schema": object{"openAPIV3Schema": object{
					"type": "object", "required": []string{"spec"}, "description": "Cluster is a Talos cluster that Ichor creates and changes.",
					"properties": object{
						"apiVersion": object{"type": "string"}, "kind": object{"type": "string"},
						"metadata": object{"type": "object", "properties": object{"name": name}},
						"spec":     structural(schema.Defs, schema.Defs["Spec"].(object)),
						"bases":    onlyInFiles, "without": onlyInFiles,
						// Flux takes an object without a status for ready.
						"status": object{"type": "object", "default": object{"observedGeneration": -1}, "properties": object{
							"observedGeneration": object{"type": "integer", "format": "int64"},
							"lastCheckTime":      object{"type": "string", "format": "date-time", "description": "When a worker last confirmed the status."},
							"phase":              text("Phase of the cluster, as ichor status shows it."),
							"endpoint":           text("URL of the cluster's Kubernetes API."),
							"kubernetesVersion":  text("Version that the cluster got last."),
							"talosVersion":       text("Version that the cluster got last."),
							"conditions":         object{"type": "array", "items": condition},
						}},
					},
				}},
			}},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return append([]byte("# Generated from docs/reference/cluster.schema.json by: go generate ./internal/specs/check\n"), out...)
}

func TestDefinitionIsGenerated(t *testing.T) {
	want := definition(t)
	if *update {
		if err := os.WriteFile(definitionFile, want, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	have, err := os.ReadFile(definitionFile)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(have)); diff != "" {
		t.Errorf("%s is out of date; run: go generate ./internal/specs/check\n%s", definitionFile, diff)
	}
}
