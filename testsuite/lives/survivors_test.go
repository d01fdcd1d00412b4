package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// loseOnlyPlane makes a backup, and then loses the only control plane. The node groups still run.
func (l *life) loseOnlyPlane() {
	l.ichor("backup", demo)
	plane := l.names(planes)[0]
	l.floor[planes], l.forecast = 1, nil
	l.dies(plane, l.world.Vanish)
	delete(l.dead, plane)
}

// The restored etcd lists no volume on any node, which proves nothing about their disks.
func TestSurvivorsAreProtected(t *testing.T) {
	const restore, recovery = "restore demo --snapshot latest --yes", "recover demo --yes"
	for name, tc := range map[string]struct {
		lose    func(*life)
		command string
	}{
		"restore":                  {(*life).loseOnlyPlane, restore},
		"recover without Temporal": {func(l *life) { l.loseControlPlanes() }, recovery},
		"restore with adopted nodes": {func(l *life) {
			l.loseControlPlanes()
			l.ichor("provision", "-f", "-")
		}, restore},
	} {
		afterCreation(t, name, file{planes: 1, max: 3}, func(l *life) {
			cli, all := volumes{life: l}, l.names(workers)
			silent, ready := all[0], all[1]
			l.dies(silent, l.world.Kill)
			tc.lose(l)
			cli.with("", 0, tc.command, "ichor replace demo "+silent, strings.Join(all, ", "), "run: ichor unprotect demo")
			l.pass(20 * time.Minute)
			l.await("its repair is due, and held", func() bool { return strings.Contains(l.run("status", demo).out, "ichor unprotect demo "+silent) })
			l.ichor("scale", demo+"/"+workers, "--to", "1")
			l.pass(time.Minute)
			l.says("ichor unprotect demo "+silent, "group", demo+"/"+workers)
			l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalDeleteNodes,
				api.ScaleRequest{Origin: api.OriginAutoscaler, Nodes: []string{ready}}))
			l.pass(time.Minute)
			l.says("ichor unprotect demo "+ready, "group", demo+"/"+workers)
			if got := l.names(workers); !slices.Equal(got, all) {
				l.t.Fatalf("the worker nodes are %s, not %s", got, all)
			}

			cli.with("", exitNotFound, "unprotect demo "+silent+" another")
			cli.with("", 0, "unprotect demo "+silent, silent)
			l.await("the silent node is replaced", func() bool { return !slices.Contains(l.names(workers), silent) && l.unhealthy() == "" })
			l.floor[workers] = 1
			l.ichor("scale", demo+"/"+workers, "--to", "1", "--wait")
			l.wantServing(workers, ready)
		})
	}
}

func TestSurvivorsOutliveTheirGroups(t *testing.T) {
	afterCreation(t, "an orphan and a change", file{planes: 1, max: 3}, func(l *life) {
		l.loseOnlyPlane()
		l.world.AddOrphan(l.names(workers)[0])
		all := l.names(workers)
		l.ichor("scale", demo+"/"+workers, "--to", "3")
		l.await("a machine exists that has never been a node", func() bool { return len(l.names(workers)) > len(all) })
		l.losingResults([]string{"ListMachines", "UpdateRecord"}, func() { l.ichor("recover", demo, "--yes") })
		if got := l.record().Survivors.Nodes; !slices.Equal(got, all) {
			l.t.Fatalf("the survivors are %s, not %s", got, all)
		}
		since := len(l.world.Events())
		l.pass(time.Hour)
		for _, id := range l.record().GroupWorkflows {
			l.must(l.client.TerminateWorkflow(l.t.Context(), id, "", "by mistake"))
		}
		l.ichor("provision", "-f", "-")
		l.pass(5 * time.Minute)
		other := file{planes: 1, max: 3, flavor: 1}.String()
		if a := l.runWith(other, "apply", "-f", "-", "--yes"); a.code == 0 || !strings.Contains(a.out+a.errOut, "ichor unprotect demo") {
			l.t.Fatalf("a change that replaces them exits with %d:\n%s%s", a.code, a.out, a.errOut)
		}
		l.wantEvents(since, world.Deleted, 0)
		volumes{life: l}.with("", 0, "unprotect demo", all...)
		volumes{life: l}.with("", 0, "unprotect demo", "nothing was changed")
	})
}
