package check_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	generator "github.com/invopop/jsonschema"

	"github.com/ichor-project/ichor/docs/reference"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const defsPrefix = "#/$defs/"

// namedItems are the items of the lists that are merged by name, with the fields that make their names.
var namedItems = map[string][]string{
	"NodeGroup": {"name"}, "Manifest": {"name"}, "Addon": nil, "KubeSecret": {"namespace", "name", "key"}, "Gate": {"name"}, "GroupStrategy": {"group"},
}

// partial returns a schema of which one file may have any part, and adds the definitions that it needs.
func partial(defs generator.Definitions, of *generator.Schema) *generator.Schema {
	out := *of
	if of.Items != nil {
		if _, named := namedItems[strings.TrimPrefix(of.Items.Ref, defsPrefix)]; named {
			out.Items = partial(defs, of.Items)
		}
	}
	name, isRef := strings.CutPrefix(of.Ref, defsPrefix)
	if !isRef {
		return &out
	}
	def := *defs[name]
	def.Required, def.OneOf, def.AnyOf, def.Properties = namedItems[name], nil, nil, generator.NewProperties()
	for p := defs[name].Properties.Oldest(); p != nil; p = p.Next() {
		def.Properties.Set(p.Key, partial(defs, p.Value))
	}
	defs["Partial"+name], out.Ref = &def, defsPrefix+"Partial"+name
	return &out
}

// generate returns the schema of a cluster's file, whose spec must be complete unless it has bases.
func generate(t *testing.T) []byte {
	t.Helper()
	s := specSchema(t)
	whole, _ := s.Properties.Get("spec")
	s.Properties.Set("spec", &generator.Schema{Type: "object"})
	s.Required = slices.DeleteFunc(s.Required, func(field string) bool { return field == "spec" })
	s.If = &generator.Schema{Required: []string{"bases"}}
	s.Then = &generator.Schema{Properties: generator.NewProperties()}
	s.Then.Properties.Set("spec", partial(s.Definitions, whole))
	s.Else = &generator.Schema{Properties: generator.NewProperties(), Required: []string{"spec"}}
	s.Else.Properties.Set("spec", whole)
	s.DependentRequired = map[string][]string{"without": {"bases"}}
	return encodeSchema(t, s)
}

func generateBase(t *testing.T) []byte {
	t.Helper()
	s := specSchema(t)
	s.ID, s.Title, s.Description = "https://ichor.dev/schemas/v1alpha1/base.schema.json", "Ichor cluster base", "A base has labels and any part of a spec."
	s.Required = []string{"apiVersion", "kind"}
	s.Properties.Set("kind", &generator.Schema{Type: "string", Enum: []any{cluster.BaseKind}, Description: `Kind is "` + cluster.BaseKind + `".`})
	s.Properties.Delete("bases")
	s.Properties.Delete("without")
	s.Definitions["Metadata"].Properties.Delete("name")
	s.Definitions["Metadata"].Description = "Metadata has labels for the clusters that name the base."
	for _, field := range []string{"metadata", "spec"} {
		whole, _ := s.Properties.Get(field)
		s.Properties.Set(field, partial(s.Definitions, whole))
	}
	for had := 0; had != len(s.Definitions); { // until all that are left are used
		text := string(encodeSchema(t, s))
		had = len(s.Definitions)
		maps.DeleteFunc(s.Definitions, func(name string, _ *generator.Schema) bool { return !strings.Contains(text, defsPrefix+name+`"`) })
	}
	return encodeSchema(t, s)
}

func TestSchemasOfBases(t *testing.T) {
	schemas := map[string]interface{ Validate(any) error }{"clusters": compile(t), "bases": compileSchema(t, reference.BaseSchema)}
	for folder, schema := range schemas {
		files, err := filepath.Glob("../../../examples/fleet/" + folder + "/*.yaml")
		if err != nil || len(files) < 3 {
			t.Fatalf("examples: %v, %v", files, err)
		}
		for _, file := range files {
			data, err := os.ReadFile(file)
			if err == nil {
				err = schema.Validate(asJSON(t, data))
			}
			if err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	const base, own = "kind: ClusterBase\n", "kind: Cluster\nmetadata: {name: a}\n"
	for _, tc := range []struct{ schema, text string }{
		{"bases", base + "metadata: {name: a}"},
		{"bases", base + "bases: [a.yaml]"},
		{"bases", base + "spec: {talos: {versiom: v1.13.5}}"},
		{"bases", base + "spec: {nodeGroups: [{max: 3}]}"},
		{"bases", base + "spec: {talos: {patches: [{}]}}"},
		{"clusters", own},
		{"clusters", own + "spec: {talos: {version: v1.13.5}}"},
		{"clusters", own + "bases: [a.yaml]\nspec: {controlPlane: {replicas: 2}}"},
	} {
		if schemas[tc.schema].Validate(asJSON(t, []byte("apiVersion: "+cluster.APIVersion+"\n"+tc.text))) == nil {
			t.Errorf("the schema of %s accepts:\n%s", tc.schema, tc.text)
		}
	}
}
