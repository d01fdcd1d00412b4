package groupview

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestControlPlanesAreReplacedOnlyWithQuorum(t *testing.T) {
	for name, tc := range map[string]struct {
		planes, stopped int
		want            string
	}{
		"one of three is stopped":      {3, 1, "replace"},
		"two of three are stopped":     {3, 2, "restore"},
		"two of five are stopped":      {5, 2, "replace"},
		"the only one is stopped":      {1, 1, "restore"},
		"the only one is not Ready":    {1, 0, ""},
		"three run, and none is Ready": {3, 0, "replace"},
	} {
		g := opstest.WorkerGroup("demo", "cp", tc.planes)
		g.Role = cluster.RoleControlPlane
		for i := range g.Members {
			if g.Members[i].NotReady = opstest.T0; i < tc.stopped {
				g.Members[i].CloudState = cloud.MachineStopped
			}
		}
		got := recoveryAdvice(g, g.Members[0])
		_, command, _ := strings.Cut(string(got), ": ")
		if remedy.Remedy(command).Subcommand() != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
