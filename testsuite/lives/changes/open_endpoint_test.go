package changes

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const openEndpoint = "does not restrict the Kubernetes API"

// wantClosedEndpoint requires a load balancer that refuses strangers, and nodes that have its private addresses.
func wantClosedEndpoint(s *lives.Initial) {
	s.T.Helper()
	nodes := s.Of("")
	admits, private := s.World.EndpointAccess(nodes[0].Cluster, lives.NewOffice)
	if admits || len(private) == 0 {
		s.T.Fatalf("the endpoint admits a stranger: %t; its private addresses are %v", admits, private)
	}
	for _, m := range nodes {
		if strings.Count(m.Config, "kind: StaticHostConfig") != 1 || !strings.Contains(m.Config, "kind: StaticHostConfig\nname: "+private[0]+"\n") {
			s.T.Errorf("%s does not resolve the endpoint to %v", m.Name, private)
		}
	}
	if out := s.Exits(0, "status demo") + s.Exits(0, "plan -f demo.yaml"); strings.Contains(out, openEndpoint) {
		s.T.Errorf("a closed endpoint is named:\n%s", out)
	}
}

func TestNodesReachAClosedEndpoint(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.LosingResults([]string{"GetEndpointHost"}, func() { s.Exits(0, lives.ApplyInitial) })
		s.Set("nodeGroups[].min: 2\nnodeGroups[].max: 3\nnetwork.adminCIDRs: [127.0.0.1/32]")
		s.Exits(0, lives.ApplyInitial)
		wantClosedEndpoint(s)
		s.WantNoDrift()
	})
}

func TestOpenEndpointIsAProblemUntilClosedOrAllowed(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.World.Set(world.UnfilteredBalancer, true)
		s.Exits(0, lives.ApplyInitial)
		s.World.Heal()
		s.Set("network.adminCIDRs: [127.0.0.1/32]")
		s.Exits(0, "plan -f demo.yaml", openEndpoint, "It cannot filter by address")
		s.Exits(0, lives.ApplyInitial)
		s.Exits(0, "status demo", openEndpoint, "set spec.network.allowWorld: true")

		s.Set("network.allowWorld: true")
		if out := s.Exits(0, "plan -f demo.yaml") + s.Exits(0, lives.ApplyInitial) + s.Exits(0, "status demo"); strings.Contains(out, openEndpoint) {
			t.Errorf("an allowed endpoint is named:\n%s", out)
		}
		s.Set("network.allowWorld: null")
		s.Exits(0, lives.ApplyInitial)

		advice.Follow(t, lives.AnswersYes(s.Person("status", lives.Demo)), openEndpoint, remedy.ReplaceEndpoint(lives.Demo))
		wantClosedEndpoint(s)
	})
}

// The node groups still run, so the recovery is a restore, which only asks whether the load balancer exists.
func TestRecoveryBehindAClosedEndpoint(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Exits(0, lives.ApplyInitial)
		s.Exits(0, "backup demo")
		s.World.Vanish(s.Of(lives.Planes)[0].Name)
		s.Exits(0, "recover demo --yes")
		wantClosedEndpoint(s)
	})
}
