package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestRepairKeepsLocalVolumes(t *testing.T) {
	for _, group := range []string{workers, planes} {
		afterCreation(t, group, file{planes: 3, max: 3, repairsPlanes: true}, func(l *life) {
			node, since := l.machines(group)[0].Name, len(l.world.Events())
			l.world.PinVolume(node, "db/data-0")
			l.dies(node, l.world.Kill)
			l.pass(2 * time.Hour)
			l.wantEvents(since, world.Created, 0)
			l.wantEvents(since, world.Deleted, 0)
			l.says("db/data-0", "status", demo)
			l.refusesForVolumes("replace", demo, node)
			l.world.GiveUp(node)
			l.follow(claim, remedy.Losing(remedy.Replace(demo, node), claim))
			l.wantEvents(since, world.Deleted, 1)
		})
	}
}

const claim = "db/data-0"

// names returns the names of the machines of a group, also of dead ones, sorted.
func (l *life) names(group string) (out []string) {
	for _, m := range l.ownMachines() {
		if m.Group == group {
			out = append(out, m.Name)
		}
	}
	return slices.Sorted(slices.Values(out))
}

// wantServing wants a group to have these nodes, ready and not cordoned.
func (l *life) wantServing(group string, want ...string) {
	l.t.Helper()
	if got := l.names(group); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		l.t.Fatalf("group %s has %s, not %s", group, got, want)
	}
	for _, m := range l.machines(group) {
		if !m.Ready || m.Cordoned {
			l.t.Fatalf("%s is ready: %t, cordoned: %t", m.Name, m.Ready, m.Cordoned)
		}
	}
}

// refusesForVolumes runs a command that has to fail, and to name the claim.
func (l *life) refusesForVolumes(args ...string) {
	l.t.Helper()
	if a := l.tell(args...); a.code == 0 || !strings.Contains(a.out+a.errOut, claim) {
		l.t.Fatalf("ichor %s exits with %d:\n%s%s", strings.Join(args, " "), a.code, a.out, a.errOut)
	}
}

func TestScaleDownKeepsLocalVolumes(t *testing.T) {
	const group = demo + "/" + workers
	one := file{planes: 1, max: 3}
	for i, name := range []string{"on the first node", "on the second node"} { // the group chooses one of them
		afterCreation(t, name, one, func(l *life) {
			node := l.names(workers)[i]
			l.world.PinVolume(node, claim)
			l.floor[workers] = 1
			l.losingResults([]string{"CordonNode"}, func() { l.ichor("scale", group, "--to", "1", "--wait") })
			l.wantServing(workers, node)
		})
	}

	afterCreation(t, "on all nodes", one, func(l *life) {
		all, since := l.names(workers), len(l.world.Events())
		for _, node := range all {
			l.world.PinVolume(node, claim)
		}
		l.refusesForVolumes("scale", group, "--to", "1", "--wait")
		l.says(claim, "group", group)
		l.wantServing(workers, all...)
		l.wantEvents(since, world.Evicted, 0)

		l.floor[workers] = 1
		l.refusesForVolumes("scale", group, "--delete", all[0])
		l.refusesForVolumes("scale", group, "--delete", all[0], "--force", "--lose", "db/other", "--wait")
		l.refusesForVolumes("scale", group, "--to", "1", "--force", "--wait")
		l.wantServing(workers, all...)
		l.world.GiveUp(all[0])
		l.ichor("scale", group, "--delete", all[0], "--lose", claim, "--wait")
		l.wantServing(workers, all[1])
	})

	afterCreation(t, "on a node that is not ready", one, func(l *life) {
		all, since := l.names(workers), len(l.world.Events())
		l.world.PinVolume(all[0], claim)
		l.dies(all[0], l.world.Kill)
		l.pass(3 * time.Minute)
		l.refusesForVolumes("scale", group, "--to", "1", "--wait")
		l.wantServing(workers, all...)
		l.wantEvents(since, world.Deleted, 0)
	})

	afterCreation(t, "a lower max", one, func(l *life) {
		l.ichor("scale", group, "--to", "3", "--wait")
		all := l.names(workers)
		for _, node := range all {
			l.world.PinVolume(node, claim)
		}
		l.deliver(file{planes: 1, max: 2})
		l.forecast = nil
		l.await("the change is blocked", func() bool { return strings.Contains(l.progress().Blocked, "more than its max") })
		l.wantServing(workers, all...)
		l.world.DeleteClaims(all[1])
		l.ichor("resume", demo)
		l.succeeds()
		l.wantServing(workers, all[0], all[2])
	})

	afterCreation(t, "the autoscaler", one, func(l *life) {
		all := l.names(workers)
		holder := func() string {
			return l.machines(workers)[slices.IndexFunc(l.machines(workers), func(m world.Machine) bool { return m.Name == all[0] })].Holder
		}
		remove := func() {
			l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalDeleteNodes,
				api.ScaleRequest{Origin: api.OriginAutoscaler, Nodes: all[:1]}))
			l.pass(10 * time.Minute)
		}
		l.pass(5 * time.Minute) // the autoscaler knows the nodes, so they are not drained again
		l.world.PinVolume(all[0], claim)
		l.world.Set(world.StoreAway, true) // without its credentials the Kubernetes API gives no answer
		l.away = true
		remove()
		l.heal()
		l.pass(15 * time.Minute)
		l.wantServing(workers, all...)
		if holder() != cluster.VolumesHolder {
			l.t.Fatalf("it is held by %q", holder())
		}
		l.ichor("status", demo)

		l.world.DeleteClaims(all[0])
		l.losingResults([]string{"InspectGroup"}, func() { l.pass(10 * time.Minute) })
		if holder() != "" {
			l.t.Fatalf("it is still held by %q", holder())
		}
	})
}

