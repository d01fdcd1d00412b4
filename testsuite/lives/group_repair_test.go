package lives

import (
	"slices"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestGroupOfControlPlanesIsRepaired(t *testing.T) {
	byHand(t, file{planes: 3, max: 3, repairsPlanes: true}, func(l *life) {
		l.say("A control plane hangs, and Ichor replaces it without a command.")
		lost := l.names(planes)[0]
		l.dies(lost, l.world.Kill)
		l.await("it is replaced", func() bool {
			run := l.latest()
			return run.Type == api.TypeReplaceNode && run.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
		})
		l.wantGroupOfPlanesWithout(lost)

		l.repairGroupsWhileAnUpgradeWaits()
		l.ichor("cancel", demo)
		l.delete()
	})
}

// repairGroupsWhileAnUpgradeWaits has an upgrade that waits for an approval replace a worker node for a command, and a control plane
// for the repair. After each it continues as new.
func (l *life) repairGroupsWhileAnUpgradeWaits() {
	// waits waits until the upgrade has continued as new so many times, and waits again.
	waits := func(continued int) (s api.UpgradeStatus) {
		l.t.Helper()
		l.await("the upgrade waits", func() bool {
			run := l.latest()
			if run.Type != api.TypeRollingUpgrade || l.idle() {
				l.t.Fatalf("%s is %s: %s", run.Type, run.Status, l.failure(run))
			}
			v, err := l.client.QueryWorkflow(l.t.Context(), run.ID, run.RunID, api.QueryUpgrade)
			l.must(err)
			s = api.UpgradeStatus{}
			l.must(v.Get(&s))
			former := slices.DeleteFunc(l.operations(), func(r temporal.Run) bool { return r.Status != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW })
			return len(former) == continued && s.TakesReplacement && len(s.Replacements) == 0
		})
		return s
	}
	l.ichor("upgrade", demo, "--talos", talosVersions[2], "--approve", "node", "--detach")
	waits(0)

	worker := l.names(workers)[0]
	volumes{life: l}.with("", 0, "replace demo "+worker, "replaces "+worker)
	waits(1)

	lost := l.names(planes)[0]
	l.dies(lost, l.world.Kill)
	if nodes := waits(2).Nodes; len(nodes) == 0 || slices.ContainsFunc(nodes, func(n api.NodeRoll) bool { return n.Name == lost }) {
		l.t.Fatalf("after the repair of %s the upgrade has the nodes %+v", lost, nodes)
	}
	l.wantGroupOfPlanesWithout(lost)
}

// wantGroupOfPlanesWithout wants the same three control planes in the cloud, etcd, Kubernetes, the record and their group. No group has failed.
func (l *life) wantGroupOfPlanesWithout(lost string) {
	l.t.Helper()
	want, got := l.names(planes), map[string][]string{"etcd": nil, "Kubernetes": nil, "the record": nil, "the group": nil}
	if len(want) != 3 || slices.Contains(want, lost) {
		l.t.Fatalf("the control planes are %v, without a replacement of %s", want, lost)
	}
	for _, m := range l.machines(planes) {
		if m.Ready && m.EtcdMember {
			got["etcd"] = append(got["etcd"], m.Name)
		}
	}
	for name := range l.world.NodeObjects(demo) {
		if groupOf(name) == planes {
			got["Kubernetes"] = append(got["Kubernetes"], name)
		}
	}
	for _, n := range l.record().ControlPlanes {
		got["the record"] = append(got["the record"], n.Name)
	}
	for _, m := range l.statusOfGroup(planes).Members {
		got["the group"] = append(got["the group"], m.Name)
	}
	for where, names := range got {
		if slices.Sort(names); !slices.Equal(names, want) {
			l.t.Fatalf("%s has %v, want %v", where, names, want)
		}
	}
	for _, g := range []string{planes, workers} {
		if f := l.statusOfGroup(g).Failure; f != nil {
			l.t.Fatalf("group %s has failed: %s", g, f.Message)
		}
	}
}
