package specfile

import (
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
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

// ownKinds are Ichor's other kinds of files, with the answer for one that is given instead of a spec.
var ownKinds = map[string]string{
	cluster.PoolKind:  "is a pool of machines, not a cluster spec; a spec names it in " + cluster.PoolField,
	cluster.BaseKind:  "is a base, not a cluster spec; give the file of a cluster that names it in bases",
	cluster.WavesKind: "is a file of waves, not a cluster spec; a Git source names it with --waves",
}

// noSpec returns the reason if a file is no spec at all; otherwise the user would get a list of missing fields.
func noSpec(c cluster.Cluster, pos input.Positions) string {
	if why := ownKinds[c.Kind]; why != "" {
		return why
	}
	foreign := c.APIVersion != "" && isForeignVersion(c.APIVersion)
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

// isForeignVersion reports whether an apiVersion is not Ichor's, not even with a typing error. Folders and sources skip such files.
func isForeignVersion(version string) bool {
	return !strings.HasPrefix(version, "ichor.dev/") && decode.Closest(version, map[string]bool{cluster.APIVersion: true}) == ""
}

// specVersion finds the first line of a spec in a file that cannot be decoded.
var specVersion = regexp.MustCompile(`(?m)^[\s{]*(?:"?apiVersion"?\s*:\s*["']?ichor\.dev/|apiV\S*\s.{0,2}chor\.dev/)`)

// kindField finds kinds in a file that cannot be decoded. The first group is what precedes the field in its line.
var kindField = regexp.MustCompile(`(?m)^([^#\n]*?)\bkind["']?[\s\p{Z}]*[:=][\s\p{Z}]*["'“‘]?(\w+)`)

// writtenKind returns the outermost kind in a text. That of a pool within a spec is indented further.
func writtenKind(text []byte) (kind string) {
	column := len(text)
	for _, m := range kindField.FindAllSubmatch(text, -1) {
		if len(m[1]) < column {
			column, kind = len(m[1]), string(m[2])
		}
	}
	return kind
}

// KindOf returns which of Ichor's files a file is meant to be, even if it has mistakes: cluster.Kind, BaseKind, WavesKind or PoolKind.
// It is empty for other files, such as manifests and patches. A kind that resembles no other counts as a cluster, so that it is reported.
func KindOf(data []byte) string {
	c, pos, _ := decode.Cluster(data) // its problems come later
	text, bad := input.Text(data)
	if bad != nil {
		text = data
	}
	_, hasVersion := pos["apiVersion"]
	_, hasSpec := pos["spec"]
	_, hasWaves := pos["waves"]
	kind := c.Kind
	if len(pos) == 0 {
		kind = writtenKind(text)
	}
	switch meant := decode.Closest(strings.Trim(kind, "“”‘’"), ownKinds); {
	case hasVersion && isForeignVersion(c.APIVersion):
		return ""
	case ownKinds[kind] != "":
		return kind
	case !hasVersion && (!hasSpec || kind != cluster.Kind) && !specVersion.Match(text):
		return ""
	case meant != "":
		return meant
	case hasWaves && !hasSpec && kind != cluster.Kind:
		return cluster.WavesKind
	}
	return cluster.Kind
}

// IsSpec reports whether a file is meant to be a cluster spec, even if it has mistakes. Other YAML files, such as
// manifests, patches, pools, bases and waves, may be beside specs.
func IsSpec(data []byte) bool { return KindOf(data) == cluster.Kind }
