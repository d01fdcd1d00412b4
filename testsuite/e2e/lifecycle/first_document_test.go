//go:build systems

package lifecycle

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// TestFirstDocument provisions a cluster where cloudscale.ch accepts only one YAML document
// as user data. It is refused before anything is created, and works with the setting that the
// error names.
func TestFirstDocument(t *testing.T) {
	t.Parallel()
	s := e2e.StartWithoutWorker(t, e2e.Options{Cloud: "cloudscale"})
	s.Limit("one_document", true)
	s.StartWorker()
	file := s.Write(s.Spec("first"))
	s.Ichor(e2e.Invalid, []string{"spec.talos", "one YAML document", "--cloudscale-user-data=first-document"}, "plan", "-f", file)
	s.WantEmpty()
	s.RestartWorker("ICHOR_CLOUDSCALE_USER_DATA=first-document")
	s.Ichor(e2e.OK, []string{`Cluster "first" is ready`}, "provision", "-f", file)
	s.WantReady("first", map[string]int{cluster.ControlPlaneGroup: 1, "general": 1})
	s.WantTalos("first") // the firewall's rules among it
	s.Ichor(e2e.OK, nil, "delete", "--yes", "first")
	s.WantEmpty()
}
