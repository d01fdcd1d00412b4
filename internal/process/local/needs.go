package local

import (
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/catalog"
)

// Needs are the variables that some clusters, sources and stores take from the worker's environment. The zero value has none.
type Needs struct {
	// Partial says that something could not be read, which may need any variable.
	Partial bool
	// referred are the names in references, and identities those of the clouds whose SDK finds the credentials.
	referred, identities []string
	// prefixes are those of the clouds whose SDK reads its settings.
	prefixes []string
	// files are the paths in references.
	files []string
}

var (
	// chain matches a reference, in JSON, to the credentials that a cloud's SDK finds.
	chain = regexp.MustCompile(`"(?:cloud:(?:own:)?)?chain:`)
	// inCloud matches the URL of a store or a key that the SDK of a cloud opens.
	inCloud = regexp.MustCompile(`^(?:s3|awskms)://`)
)

func union(a []string, b ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// Add adds what the settings of a cluster refer to, on the cloud with a name. Those of a source have no cloud.
func (n *Needs) Add(cloud string, settings any) {
	text, err := json.Marshal(settings)
	n.Partial, n.referred = n.Partial || err != nil, union(n.referred, Referenced(string(text))...)
	for _, m := range fileReference.FindAllSubmatch(text, -1) {
		n.files = union(n.files, path.Clean(string(m[1])))
	}
	finds := chain.Match(text)
	for _, k := range catalog.Clouds() {
		if k.Chain && (k.Name == cloud || cloud == "" && finds) {
			n.addCloud(k.Environment, finds)
		}
	}
}

// AddStores adds what opens the stores and keys with some URLs.
func (n *Needs) AddStores(urls ...string) {
	for _, k := range catalog.Clouds() {
		if k.Environment.OpensStores && slices.ContainsFunc(urls, inCloud.MatchString) {
			n.addCloud(k.Environment, true)
		}
	}
}

func (n *Needs) addCloud(e catalog.Environment, withIdentity bool) {
	if e.Prefix != "" {
		n.prefixes = union(n.prefixes, e.Prefix)
	}
	if withIdentity {
		n.identities = union(n.identities, e.Identity...)
	}
}

// Has reports whether a variable is known to be needed.
func (n *Needs) Has(name string) bool {
	if identity := identityOf(name); identity != nil {
		return slices.ContainsFunc(slices.Concat(n.referred, n.identities), func(other string) bool { return slices.Contains(identity, other) })
	}
	return slices.Contains(n.referred, name) || slices.ContainsFunc(n.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// In returns the sorted names of the needed variables of an environment.
func (n *Needs) In(e Env) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e)), func(name string) bool { return !n.Has(name) })
}

// Missing returns the sorted names in references that an environment lacks.
func (n *Needs) Missing(e Env) []string {
	return slices.DeleteFunc(slices.Clone(n.referred), func(name string) bool { return e[name] != "" })
}

// Name keeps variables that people ask for until something needs them. From then on they stay for as long as they are needed.
func (c *Config) Name(used Needs, names ...string) {
	c.Named = slices.DeleteFunc(union(c.Named, names...), func(name string) bool { return c.Env[name] == "" || used.Has(name) })
}

// Unused returns the sorted names of the saved variables that are neither needed, nor named, nor part of the worker's settings.
func (c *Config) Unused(used Needs) []string {
	if used.Partial {
		return nil
	}
	used.referred = union(used.referred, slices.Concat(c.Named, Referenced(c.CodecKeys), c.Env.settings())...)
	for _, name := range c.Named {
		if e, _ := cloudOf(name); identityOf(name) != nil { // credentials are of no use without their endpoints
			used.addCloud(e, true)
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Env)), used.Has)
}

// possiblyNamed returns the variables that releases up to 0.8.0 did not save by their prefix. They did not record which were asked for.
func (e Env) possiblyNamed() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e)), func(name string) bool {
		_, ofCloud := cloudOf(name)
		return ofCloud || captured.MatchString(name)
	})
}
