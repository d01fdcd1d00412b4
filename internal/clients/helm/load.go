package helm

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"text/template"

	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// loaded is a chart with its values.
type loaded struct {
	chart  *chart.Chart
	values map[string]any
	// crds are the definitions to apply before it.
	crds []*unstructured.Unstructured
	// functions and namespaceLabels are those of a chart from chartOf.
	functions       template.FuncMap
	namespaceLabels map[string]string
}

// load reads the chart and the values of a release. Errors are Invalid.
func load(r cluster.Release) (out loaded, err error) {
	if r.Archive == nil {
		return chartOf(r, r.Manifest)
	}
	if out.chart, err = loader.LoadArchive(bytes.NewReader(r.Archive)); err != nil {
		return out, fault.New(fault.Invalid, opRender, "its archive is no Helm chart: %v", err)
	}
	if out.values, err = mergeValues(r.Values); err != nil {
		return out, err
	}
	if err := installable(out.chart); err != nil {
		return out, err
	}
	confineSchemas(out.chart)
	if r.SkipCRDs {
		return out, nil
	}
	enabled, _ := loader.LoadArchive(bytes.NewReader(r.Archive)) // a copy, since subcharts are switched off only once
	if err := chartutil.ProcessDependencies(enabled, out.values); err != nil {
		return out, failed(err, r.Values)
	}
	for _, file := range enabled.CRDObjects() {
		objects, err := kube.Decode(file.Filename, file.File.Data)
		if out.crds = append(out.crds, objects...); err != nil {
			return out, err
		}
	}
	return out, nil
}

// mergeValues merges documents with values; later ones win.
func mergeValues(documents [][]byte) (map[string]any, error) {
	out := map[string]any{}
	for i, body := range documents {
		values, err := loader.LoadValues(bytes.NewReader(body))
		if err != nil {
			return nil, fault.New(fault.Invalid, opRender, "values[%d] is not a mapping", i)
		}
		out = loader.MergeMaps(out, values)
	}
	return out, nil
}

// installable makes the checks that the command helm makes before its actions.
func installable(c *chart.Chart) error {
	if c.Metadata.Type == "library" {
		return fault.New(fault.Invalid, opRender, "%s is a library for other charts and has no objects", c.Metadata.Name)
	}
	for _, d := range c.Metadata.Dependencies {
		if !slices.ContainsFunc(c.Dependencies(), func(o *chart.Chart) bool { return o.Name() == d.Name }) {
			return fault.New(fault.Invalid, opRender, "its archive lacks the chart %s; in the chart's folder, run: %s", d.Name, remedy.PackageDependencies())
		}
	}
	return nil
}

// draft matches the meta-schemas that Helm has built in.
var draft = regexp.MustCompile(`^https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?schema#?$`)

// confineSchemas removes the references to other files from the schemas of a chart, which Helm would read or download. What they refer to
// then allows everything.
func confineSchemas(c *chart.Chart) {
	var walk func(any) bool
	walk = func(schema any) (changed bool) {
		inner, _ := schema.([]any)
		fields, _ := schema.(map[string]any)
		for key, value := range fields {
			uri, isURI := value.(string)
			isDraft := key == "$schema" && draft.MatchString(uri)
			if isURI && slices.Contains([]string{"$ref", "$dynamicRef", "$recursiveRef", "$schema"}, key) && !strings.HasPrefix(uri, "#") && !isDraft {
				delete(fields, key)
				changed = true
			}
			inner = append(inner, value)
		}
		for _, value := range inner {
			changed = walk(value) || changed
		}
		return changed
	}
	var schema any
	from := json.NewDecoder(bytes.NewReader(c.Schema))
	if from.UseNumber(); from.Decode(&schema) == nil && walk(schema) { // as Helm reads it, which refuses what this cannot read
		c.Schema, _ = json.Marshal(schema) // it was read from JSON
	}
	for _, sub := range c.Dependencies() {
		confineSchemas(sub)
	}
}

// failed is an error of Helm on one line, without the texts of the given values, which may be secrets.
func failed(err error, documents [][]byte) error {
	values, _ := mergeValues(documents)
	text := err.Error()
	for _, v := range textsIn(values) {
		text = strings.ReplaceAll(text, v, "…")
	}
	return fault.New(fault.Invalid, opRender, "%.800s", strings.ReplaceAll(text, "\n", " "))
}

// shortestSecret is how many characters a text must have to be taken for a secret.
const shortestSecret = 6

// textsIn returns the texts in values, the longest first.
func textsIn(value any) []string {
	var out []string
	switch v := value.(type) {
	case string:
		if len(v) >= shortestSecret {
			out = append(out, v, base64.StdEncoding.EncodeToString([]byte(v)))
		}
	case []any:
		for _, item := range v {
			out = append(out, textsIn(item)...)
		}
	case map[string]any:
		for _, item := range v {
			out = append(out, textsIn(item)...)
		}
	}
	slices.SortFunc(out, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	return out
}
