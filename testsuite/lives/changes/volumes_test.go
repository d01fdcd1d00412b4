package changes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestRepairKeepsLocalVolumes(t *testing.T) {
	for _, group := range []string{lives.Workers, lives.Planes} {
		lives.AfterCreation(t, group, lives.File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l *lives.Life) {
			node, since := l.Machines(group)[0].Name, len(l.World.Events())
			l.World.PinVolume(node, "db/data-0")
			l.Dies(node, l.World.Kill)
			l.Pass(2 * time.Hour)
			l.WantEvents(since, world.Created, 0)
			l.WantEvents(since, world.Deleted, 0)
			l.Says("db/data-0", "status", lives.Demo)
			refusesForVolumes(l, "replace", lives.Demo, node)
			l.World.GiveUp(node)
			l.Follow(lives.Claim, remedy.Losing(remedy.Replace(lives.Demo, node), lives.Claim))
			l.WantEvents(since, world.Deleted, 1)
		})
	}
}

// refusesForVolumes runs a command that has to fail, and to name the claim.
func refusesForVolumes(l *lives.Life, args ...string) {
	l.T.Helper()
	if a := l.Tell(args...); a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, lives.Claim) {
		l.T.Fatalf("ichor %s exits with %d:\n%s%s", strings.Join(args, " "), a.Code, a.Out, a.ErrOut)
	}
}

func TestScaleDownKeepsLocalVolumes(t *testing.T) {
	const group = lives.Demo + "/" + lives.Workers
	one := lives.File{Planes: 1, Max: 3}
	for i, name := range []string{"on the first node", "on the second node"} { // the group chooses one of them
		lives.AfterCreation(t, name, one, func(l *lives.Life) {
			node := l.Names(lives.Workers)[i]
			l.World.PinVolume(node, lives.Claim)
			l.Floor[lives.Workers] = 1
			l.LosingResults([]string{"CordonNode"}, func() { l.Ichor("scale", group, "--to", "1", "--wait") })
			l.WantServing(lives.Workers, node)
		})
	}

	lives.AfterCreation(t, "on all nodes", one, func(l *lives.Life) {
		all, since := l.Names(lives.Workers), len(l.World.Events())
		for _, node := range all {
			l.World.PinVolume(node, lives.Claim)
		}
		refusesForVolumes(l, "scale", group, "--to", "1", "--wait")
		l.Says(lives.Claim, "group", group)
		l.WantServing(lives.Workers, all...)
		l.WantEvents(since, world.Evicted, 0)

		l.Floor[lives.Workers] = 1
		refusesForVolumes(l, "scale", group, "--delete", all[0])
		refusesForVolumes(l, "scale", group, "--delete", all[0], "--force", "--lose", "db/other", "--wait")
		refusesForVolumes(l, "scale", group, "--to", "1", "--force", "--wait")
		l.WantServing(lives.Workers, all...)
		l.World.GiveUp(all[0])
		l.Ichor("scale", group, "--delete", all[0], "--lose", lives.Claim, "--wait")
		l.WantServing(lives.Workers, all[1])
	})

	lives.AfterCreation(t, "on a node that is not ready", one, func(l *lives.Life) {
		all, since := l.Names(lives.Workers), len(l.World.Events())
		l.World.PinVolume(all[0], lives.Claim)
		l.Dies(all[0], l.World.Kill)
		l.Pass(3 * time.Minute)
		refusesForVolumes(l, "scale", group, "--to", "1", "--wait")
		l.WantServing(lives.Workers, all...)
		l.WantEvents(since, world.Deleted, 0)
	})

	lives.AfterCreation(t, "a lower max", one, func(l *lives.Life) {
		l.Ichor("scale", group, "--to", "3", "--wait")
		all := l.Names(lives.Workers)
		for _, node := range all {
			l.World.PinVolume(node, lives.Claim)
		}
		l.Deliver(lives.File{Planes: 1, Max: 2})
		l.Forecast = nil
		l.Await("the change is blocked", func() bool { return strings.Contains(l.Progress().Blocked, "more than its max") })
		l.WantServing(lives.Workers, all...)
		l.World.DeleteClaims(all[1])
		l.Ichor("resume", lives.Demo)
		l.Succeeds()
		l.WantServing(lives.Workers, all[0], all[2])
	})

	lives.AfterCreation(t, "the autoscaler", one, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		holder := func() string {
			return l.Machines(lives.Workers)[slices.IndexFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Name == all[0] })].Holder
		}
		remove := func() {
			l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalDeleteNodes,
				api.ScaleRequest{Origin: api.OriginAutoscaler, Nodes: all[:1]}))
			l.Pass(10 * time.Minute)
		}
		l.Pass(5 * time.Minute) // the autoscaler knows the nodes, so they are not drained again
		l.World.PinVolume(all[0], lives.Claim)
		l.World.Set(world.StoreAway, true) // without its credentials the Kubernetes API gives no answer
		l.Away = true
		remove()
		l.Heal()
		l.Pass(15 * time.Minute)
		l.WantServing(lives.Workers, all...)
		if holder() != cluster.VolumesHolder {
			l.T.Fatalf("it is held by %q", holder())
		}
		l.Ichor("status", lives.Demo)

		l.World.DeleteClaims(all[0])
		l.LosingResults([]string{"InspectGroup"}, func() { l.Pass(10 * time.Minute) })
		if holder() != "" {
			l.T.Fatalf("it is still held by %q", holder())
		}
	})
}

