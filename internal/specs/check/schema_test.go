package check_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	generator "github.com/invopop/jsonschema"
	validator "github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/docs/reference"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

//go:generate go test -run TestSchemaIsGenerated -update .

var update = flag.Bool("update", false, "write generated files")

const (
	schemaFile      = "../../../docs/reference/cluster.schema.json"
	baseSchemaFile  = "../../../docs/reference/base.schema.json"
	poolSchemaFile  = "../../../docs/reference/pool.schema.json"
	wavesSchemaFile = "../../../docs/reference/waves.schema.json"
)

// schemaOf makes a schema from types: descriptions are their comments.
func schemaOf(t *testing.T, root any) *generator.Schema {
	t.Helper()
	const model = "github.com/ichor-project/ichor/internal/model/"
	r := generator.Reflector{ExpandedStruct: true, FieldNameTag: "json"}
	for _, name := range []string{"cluster", "gitops"} {
		if err := r.AddGoComments(model+name, "../../model/"+name); err != nil {
			t.Fatal(err)
		}
	}
	for key, text := range r.CommentMap {
		r.CommentMap[key] = strings.Join(strings.Fields(text), " ")
	}
	return r.Reflect(root)
}

func generatePool(t *testing.T) []byte {
	t.Helper()
	s := schemaOf(t, &cluster.Pool{})
	s.ID, s.Title = "https://ichor.dev/schemas/v1alpha1/pool.schema.json", "Ichor machine pool"
	s.Definitions["Source"].Properties.Delete("ref")
	s.Definitions["Source"].OneOf = []*generator.Schema{{Required: []string{"file"}}, {Required: []string{"url"}}, {Required: []string{"inline"}}}
	return encodeSchema(t, s)
}

func generateWaves(t *testing.T) []byte {
	t.Helper()
	s := schemaOf(t, &gitops.Waves{})
	s.ID, s.Title = "https://ichor.dev/schemas/v1alpha1/waves.schema.json", "Ichor waves"
	waves, _ := s.Properties.Get("waves")
	waves.MinItems, waves.MaxItems = new(uint64(1)), new(uint64(gitops.MaxWaves))
	gates, _ := s.Properties.Get("gates")
	gates.MaxItems = new(uint64(gitops.MaxWaveGates))
	parallel, _ := s.Definitions["Wave"].Properties.Get("maxParallel")
	parallel.Type, parallel.AnyOf = "", []*generator.Schema{{Type: "integer", Minimum: "1"}, {Type: "string", Pattern: "^[1-9][0-9]*%?$"}}
	return encodeSchema(t, s)
}

// specSchema adds to the schema of specs what struct tags cannot say.
func specSchema(t *testing.T) *generator.Schema {
	t.Helper()
	s := schemaOf(t, &decode.File{})
	s.Definitions["Cloud"].Required = []string{"provider"}
	s.Definitions["Cloud"].AnyOf = []*generator.Schema{{Required: []string{"zone"}}, {Required: []string{"pool"}}}
	s.ID = "https://ichor.dev/schemas/v1alpha1/cluster.schema.json"
	s.Title = "Ichor cluster"
	oneOf := []*generator.Schema{
		{Required: []string{"file"}}, {Required: []string{"url"}}, {Required: []string{"inline"}}, {Required: []string{"ref", "sha256"}},
	}
	for _, name := range []string{"Source", "Manifest"} {
		s.Definitions[name].OneOf = oneOf
	}
	s.Definitions["Alternative"].AnyOf = []*generator.Schema{{Required: []string{"zone"}}, {Required: []string{"flavor"}}}
	s.Definitions["Autoscaling"].Required = []string{
		"scaleDownUtilizationThreshold", "scaleDownGPUUtilizationThreshold", "scaleDownUnneededTime", "scaleDownUnreadyTime", "maxNodeProvisionTime",
	}
	// Both forms of a taint: kubectl writes the second.
	taint, _ := s.Definitions["NodeGroup"].Properties.Get("taints")
	taint.Items = &generator.Schema{AnyOf: []*generator.Schema{
		taint.Items,
		{Type: "string", Pattern: "^[^=:]+(=[^=:]*)?:(NoSchedule|PreferNoSchedule|NoExecute)$"},
	}}
	s.Definitions["PrometheusGate"].OneOf = []*generator.Schema{{Required: []string{"service"}}, {Required: []string{"url"}}}
	s.Definitions["PrometheusGate"].AnyOf = []*generator.Schema{{Required: []string{"min"}}, {Required: []string{"max"}}}
	s.Definitions["Network"].Not = &generator.Schema{Required: []string{"cidr", "existing"}}
	return s
}

func encodeSchema(t *testing.T, s *generator.Schema) []byte {
	t.Helper()
	out, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	return append(out, '\n')
}

