package validate

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// maxRelease is how long the name of a release may be: charts add suffixes to it.
const maxRelease = 53

func checkAddons(s cluster.Spec, p *input.Problems) {
	seen, labels := map[string]int{}, map[string]int{}
	for i, a := range s.Addons {
		field := input.Indexed("spec.addons", i)
		if a.Preset != "" { // its settings are checked in their place
			checkSources(field+".values", a.Values, p)
			continue
		}
		Name(p, "spec.addons", i, a.Name, maxRelease, seen)
		if len(a.Addresses) > 0 {
			p.Add(field+".addresses", "is only for the preset metallb; remove it")
		}
		checkChart(a.Chart, field+".chart", a.Rendered.From != "", p)
		if why := BadLabel(a.Namespace, 63); why != "" {
			p.Add(field+".namespace", "%s", why)
		}
		for _, key := range slices.Sorted(maps.Keys(a.NamespaceLabels)) {
			if why := cmp.Or(badQualifiedName(key), badLabelValue(a.NamespaceLabels[key])); why != "" {
				p.Add(input.JoinField(field+".namespaceLabels", key), "%s", why)
			}
		}
		if other, ok := labels[a.Namespace]; ok && !maps.Equal(s.Addons[other].NamespaceLabels, a.NamespaceLabels) {
			p.Add(field+".namespaceLabels", "must be the same as those of spec.addons[%d], which has the same namespace", other)
		}
		labels[a.Namespace] = i
		checkSources(field+".values", a.Values, p)
	}
}

// checkChart checks how a chart is named. A rendered one is not fetched again until it changes.
func checkChart(c cluster.Chart, field string, rendered bool, p *input.Problems) {
	switch {
	case c.File != "" && c.Repository != "":
		p.Add(field, "takes either repository or file, not both")
	case c.File == "" && c.Repository == "" && !rendered:
		p.Add(field, "needs repository, name and version, or file")
	case c.Repository != "":
		for _, f := range []struct{ name, value, example string }{{"name", c.Name, "cilium"}, {"version", c.Version, "1.19.6"}} {
			if f.value == "" {
				p.Add(field+"."+f.name, "is required, for example %s", f.example)
			}
		}
		if why := badChartURL(c.Repository, c.SHA256 != ""); why != "" {
			p.Add(field+".repository", "%s", why)
		}
	}
	if c.SHA256 != "" && !hex64.MatchString(c.SHA256) {
		p.Add(field+".sha256", "must be 64 lower-case hexadecimal digits")
	}
}

// badChartURL says why the URL of a chart repository is not accepted. It never repeats the URL.
func badChartURL(s string, pinned bool) string {
	u, err := url.Parse(s)
	if err == nil && u.Scheme == "oci" {
		u.Scheme = "https"
		s = u.String()
	}
	if why := badURL(s, pinned); why != "" {
		return strings.Replace(why, "must use https", "must use https or oci", 1)
	}
	return ""
}