func TestChangeKeepsLocalVolumes(t *testing.T) {
	for name, tc := range map[string]struct {
		from, to file
		group    string
	}{
		"another flavor":       {file{planes: 1, max: 3}, file{planes: 1, max: 3, flavor: 1}, workers},
		"a group is removed":   {file{planes: 1, max: 3, batch: true}, file{planes: 1, max: 3}, batch},
		"fewer control planes": {file{planes: 3, max: 3}, file{planes: 1, max: 3}, planes},
	} {
		afterCreation(t, name, tc.from, func(l *life) {
			all, since := l.names(tc.group), len(l.world.Events())
			for _, node := range all {
				l.world.PinVolume(node, claim)
			}
			l.file, l.forecast = tc.to, nil
			l.refusesForVolumes("plan", "-f", "-")
			l.refusesForVolumes("apply", "-f", "-", "--yes")
			if events := l.world.Events()[since:]; len(events) > 0 {
				l.t.Fatalf("it has done %v", events)
			}

			for _, node := range all {
				l.world.GiveUp(node)
			}
			allowed := tc.to
			allowed.waits = "groups: [{group: " + tc.group + ", deleteLocalVolumes: true}]"
			if tc.group == batch { // the file that lacks the group has no settings for it
				allowed.batch = true
				l.applyNow(allowed)
				allowed = tc.to
			}
			l.applyNow(allowed)
		})
	}

	afterCreation(t, "a volume appears during a replacement", file{planes: 1, max: 3}, func(l *life) {
		all := l.names(workers)
		l.disturb()
		l.hasty = true
		l.deliver(file{planes: 1, max: 3, flavor: 1})
		l.forecast = nil
		l.soon("a new machine exists", func() bool { return len(l.machines(workers)) == 3 })
		for _, node := range all {
			l.world.PinVolume(node, claim)
		}
		l.pass(time.Hour)
		l.wantServing(workers, all...)
		l.says(claim, "status", demo)
	})
}

func TestSweepKeepsLocalVolumes(t *testing.T) {
	afterCreation(t, "an orphan", file{planes: 1, max: 3}, func(l *life) {
		orphan := l.world.AddOrphan(l.names(workers)[0])
		l.world.PinVolume(orphan, claim)
		l.pass(2 * time.Hour)
		if !slices.Contains(l.names(workers), orphan) {
			l.t.Fatal("it is deleted")
		}
		l.world.DeleteClaims(orphan)
		l.await("it is deleted", func() bool { return !slices.Contains(l.names(workers), orphan) })
	})
}

func TestVolumeAppearsDuringADrain(t *testing.T) {
	afterCreation(t, "of a scale-down", file{planes: 1, max: 3}, func(l *life) {
		lasting(world.BudgetBlocks)(l)
		l.floor[workers] = 1
		l.ichor("scale", demo+"/"+workers, "--to", "1")
		l.pass(time.Minute)
		all := l.machines(workers)
		node := all[slices.IndexFunc(all, func(m world.Machine) bool { return m.Cordoned })].Name
		l.world.PinVolume(node, claim)
		l.heal()
		l.pass(10 * time.Minute)
		l.wantServing(workers, node)
	})
}
