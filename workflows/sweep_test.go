package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	sweepact "github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/sweep"
)

// sweep runs one sweep after another one that returned before.
func runSweep(t *testing.T, w *fakeWorld, mode wire.SweepMode, before *api.SweepResult) api.SweepResult {
	t.Helper()
	w.sweeps = mode
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.SweepID("demo"))
		if before != nil {
			last := *before
			last.Since = map[string]time.Time{}
			for id, at := range before.Since {
				last.Since[id] = at.Add(-time.Hour)
			}
			env.SetLastCompletionResult(last)
		}
		// The worker uses its own settings, not the older ones of the schedule.
		env.ExecuteWorkflow(sweep.SweepOrphans,
			api.SweepInput{Cluster: w.record.Ref, Settings: wire.SweepSettings{Mode: wire.SweepDelete, Age: time.Nanosecond}})
		return env
	})
	var out api.SweepResult
	if err := env.GetWorkflowResult(&out); err != nil {
		t.Fatal(err)
	}
	return out
}

// A machine that belongs to no group is deleted after two sweeps, if the worker's settings say so. Control
// planes are never deleted.
func TestSweepDeletesAfterTwoSweeps(t *testing.T) {
	for role, left := range map[cluster.Role]int{cluster.RoleWorker: 4, cluster.RoleControlPlane: 5} {
		t.Run(string(role), func(t *testing.T) {
			w := newFakeWorld()
			provisionDemo(t, w, nil)
			w.change(func() {
				orphan := slices.IndexFunc(w.machines, func(m cloud.Machine) bool { return m.Role == role })
				for i, m := range w.machines {
					if i != orphan {
						w.objects["claims"] += m.Ref.Cloud + " "
					}
				}
			})
			first := runSweep(t, w, wire.SweepDelete, nil)
			if len(first.Unclaimed) != 1 || len(first.Orphans) != 0 || len(w.machines) != 5 {
				t.Errorf("first sweep: %+v, %d machines", first, len(w.machines))
			}
			soon := first
			soon.Since = map[string]time.Time{}
			for id, at := range first.Since {
				soon.Since[id] = at.Add(30 * time.Minute)
			}
			if early := runSweep(t, w, wire.SweepDelete, &soon); len(early.Unclaimed) != 1 || len(early.Orphans) != 0 || len(w.machines) != 5 {
				t.Errorf("after half of the time: %+v, %d machines", early, len(w.machines))
			}
			told := runSweep(t, w, wire.SweepReport, &first)
			if len(told.Orphans) != 1 || told.Deleted || len(w.machines) != 5 {
				t.Errorf("dry run: %+v, %d machines", told, len(w.machines))
			}
			if off := runSweep(t, w, wire.SweepOff, &first); off.Skipped == "" || len(w.machines) != 5 {
				t.Errorf("switched off: %+v, %d machines", off, len(w.machines))
			}
			second := runSweep(t, w, wire.SweepDelete, &first)
			if len(second.Orphans) != 1 || second.Deleted != (left == 4) || len(w.machines) != left {
				t.Errorf("second sweep: %+v, %d machines", second, len(w.machines))
			}
		})
	}
}

// During a rolling update an older worker may run the sweep. It treats a group that does not answer like
// one without machines, so its orphans are only reported.
func TestSweepOfAnOlderWorkerDeletesNothing(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.SweepID("demo"))
		env.OnActivity("FindOrphans", mock.Anything, mock.Anything).Return(sweepact.FindOrphansResult{Unclaimed: []string{"x"}, Orphans: w.machines}, nil)
		env.ExecuteWorkflow(sweep.SweepOrphans, api.SweepInput{Cluster: w.record.Ref, Settings: wire.SweepSettings{Mode: wire.SweepDelete}})
		return env
	})
	var out api.SweepResult
	if err := env.GetWorkflowResult(&out); err != nil {
		t.Fatal(err)
	}
	if out.Deleted || len(out.Orphans) != 5 || len(w.machines) != 5 {
		t.Errorf("sweep: %+v, %d machines", out, len(w.machines))
	}
}

func TestSweepSkipsWhatItCannotRead(t *testing.T) {
	w := newFakeWorld()
	provisionDemo(t, w, nil)
	w.change(func() {
		w.inject = func(op string, _ int) (error, error) {
			if op == "claims" {
				return fault.New(fault.Unavailable, op, "no worker"), nil
			}
			return nil, nil
		}
	})
	out := runSweep(t, w, wire.SweepDelete, &api.SweepResult{Unclaimed: []string{w.machines[0].Ref.Cloud}})
	if out.Skipped == "" || len(out.Orphans) != 0 || len(w.machines) != 5 {
		t.Errorf("sweep: %+v, %d machines", out, len(w.machines))
	}
	// Groups of a cluster that is not ready may be creating machines, or ending.
	w.change(func() { w.inject, w.record.Phase = nil, cluster.PhaseDeleting })
	if out := runSweep(t, w, wire.SweepDelete, &api.SweepResult{Unclaimed: []string{w.machines[0].Ref.Cloud}}); !strings.Contains(out.Skipped,
		"deleting") || len(out.Unclaimed) > 0 {
		t.Errorf("of a cluster that is being deleted: %+v", out)
	}
}