func TestChangeKeepsLocalVolumes(t *testing.T) {
	for name, tc := range map[string]struct {
		from, to lives.File
		group    string
	}{
		"another flavor":       {lives.File{Planes: 1, Max: 3}, lives.File{Planes: 1, Max: 3, Flavor: 1}, lives.Workers},
		"a group is removed":   {lives.File{Planes: 1, Max: 3, Batch: true}, lives.File{Planes: 1, Max: 3}, lives.Batch},
		"fewer control planes": {lives.File{Planes: 3, Max: 3}, lives.File{Planes: 1, Max: 3}, lives.Planes},
	} {
		lives.AfterCreation(t, name, tc.from, func(l *lives.Life) {
			all, since := l.Names(tc.group), len(l.World.Events())
			for _, node := range all {
				l.World.PinVolume(node, lives.Claim)
			}
			l.File, l.Forecast = tc.to, nil
			refusesForVolumes(l, "plan", "-f", "-")
			refusesForVolumes(l, "apply", "-f", "-", "--yes")
			if events := l.World.Events()[since:]; len(events) > 0 {
				l.T.Fatalf("it has done %v", events)
			}

			for _, node := range all {
				l.World.GiveUp(node)
			}
			allowed := tc.to
			allowed.Waits = "groups: [{group: " + tc.group + ", deleteLocalVolumes: true}]"
			if tc.group == lives.Batch { // the file that lacks the group has no settings for it
				allowed.Batch = true
				l.ApplyNow(allowed)
				allowed = tc.to
			}
			l.ApplyNow(allowed)
		})
	}

	lives.AfterCreation(t, "a volume appears during a replacement", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		l.Disturb()
		l.Hasty = true
		l.Deliver(lives.File{Planes: 1, Max: 3, Flavor: 1})
		l.Forecast = nil
		l.Soon("a new machine exists", func() bool { return len(l.Machines(lives.Workers)) == 3 })
		for _, node := range all {
			l.World.PinVolume(node, lives.Claim)
		}
		l.Pass(time.Hour)
		l.WantServing(lives.Workers, all...)
		l.Says(lives.Claim, "status", lives.Demo)
	})
}

func TestSweepKeepsLocalVolumes(t *testing.T) {
	lives.AfterCreation(t, "an orphan", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		orphan := l.World.AddOrphan(l.Names(lives.Workers)[0])
		l.World.PinVolume(orphan, lives.Claim)
		l.Pass(2 * time.Hour)
		if !slices.Contains(l.Names(lives.Workers), orphan) {
			l.T.Fatal("it is deleted")
		}
		l.World.DeleteClaims(orphan)
		l.Await("it is deleted", func() bool { return !slices.Contains(l.Names(lives.Workers), orphan) })
	})
}

func TestVolumeAppearsDuringADrain(t *testing.T) {
	lives.AfterCreation(t, "of a scale-down", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		lives.Lasting(world.BudgetBlocks)(l)
		l.Floor[lives.Workers] = 1
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "1")
		l.Pass(time.Minute)
		all := l.Machines(lives.Workers)
		node := all[slices.IndexFunc(all, func(m world.Machine) bool { return m.Cordoned })].Name
		l.World.PinVolume(node, lives.Claim)
		l.Heal()
		l.Pass(10 * time.Minute)
		l.WantServing(lives.Workers, node)
	})
}
