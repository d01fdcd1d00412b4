package derive

import (
	"path"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// BundleFile is where the commands of a Derivation expect the PKI bundle.
const BundleFile = "secrets.yaml"

// File is where the commands of a Derivation expect the patch.
func (p DerivedPatch) File() string {
	name := path.Join("patches", string(p.Scope), p.Of)
	if p.Deletes {
		name += "_delete" // no host name has an underscore
	}
	return name + ".yaml"
}

// Commands returns the lines for a POSIX shell with which talosctl writes the config of each node to generated/NODE.yaml. talosctl has to
// know the contract and all documents.
func (d Derivation) Commands() []string {
	out := []string{shellLine(
		"talosctl", "gen", "config", d.Name, d.Endpoint, "--with-secrets", BundleFile, "--talos-version", d.Contract, "--kubernetes-version", d.Kubernetes,
		"--install-disk=", "--install-image=", "--with-docs=false", "--with-examples=false", "--output-types", "controlplane,worker", "--output", "plain",
		"--force")}
	for _, n := range d.Nodes {
		words := []string{"talosctl", "machineconfig", "patch", "plain/worker.yaml"}
		if n.Role == cluster.RoleControlPlane {
			words[3] = "plain/controlplane.yaml"
		}
		for _, p := range d.PatchesOf(n) {
			words = append(words, "--patch", "@"+p.File())
		}
		out = append(out, shellLine(append(words, "--output", "generated/"+n.Name+".yaml")...))
	}
	return out
}

var shellWord = regexp.MustCompile(`^[A-Za-z0-9_@%+=:,./-]+$`)

func shellLine(words ...string) string {
	for i, w := range words {
		if !shellWord.MatchString(w) {
			words[i] = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
