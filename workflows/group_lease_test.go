package workflows_test

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

// runningHolder is the id of a workflow that runs.
var runningHolder = rig.Planes

func (g *group) lease(machine, holder string, release bool) error {
	_, err := rig.Update[any](g.Rig, g.id, api.UpdateLease,
		activities.LeaseInput{Ref: g.in.Cluster, Group: g.in.Group, Machine: machine, Holder: holder, Release: release, Reason: "upgrade"})
	return err
}

// A leased member is not deleted before the lease is returned, and a second holder is refused.
func TestLeasedMemberStays(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		id := g.machines()[0].ID
		g.Must(g.lease(id, runningHolder, false))
		wantError(g.Rig, g.lease(id, "another", false), fault.Conflict, runningHolder+" works on")
		time.Sleep(10 * time.Minute)
		g.remove(id)
		g.after(10*time.Minute, "1 deleting")
		g.wantMade(1, 0)
		g.Must(g.lease(id, runningHolder, true))
		g.after(soon, "")
	})
}

// A lease that is not renewed ends only when Temporal says that its holder does not run: an outage of all workers may have prevented the
// renewal. A machine that is deleted in the cloud meanwhile is replaced afterwards.
func TestLeaseExpires(t *testing.T) {
	for name, c := range map[string]struct {
		holder string
		find   rig.Hook
		lasts  bool
	}{
		"its holder runs":      {runningHolder, nil, true},
		"its holder has ended": {"nobody", nil, false},
		"that is not known":    {"nobody", rig.Fails(fault.Unavailable, "network split"), true},
	} {
		t.Run(name, func(t *testing.T) {
			withGroup(t, "min: 1, max: 5, count: 1", func(g *group) {
				g.On("FindHolder", c.find)
				m := g.machines()[0]
				g.Must(g.lease(m.ID, c.holder, false))
				g.World.Vanish(m.Name)
				g.after(4*time.Minute, "1 ready")
				g.wantMade(1, 0)
				now := g.after(30*time.Minute, "1 ready").Members[0]
				if (now.Lease != nil) != c.lasts || (now.Note != "") != c.lasts || (now.ID == m.ID) != c.lasts {
					t.Errorf("%+v", now)
				}
			})
		})
	}
}

// A leased member that was never ready stays without its machine, and the group does not watch it in a busy loop.
func TestLeasedMemberLosesItsMachineWhileItBoots(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 0", func(g *group) {
		g.more("a", 1)
		m := g.after(booting, "1 booting").Members[0]
		g.Must(g.lease(m.ID, runningHolder, false))
		g.World.Vanish(m.Name)
		before := len(g.Calls("WatchGroup"))
		g.after(2*soon, "1 booting")
		if n := len(g.Calls("WatchGroup")) - before; n > 10 {
			t.Errorf("%d watches in %s", n, 2*soon)
		}
		g.wantMade(1, 0)
		g.Must(g.lease(m.ID, runningHolder, true))
		g.after(2*soon, "1 ready")
	})
}

// A lease that is renewed while the group searches for its holder stays.
func TestRenewedLeaseLasts(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		g.On("FindHolder", late(40*time.Second))
		g.Must(g.lease(g.machines()[0].ID, "nobody", false))
		g.Await("it searches", func() bool { return len(g.Calls("FindHolder")) > 0 })
		g.Must(g.lease(g.machines()[0].ID, "nobody", false))
		if g.after(soon, "1 ready").Members[0].Lease == nil {
			t.Error("it has ended")
		}
	})
}

// Leases that are returned shortly after each other share comparisons with the cloud. A change of the last member is noticed too.
func TestReleasesShareComparisons(t *testing.T) {
	withGroup(t, "min: 0, max: 8, count: 8", func(g *group) {
		all := g.machines()
		for _, m := range all {
			g.Must(g.lease(m.ID, runningHolder, false))
		}
		g.World.Vanish(all[len(all)-1].Name)
		time.Sleep(soon)
		before := len(g.Calls("InspectGroup"))
		for _, m := range all {
			g.Must(g.lease(m.ID, runningHolder, true))
			time.Sleep(15 * time.Second)
		}
		g.after(soon, "8 ready")
		if compared := len(g.Calls("InspectGroup")) - before; compared < 2 || compared > 4 {
			t.Errorf("%d comparisons, want 2 to 4", compared)
		}
		g.wantMade(9, 0)
	}, "--node-interval", "10m")
}
