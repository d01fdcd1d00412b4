package changes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const unplaced = "its machine is not in a placement group"

// Each apply fails until the cloud shows a change. Drift after that fails no unrelated change, and replaces no machine unasked.
func TestApplyEndsByLooking(t *testing.T) {
	lives.FromInit(t, lives.InitCloudscale, "", func(s *lives.Initial) {
		s.Set("nodeGroups[].antiAffinity: false")
		s.Exits(0, lives.ApplyInitial)
		undo := s.World.Remember()
		s.World.Set(world.PlacementIgnored, true)
		s.Set("nodeGroups[].antiAffinity: true")
		s.Exits(1, lives.ApplyInitial, unplaced)
		s.World.Heal()
		s.Exits(1, lives.ApplyInitial, unplaced, "ichor replace demo "+s.Of(lives.General)[0].Name)
		correctsDrift(s, unplaced)
		s.Exits(0, lives.ApplyInitial)
		undo(world.InCloud)
		s.Set("nodeGroups[].max: 7")
		s.Exits(0, lives.ApplyInitial, "no node had to change", "ichor replace demo "+s.Of(lives.General)[0].Name)
	})
}

// The run that has recorded a change never looks. The next one has nothing to record, and has to look for it.
func TestAnInterruptedChangeIsVerified(t *testing.T) {
	lives.FromInit(t, lives.InitCloudscale, "", func(s *lives.Initial) {
		s.Set("nodeGroups[].antiAffinity: false")
		s.Exits(0, lives.ApplyInitial)
		s.World.Set(world.PlacementIgnored, true)
		s.Set("nodeGroups[].antiAffinity: true")
		s.Exits(0, lives.ApplyInitial+" --detach")
		s.Await("one is added", func() bool { return len(s.Of(lives.General)) == 2 })
		s.Exits(0, "cancel demo")
		s.Await("it has ended", func() bool { return !s.Busy() })
		s.Exits(1, lives.ApplyInitial, unplaced)
	})
}

func TestACreationIsVerified(t *testing.T) {
	lives.FromInit(t, lives.InitCloudscale, "", func(s *lives.Initial) {
		s.World.Set(world.PlacementIgnored, true)
		s.Exits(1, lives.ApplyInitial, unplaced)
		s.Exits(1, lives.ApplyInitial, unplaced)
	})
}

// A move into added zones is paused and cancelled half way. The next apply finishes it, and moves no control plane twice.
func TestSpreadIsInterrupted(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Set("controlPlane.replicas: 3")
		s.Exits(0, lives.ApplyInitial)
		events := len(s.World.Events())
		s.Set("controlPlane.zones: [HOME, ZONE, eu-central-1c]")
		s.Exits(0, lives.ApplyInitial+" --detach", "beyond an even share")
		s.Await("one is added", func() bool { return len(s.Of(lives.Planes)) == 4 })
		s.Exits(0, "pause demo")
		if s.Pass(20 * time.Minute); planeZones(s) != "aaab" || !hasSize(lives.Planes, 4)(s) {
			s.T.Fatalf("during the pause, control planes are in %s", planeZones(s))
		}
		s.Exits(0, "cancel demo")
		s.Await("it has ended", func() bool { return !s.Busy() })
		s.Exits(1, "status demo --drift", "former settings")
		s.Exits(0, "resume demo")
		s.Exits(0, lives.ApplyInitial, "1 node was replaced", "removed 1 control plane")
		created := slices.DeleteFunc(s.World.Events()[events:], func(e world.Event) bool { return e.Kind != world.Created })
		if planeZones(s) != "abc" || len(created) != 2 {
			s.T.Fatalf("control planes are in %s after %v", planeZones(s), created)
		}
		s.WantNoDrift()
	})
}

func TestControlPlaneStaysUntilAnotherIsHealthy(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Exits(0, lives.ApplyInitial)
		old := s.Of(lives.Planes)[0]
		s.World.Set(world.HealthChecksFail, true)
		s.Set("controlPlane.zone: ZONE")
		s.Exits(0, lives.ApplyInitial+" --detach")
		s.Pass(30 * time.Minute)
		if m := s.Of(lives.Planes)[0]; m.ID != old.ID || !serves(s, m) || !strings.Contains(s.Run("status", lives.Demo).Out,
			"no other control plane as healthy") {
			s.T.Fatal("it has left, or status does not say why it stays")
		}
		s.Exits(0, "status demo", "Upgrade: in progress")
		s.World.Heal()
		s.Exits(0, "resume demo")
		s.Exits(0, "watch demo", "1 node was replaced")
		s.WantNoDrift()
	})
}

func TestApplyAwaitsACorrectedEndpoint(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Exits(0, lives.ApplyInitial)
		s.World.SetCheckTime(5 * time.Minute)
		s.World.EmptyEndpoint(s.Record().Ref)
		s.Pass(10 * time.Minute)
		s.Set("talos.patches: " + swapPatches)
		s.Exits(0, lives.ApplyInitial, "corrected: load balancer")
		s.WantNoDrift()
	})
}