func TestSchemaIsGenerated(t *testing.T) {
	for file, want := range map[string][]byte{
		schemaFile: generate(t), baseSchemaFile: generateBase(t), poolSchemaFile: generatePool(t), wavesSchemaFile: generateWaves(t),
	} {
		if *update {
			if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		have, err := os.ReadFile(file)
		if diff := cmp.Diff(string(want), string(have)); err != nil || diff != "" {
			t.Errorf("%s is out of date (%v); run: go generate ./internal/specs/check\n%s", file, err, diff)
		}
	}
}

func compile(t *testing.T) *validator.Schema {
	t.Helper()
	return compileSchema(t, reference.ClusterSchema)
}

func compileSchema(t *testing.T, schema []byte) *validator.Schema {
	t.Helper()
	doc, err := validator.UnmarshalJSON(bytes.NewReader(schema))
	if err != nil {
		t.Fatal(err)
	}
	c := validator.NewCompiler()
	c.DefaultDraft(validator.Draft2020)
	if err := c.AddResource("cluster.schema.json", doc); err != nil {
		t.Fatal(err)
	}
	s, err := c.Compile("cluster.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// asJSON is a YAML document as a validator wants it.
func asJSON(t *testing.T, doc []byte) any {
	t.Helper()
	var v any
	if err := yaml.Unmarshal(doc, &v); err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	out, err := validator.UnmarshalJSON(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestEveryDescriptionIsThere(t *testing.T) {
	var s struct {
		Defs map[string]struct {
			Properties map[string]struct {
				Description string `json:"description"`
				Ref         string `json:"$ref"`
			} `json:"properties"`
		} `json:"$defs"`
	}
	if err := json.Unmarshal(reference.ClusterSchema, &s); err != nil {
		t.Fatal(err)
	}
	if len(s.Defs) < 12 {
		t.Fatalf("the schema defines %d types; there are more", len(s.Defs))
	}
	for name, def := range s.Defs {
		for field, p := range def.Properties {
			if p.Description == "" && p.Ref == "" {
				t.Errorf("%s.%s has no description", name, field)
			}
		}
	}
}

func TestExamplesFitTheSchema(t *testing.T) {
	schema := compile(t)
	files, err := filepath.Glob("../../../examples/*.yaml")
	for _, name := range []string{"demo", "autoscale", "upgrade", "company"} {
		files = append(files, filepath.Join("../../../examples", "aws", name+".yaml"))
	}
	files = append(files, "../../../examples/machines/demo.yaml", "../../../examples/same/machines.yaml")
	files = append(files, "../../../examples/same/openstack.yaml", "../../../examples/machines/lab.yaml")
	// Values of Helm charts are no specs.
	files = slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "-values.yaml") })
	if err != nil || len(files) < 2 {
		t.Fatalf("examples: %v, %v", files, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if err := schema.Validate(asJSON(t, data)); err != nil {
				t.Errorf("schema: %v", err)
			}
		})
	}
}

// TestSchemaAgreesWithDecoding holds the two strict readers to the same answer
// about form: what one refuses as unknown or ill-typed, so does the other. The schema
// shows editors the form to write, so it refuses some forms that are understood.
func TestSchemaAgreesWithDecoding(t *testing.T) {
	schema := compile(t)
	for _, tc := range []struct {
		name              string
		edit              []string
		decodes, accepted bool
	}{
		{"as it is", nil, true, true},
		{"unknown field", []string{"kind: Cluster", "kind: Cluster\nsize: 3"}, false, false},
		{"unknown inner field", []string{"min: 0", "min: 0\n    size: 3"}, false, false},
		{"text for number", []string{"min: 0", "min: none"}, false, false},
		{"list for text", []string{"zone: lpg1", "zone: [lpg1]"}, false, false},
		{"text for list", []string{"[192.0.2.0/24]", "192.0.2.0/24"}, false, false},
		{"fraction", []string{"min: 0", "min: 0.5"}, false, false},
		{
			"taint as kubectl writes it",
			[]string{"{key: example.com/only, value: batch, effect: NoSchedule}", `"example.com/only=batch:NoSchedule"`},
			true,
			true,
		},
		{"version without v", []string{"v1.36.3", "1.36.3"}, true, true},
		{"number for text", []string{"name: demo", "name: 7"}, true, false},
		{"number in quotes", []string{"min: 0", `min: "0"`}, true, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			doc := []byte(edit(t, tc.edit))
			if _, _, err := decode.Cluster(doc); (err == nil) != tc.decodes {
				t.Errorf("decoding says %v, want success %v", err, tc.decodes)
			}
			if err := schema.Validate(asJSON(t, doc)); (err == nil) != tc.accepted {
				t.Errorf("the schema says %v, want success %v", err, tc.accepted)
			}
		})
	}
}

func TestTheExampleOfWavesFitsItsSchema(t *testing.T) {
	schema := compileSchema(t, generateWaves(t))
	example, err := os.ReadFile("../../../examples/fleet/waves.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := schema.Validate(asJSON(t, example)); err != nil {
		t.Error(err)
	}
	if schema.Validate(asJSON(t, bytes.Replace(example, []byte("soak:"), []byte("sook:"), 1))) == nil {
		t.Error("the schema accepts a misspelt field")
	}
}
