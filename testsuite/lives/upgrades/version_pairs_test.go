package upgrades

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

// The ends of the ranges in docs/reference/spec.md, each created and upgraded.
func TestDocumentedPairsOfVersions(t *testing.T) {
	type pair struct{ talos, kubernetes string }
	for name, path := range map[string][]pair{
		"lowest on 1.13":  {{"v1.13.5", "v1.31.9"}, {"v1.14.1", "v1.32.13"}},
		"highest on 1.13": {{"v1.13.5", "v1.36.3"}, {"v1.14.1", "v1.37.4"}},
		"lowest on 1.14":  {{"v1.14.1", "v1.32.13"}, {"v1.14.1", "v1.33.13"}},
		"highest on 1.14": {{"v1.14.1", "v1.37.0"}, {"v1.14.1", "v1.37.4"}},
	} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			for _, p := range path {
				text := strings.NewReplacer(lives.TalosVersions[0]+", contract: v1.13", p.talos, lives.KubernetesVersions[0], p.kubernetes, "count: 2",
					"count: 1").
					Replace(lives.File{Planes: 1, Max: 1}.String())
				if a := l.RunWith(text, "apply", "-f", "-", "--yes"); a.Code != 0 {
					l.T.Fatalf("%v: exit code %d:\n%s%s", p, a.Code, a.Out, a.ErrOut)
				}
				all := l.World.Machines()
				for _, m := range all {
					if len(all) != 2 || !m.Ready || m.Talos != p.talos || m.Kubelet != p.kubernetes {
						l.T.Fatalf("%v: %s, one of %d, has Talos %s and Kubernetes %s; ready: %t", p, m.Name, len(all), m.Talos, m.Kubelet, m.Ready)
					}
				}
			}
			if broken := l.World.Violations(); len(broken) > 0 {
				l.T.Error(broken)
			}
		})
	}
}
