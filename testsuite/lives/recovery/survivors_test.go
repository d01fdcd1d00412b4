package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// The restored etcd lists no volume on any node, which proves nothing about their disks.
func TestSurvivorsAreProtected(t *testing.T) {
	const restore, recovery = "restore demo --snapshot latest --yes", "recover demo --yes"
	for name, tc := range map[string]struct {
		lose    func(*lives.Life)
		command string
	}{
		"restore":                  {(*lives.Life).LoseOnlyPlane, restore},
		"recover without Temporal": {func(l *lives.Life) { l.LoseControlPlanes() }, recovery},
		"restore with adopted nodes": {func(l *lives.Life) {
			l.LoseControlPlanes()
			l.Ichor("provision", "-f", "-")
		}, restore},
	} {
		lives.AfterCreation(t, name, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
			cli, all := lives.Volumes{Life: l}, l.Names(lives.Workers)
			silent, ready := all[0], all[1]
			l.Dies(silent, l.World.Kill)
			tc.lose(l)
			cli.With("", 0, tc.command, "ichor replace demo "+silent, strings.Join(all, ", "), "run: ichor unprotect demo")
			l.Pass(20 * time.Minute)
			l.Await("its repair is due, and held", func() bool { return strings.Contains(l.Run("status", lives.Demo).Out, "ichor unprotect demo "+silent) })
			l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "1")
			l.Pass(time.Minute)
			l.Says("ichor unprotect demo "+silent, "group", lives.Demo+"/"+lives.Workers)
			l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalDeleteNodes,
				api.ScaleRequest{Origin: api.OriginAutoscaler, Nodes: []string{ready}}))
			l.Pass(time.Minute)
			l.Says("ichor unprotect demo "+ready, "group", lives.Demo+"/"+lives.Workers)
			if got := l.Names(lives.Workers); !slices.Equal(got, all) {
				l.T.Fatalf("the worker nodes are %s, not %s", got, all)
			}

			cli.With("", lives.ExitNotFound, "unprotect demo "+silent+" another")
			cli.With("", 0, "unprotect demo "+silent, silent)
			l.Await("the silent node is replaced", func() bool { return !slices.Contains(l.Names(lives.Workers), silent) && l.Unhealthy() == "" })
			l.Floor[lives.Workers] = 1
			l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "1", "--wait")
			l.WantServing(lives.Workers, ready)
		})
	}
}

func TestSurvivorsOutliveTheirGroups(t *testing.T) {
	lives.AfterCreation(t, "an orphan and a change", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.LoseOnlyPlane()
		l.World.AddOrphan(l.Names(lives.Workers)[0])
		all := l.Names(lives.Workers)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
		l.Await("a machine exists that has never been a node", func() bool { return len(l.Names(lives.Workers)) > len(all) })
		l.LosingResults([]string{"ListMachines", "UpdateRecord"}, func() { l.Ichor("recover", lives.Demo, "--yes") })
		if got := l.Record().Survivors.Nodes; !slices.Equal(got, all) {
			l.T.Fatalf("the survivors are %s, not %s", got, all)
		}
		since := len(l.World.Events())
		l.Pass(time.Hour)
		for _, id := range l.Record().GroupWorkflows {
			l.Must(l.Client.TerminateWorkflow(l.T.Context(), id, "", "by mistake"))
		}
		l.Ichor("provision", "-f", "-")
		l.Pass(5 * time.Minute)
		other := lives.File{Planes: 1, Max: 3, Flavor: 1}.String()
		if a := l.RunWith(other, "apply", "-f", "-", "--yes"); a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, "ichor unprotect demo") {
			l.T.Fatalf("a change that replaces them exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		l.WantEvents(since, world.Deleted, 0)
		lives.Volumes{Life: l}.With("", 0, "unprotect demo", all...)
		lives.Volumes{Life: l}.With("", 0, "unprotect demo", "nothing was changed")
	})
}
