//go:build systems

// Package openstack has whole clusters on the real OpenStack of testsuite/openstack, with simulated machines behind its servers.
// Its tests run one after the other, since one of them breaks Nova for all projects.
package openstack

import (
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestMain(m *testing.M) { e2e.Main(m, "ichor-grpcprovider", "tools/cluster-autoscaler") }

// start runs a system with a project of its own.
func start(t *testing.T, o e2e.Options) *e2e.System {
	t.Helper()
	o.Cloud = stack.OpenStack.Name
	settings := map[string]string{"ICHOR_RECONCILE_INTERVAL": "20s"}
	maps.Copy(settings, o.Settings)
	o.Settings = settings
	return e2e.Start(t, o)
}

// requests returns the log of those that devcloud has passed on to OpenStack.
func requests(s *e2e.System) (all []faults.Request) {
	s.T.Helper()
	if err := s.Cloud(s.T.Context(), http.MethodGet, "_devcloud/requests", nil, &all); err != nil {
		s.T.Fatal(err)
	}
	return all
}

func isWrite(r faults.Request) bool {
	return r.Method != http.MethodGet && !strings.HasPrefix(r.Path, "/identity/")
}

// count returns the number of resources of each kind.
func count(a stack.Account) map[string]int {
	n := map[string]int{}
	for _, r := range a.Resources {
		n[r.Kind]++
	}
	return n
}

// ready counts the ready members of a group.
func ready(s *e2e.System, name, group string) (n int) {
	s.T.Helper()
	for _, g := range s.Groups(name) {
		for _, m := range g.Members {
			if g.Group == group && m.Phase == api.MemberReady {
				n++
			}
		}
	}
	return n
}
