package compare

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// cloudTerms are fields of a spec whose values are a cloud's own words. Where both
// sides have one, clouds that are not the same cannot have the same.
var cloudTerms = []struct {
	field *regexp.Regexp
	why   string
}{
	{regexp.MustCompile(`^spec\.cloud\.provider$`), "this is the cloud"},
	{regexp.MustCompile(`^spec\.cloud\.credentials$`), "each cloud has credentials of its own"},
	{regexp.MustCompile(`^spec\.cloud\.zone$|\.zones$`), "zones are the cloud's own"},
	{regexp.MustCompile(`\.flavor$`), "sizes have the cloud's own names"},
	{regexp.MustCompile(`\.alternatives$`), "zones and sizes are the cloud's own"},
	{regexp.MustCompile(`\.(image|networks)$|\.existing\.(network|subnet)$`), "ids are the cloud's own"},
}

// Reasons for what a cloud's own controllers need.
const (
	ownController = "each cloud has controllers of its own; the rest of such a manifest is not compared"
	ownSecret     = "the cloud's own controllers need it"
)

const balancerField = "spec.endpoint.loadBalancer"

// specDifferences are the fields of the specs that are not the same. Names of the
// clusters are left out: two clusters of one installation have two.
func specDifferences(a, b scenario) []Difference {
	left, right := a.specFields(), b.specFields()
	both := common(a.spec, b.spec)
	left.collapseGroups(a.spec, both)
	right.collapseGroups(b.spec, both)
	if a.spec.Endpoint.LoadBalancer != nil && b.spec.Endpoint.LoadBalancer != nil { // one without settings is a field by itself
		delete(left, balancerField)
		delete(right, balancerField)
	}
	var out []Difference
	for _, path := range keys(left, right) {
		if !differ(left, right, path) {
			continue
		}
		d := Difference{Class: Asked, Field: path}
		d.A, d.B = show(left.at(path), right.at(path))
		if why := a.cloudReason(b, path, d); why != "" && a.cloud.Name != b.cloud.Name {
			d.Class, d.Why = Forced, []string{why}
		}
		out = append(out, d)
	}
	if before, after := a.manifestOrder(b), b.manifestOrder(a); !slices.Equal(before, after) {
		out = append(out,
			Difference{Class: Asked, Field: "spec.manifests", A: joined(before), B: joined(after), Why: []string{"the files apply them in another order"}})
	}
	return out
}

// collapseGroups makes one field of each group that only one side has.
func (f fields) collapseGroups(spec cluster.Spec, both []string) {
	for _, g := range spec.NodeGroups {
		if slices.Contains(both, g.Name) {
			continue
		}
		at := element("spec.nodeGroups", g.Name)
		maps.DeleteFunc(f, func(path string, _ value) bool { return strings.HasPrefix(path, at+".") })
		f[at] = value{text: fmt.Sprintf("%s, %d to %d machines", g.Flavor, g.Min, g.Max)}
	}
}

// manifestOrder is how this side applies the manifests that both have.
func (w scenario) manifestOrder(other scenario) []string {
	var out []string
	for _, m := range w.spec.Manifests {
		if slices.ContainsFunc(other.spec.Manifests, func(o cluster.Manifest) bool { return o.Name == m.Name }) {
			out = append(out, m.Name)
		}
	}
	return out
}

// cloudReason says why clouds force a field of the spec, or nothing.
func (w scenario) cloudReason(other scenario, path string, d Difference) string {
	switch {
	case w.cloud.Pool == other.cloud.Pool:
	case path == cluster.PoolField || path == "spec.cloud.credentials":
		return "a pool takes the place of a cloud's credentials"
	case path == "spec.network.podMetadata":
		return "a pool has no metadata service"
	case within(path, "spec.endpoint") && endpointsFollowClouds(w.spec, other.spec):
		return "a pool has no load balancer, so the control planes share a virtual IP address"
	}
	if w.has(path) != other.has(path) {
		return "only one of the clouds has this setting"
	}
	zonal := w.cloud.ZonalNetworks || other.cloud.ZonalNetworks
	for _, word := range cloudTerms {
		// A cloud without networks over several zones cannot have a list of them.
		if word.field.MatchString(path) && (d.A != nil && d.B != nil || strings.HasSuffix(path, ".zones") && zonal) {
			return word.why
		}
	}
	if name, ok := named(path, "spec.manifests"); ok && w.hasController(name, d.A) && other.hasController(name, d.B) {
		return ownController
	}
	if name, ok := named(path, "spec.secrets"); ok && w.needsSecret(name, d.A) && other.needsSecret(name, d.B) {
		return ownSecret
	}
	return ""
}

