package specfile

import (
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

// otherFiles are files that are often given instead of a spec, with a field that identifies them.
var otherFiles = []struct{ field, what string }{
	{"nodeGroups", "these are node groups of a provider, which reads them with: ichor-grpcprovider --config FILE"},
	{"flavors", "these are prices, which a provider reads with: ichor-grpcprovider --prices FILE"},
	{"maxUnavailable", "this is the strategy of an upgrade: ichor upgrade NAME --strategy FILE"},
	{"machine", "this is a Talos machine config, which Ichor writes itself; put your changes into patches"},
	{"current-context", "this is a kubeconfig"},
	{"context", "this is a talosconfig"},
	{"metadata", "this is another Kubernetes object; it belongs in spec.manifests"},
}

// noSpec returns the reason if a file is no spec at all; otherwise the user would get a list of missing fields.
func noSpec(c cluster.Cluster, pos cluster.Positions) string {
	if c.Kind == cluster.PoolKind {
		return "is a pool of machines, not a cluster spec; a spec names it in " + cluster.PoolField
	}
	foreign := c.APIVersion != "" && !strings.HasPrefix(c.APIVersion, "ichor.dev/")
	if _, has := pos["spec"]; c.Kind == cluster.Kind || has && !foreign {
		return ""
	}
	why := "is not a cluster spec, which has apiVersion: " + cluster.APIVersion + ", kind: " + cluster.Kind + " and spec"
	for _, f := range otherFiles {
		if _, has := pos[f.field]; has {
			return why + "; " + f.what
		}
	}
	return why
}

// specVersion finds the first line of a spec in a file that cannot be decoded.
var specVersion = regexp.MustCompile(`(?m)^[\s{]*"?apiVersion"?\s*:\s*["']?ichor\.dev/`)

// poolKind finds the kind of a pool in a file that cannot be decoded. That of a pool within a spec is indented further.
var poolKind = regexp.MustCompile(`(?m)^kind\s*:\s*["']?` + cluster.PoolKind)

// IsSpec reports whether a file is meant to be a cluster spec, even if it has mistakes. Other YAML files, such as
// manifests, patches and pools, may be beside specs.
func IsSpec(data []byte) bool {
	c, pos, _ := cluster.Decode(data) // its problems come later
	if c.Kind == cluster.PoolKind || c.Kind == "" && poolKind.Match(data) {
		return false
	}
	if _, has := pos["apiVersion"]; has {
		return strings.HasPrefix(c.APIVersion, "ichor.dev/")
	}
	_, has := pos["spec"]
	return has && c.Kind == cluster.Kind || specVersion.Match(data)
}
