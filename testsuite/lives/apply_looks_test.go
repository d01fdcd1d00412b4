package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const unplaced = "its machine is not in a placement group"

// Each apply fails until the cloud shows a change. Drift after that fails no unrelated change, and replaces no machine unasked.
func TestApplyEndsByLooking(t *testing.T) {
	fromInit(t, initCloudscale, "", func(s *initial) {
		s.set("nodeGroups[].antiAffinity: false")
		s.exits(0, applyInitial)
		undo := s.world.Remember()
		s.world.Set(world.PlacementIgnored, true)
		s.set("nodeGroups[].antiAffinity: true")
		s.exits(1, applyInitial, unplaced)
		s.world.Heal()
		s.exits(1, applyInitial, unplaced, "ichor replace demo "+s.of(general)[0].Name)
		s.correctsDrift(unplaced)
		s.exits(0, applyInitial)
		undo(world.InCloud)
		s.set("nodeGroups[].max: 7")
		s.exits(0, applyInitial, "no node had to change", "ichor replace demo "+s.of(general)[0].Name)
	})
}

// The run that has recorded a change never looks. The next one has nothing to record, and has to look for it.
func TestAnInterruptedChangeIsVerified(t *testing.T) {
	fromInit(t, initCloudscale, "", func(s *initial) {
		s.set("nodeGroups[].antiAffinity: false")
		s.exits(0, applyInitial)
		s.world.Set(world.PlacementIgnored, true)
		s.set("nodeGroups[].antiAffinity: true")
		s.exits(0, applyInitial+" --detach")
		s.await("one is added", func() bool { return len(s.of(general)) == 2 })
		s.exits(0, "cancel demo")
		s.await("it has ended", func() bool { return !s.busy() })
		s.exits(1, applyInitial, unplaced)
	})
}

func TestACreationIsVerified(t *testing.T) {
	fromInit(t, initCloudscale, "", func(s *initial) {
		s.world.Set(world.PlacementIgnored, true)
		s.exits(1, applyInitial, unplaced)
		s.exits(1, applyInitial, unplaced)
	})
}

// A move into added zones is paused and cancelled half way. The next apply finishes it, and moves no control plane twice.
func TestSpreadIsInterrupted(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.set("controlPlane.replicas: 3")
		s.exits(0, applyInitial)
		events := len(s.world.Events())
		s.set("controlPlane.zones: [HOME, ZONE, eu-central-1c]")
		s.exits(0, applyInitial+" --detach", "beyond an even share")
		s.await("one is added", func() bool { return len(s.of(planes)) == 4 })
		s.exits(0, "pause demo")
		if s.pass(20 * time.Minute); s.planeZones() != "aaab" || !hasSize(planes, 4)(s) {
			s.t.Fatalf("during the pause, control planes are in %s", s.planeZones())
		}
		s.exits(0, "cancel demo")
		s.await("it has ended", func() bool { return !s.busy() })
		s.exits(1, "status demo --drift", "former settings")
		s.exits(0, "resume demo")
		s.exits(0, applyInitial, "1 node was replaced", "removed 1 control plane")
		created := slices.DeleteFunc(s.world.Events()[events:], func(e world.Event) bool { return e.Kind != world.Created })
		if s.planeZones() != "abc" || len(created) != 2 {
			s.t.Fatalf("control planes are in %s after %v", s.planeZones(), created)
		}
		s.wantNoDrift()
	})
}

func TestControlPlaneStaysUntilAnotherIsHealthy(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.exits(0, applyInitial)
		old := s.of(planes)[0]
		s.world.Set(world.HealthChecksFail, true)
		s.set("controlPlane.zone: ZONE")
		s.exits(0, applyInitial+" --detach")
		s.pass(30 * time.Minute)
		if m := s.of(planes)[0]; m.ID != old.ID || !s.serves(m) || !strings.Contains(s.run("status", demo).out, "no other control plane as healthy") {
			s.t.Fatal("it has left, or status does not say why it stays")
		}
		s.exits(0, "status demo", "Upgrade: in progress")
		s.world.Heal()
		s.exits(0, "resume demo")
		s.exits(0, "watch demo", "1 node was replaced")
		s.wantNoDrift()
	})
}

func TestApplyAwaitsACorrectedEndpoint(t *testing.T) {
	fromInit(t, initAWS, "", func(s *initial) {
		s.exits(0, applyInitial)
		s.world.SetCheckTime(5 * time.Minute)
		s.world.EmptyEndpoint(s.record().Ref)
		s.pass(10 * time.Minute)
		s.set("talos.patches: " + swapPatches)
		s.exits(0, applyInitial, "corrected: load balancer")
		s.wantNoDrift()
	})
}
