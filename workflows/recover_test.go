package workflows_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// lose backs the cluster up, and loses its control plane and its groups. The result recovers it.
func lose(r *rig.Rig) (recovery func() (api.RecoverResult, error)) {
	stored, err := rig.Run[api.BackupResult](r, "by-command", api.TypeBackupCluster, api.BackupInput{Cluster: "demo"})
	r.Must(err)
	terminate(r, rig.Planes, rig.Workers)
	r.World.Vanish(r.Machines(cluster.ControlPlaneGroup)[0].Name)
	return func() (api.RecoverResult, error) {
		return rig.Run[api.RecoverResult](r, rig.Lock, api.TypeRecoverCluster, api.RecoverInput{Cluster: "demo", Key: stored.Backup.Key})
	}
}

// A recovery ends with all nodes, also with the worker nodes whose machines were not lost.
func TestRecoverBringsLeftWorkersBack(t *testing.T) {
	for name, c := range map[string]struct {
		// newer says that it has joined after the backup, so that Kubernetes does not know it. staged says that its config needs a reboot.
		newer, moved, staged, dead bool
		want                       string
	}{
		"older than the backup":         {},
		"newer than the backup":         {newer: true, want: "RebootNode"},
		"it has the former endpoint":    {moved: true, want: "ApplyMachineConfig"},
		"its config needs a reboot":     {moved: true, staged: true, want: "ApplyMachineConfig RebootNode"},
		"it is dead, and people repair": {dead: true},
	} {
		t.Run(name, func(t *testing.T) {
			rig.Test(t, func(r *rig.Rig) {
				r.Create(rig.Spec(1, "min: 1, max: 5, count: 1, repair: never"))
				node, recovery := r.Machines("worker")[0].Name, lose(r)
				if c.dead {
					r.World.Kill(node)
				}
				edit(r, "ObserveNodes", func(_ rig.Call, out *talosact.ObserveNodesResult) {
					if out.Missing = nil; c.newer {
						out.Missing = []string{node}
					}
					for i := 0; i < len(out.Nodes) && c.moved; i++ {
						out.Nodes[i].WantSHA256 = "another"
					}
				})
				edit(r, "ApplyMachineConfig", func(_ rig.Call, out *talosact.ApplyConfigResult) { out.Staged = c.staged })
				out, err := recovery()
				r.Must(err)
				var did []string
				for _, call := range r.Calls("ApplyMachineConfig", "RebootNode", "ReplaceMember") {
					did = append(did, call.Name)
				}
				if strings.Join(did, " ") != c.want || out.Nodes != 2 || strings.Contains(out.Message, "run: ichor replace demo "+node) != c.dead ||
					strings.Contains(out.Message, "A change is not finished") || len(r.Events(world.Deleted)) > 0 {
					t.Errorf("it has called %v, want %q: %+v", did, c.want, out)
				}
			})
		})
	}
}

func TestRecoverTellsOfAnUnfinishedChange(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		r.ChangeRecord(func(rec *cluster.Record) { rec.VersionsAhead.APIServer = "v1.36.3" })
		out, err := lose(r)()
		if _, advice, _ := strings.Cut(out.Message, "A change is not finished"); !strings.Contains(advice, "ichor upgrade demo --kubernetes v1.36.3") {
			t.Errorf("%s, %v", out.Message, err)
		}
	})
}

// A cluster that is half deleted stays so: who recovers it learns at once what to type.
func TestRecoverOfAHalfDeletedClusterFailsAtOnce(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		recovery := lose(r)
		r.ChangeRecord(func(rec *cluster.Record) { rec.Phase = cluster.PhaseDeleting })
		_, err := recovery()
		if wantError(r, err, fault.Conflict, "ichor delete demo"); len(r.Calls("ReopenRecord")) > 1 {
			t.Errorf("%d attempts", len(r.Calls("ReopenRecord")))
		}
	})
}