// has reports whether a path is in one of the fields that only some clouds have, and this one does.
func (w scenario) has(path string) bool {
	return slices.ContainsFunc(w.cloud.OwnFields, func(field string) bool { return within(path, field) })
}

// named returns the element that a path names in a list.
func named(path, list string) (string, bool) {
	rest, ok := strings.CutPrefix(path, list+"[")
	name, _, closed := strings.Cut(rest, "]")
	return name, ok && closed
}

// hasController reports whether a manifest, if this side has it, holds a controller of
// this side's cloud.
func (w scenario) hasController(name string, has *string) bool {
	return has == nil || slices.ContainsFunc(w.spec.Manifests, func(m cluster.Manifest) bool {
		return m.Name == name && slices.ContainsFunc(w.cloud.Specifics.Controllers, func(image string) bool { return strings.Contains(m.Inline, image) })
	})
}

// needsSecret reports whether a secret, if this side has it, is for the cloud's own
// controllers.
func (w scenario) needsSecret(name string, has *string) bool {
	secret, _, _ := strings.Cut(name, " ")
	return has == nil || slices.Contains(w.cloud.Specifics.Secrets, secret)
}

// specFields are the fields of a spec. Documents are compared by their digests and
// shown by their sizes.
func (w scenario) specFields() fields {
	c := cluster.Cluster{Spec: w.spec}.Normalise() // a copy
	documents := fields{}
	for _, s := range c.Sources() {
		path := s.Field
		switch {
		case s.Manifest, s.Chart:
			path = ""
		case s.Role == cluster.RoleWorker:
			_, at, _ := strings.Cut(strings.TrimPrefix(path, "spec.nodeGroups["), "]")
			path = element("spec.nodeGroups", s.Group) + at
		}
		if path != "" {
			documents[path] = document(*s.Source)
		}
	}
	for _, m := range c.Spec.Manifests {
		documents[element("spec.manifests", m.Name)] = document(m.Source)
	}
	for _, a := range c.Spec.Addons {
		documents[element("spec.addons", a.Name)] = value{text: a.Chart.String() + a.Rendered.From, shows: fmt.Sprintf("%s (%.12s)", a.Chart, a.Rendered.From)}
	}
	for _, s := range c.Spec.Secrets {
		documents[element("spec.secrets", s.Namespace+"/"+s.Name+" "+s.Key)] = value{text: s.From}
	}
	spec := c.Spec
	spec.Cloud.Pool = cluster.Source{}
	spec.Manifests, spec.Addons, spec.Secrets, spec.Talos.Patches, spec.ControlPlane.Patches = nil, nil, nil, nil, nil
	spec.ControlPlane.Zone, spec.ControlPlane.Zones = "", zones(spec.ControlPlane.Zone, spec.ControlPlane.Zones)
	for i := range spec.NodeGroups {
		g := &spec.NodeGroups[i]
		g.Patches, g.Zone, g.Zones = nil, "", zones(g.Zone, g.Zones)
	}
	var tree any
	body, err := json.Marshal(spec)
	if err == nil {
		err = yaml.Unmarshal(body, &tree) // YAML keeps integers as they are
	}
	if err != nil {
		panic("compare: a spec cannot be written as JSON: " + err.Error()) // strings, numbers, lists and maps of strings only
	}
	out := fields{}
	out.add("spec", tree)
	delete(out, "spec.nodeGroups") // their order says nothing, and each is there by its name
	for path, v := range documents {
		out[path] = v
	}
	return out
}

func zones(one string, several []string) []string {
	if len(several) > 0 {
		return several
	}
	return []string{one}
}

// document is a source by its digest. The text is never shown, nor the URL that it
// came from: either may hold a secret.
func document(s cluster.Source) value {
	v := value{text: s.SHA256, shows: "in the store"}
	if s.Inline != "" {
		v.shows = fmt.Sprintf("%s, %d bytes", cmp.Or(s.File, "a document"), len(s.Inline))
	}
	return v
}

// notCompared is what two files alone do not tell.
func notCompared(a, b scenario) []string {
	var out []string
	if a.cloud.Name != b.cloud.Name {
		out = append(out, "whether sizes that clouds name differently have as many CPUs, as much memory and the same architecture")
	}
	if a.spec.RunsKine() && b.spec.RunsKine() {
		out = append(out, "the databases and CAs that spec.kine refers to")
	}
	for _, w := range []scenario{a, b} {
		c := cluster.Cluster{Spec: w.spec}
		for _, s := range c.Sources() {
			if s.Pool {
				out = append(out, w.name+": the patches of single machines in "+s.Field)
			}
			if s.Source.Inline == "" && s.IsPatch() {
				out = append(out, w.name+": "+s.Field+" is in the store; it is compared by its digest and left out of the machine configs")
			}
		}
	}
	return out
}
