package workflows_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// sweeper has a machine with the tags of a group, which that group has not made.
type sweeper struct {
	*rig.Rig
	orphan string
}

func withOrphan(t *testing.T, group, mode string, f func(sweeper)) {
	t.Helper()
	rig.Test(t, func(r *rig.Rig) {
		r.Create(smallCluster)
		f(sweeper{r, r.World.AddOrphan(r.Machines(group)[0].Name)})
	}, "--sweep", mode, "--sweep-every", "240h", "--sweep-age", "10m")
}

// after lets time pass, and returns the result of a sweep by the schedule. The orphan has to exist unless that has deleted it.
func (s sweeper) after(d time.Duration) (out api.SweepResult) {
	s.T.Helper()
	time.Sleep(d)
	schedule := s.Client.ScheduleClient().GetHandle(s.T.Context(), cluster.SweepID("demo"))
	s.Must(schedule.Trigger(s.T.Context(), client.ScheduleTriggerOptions{}))
	described, err := schedule.Describe(s.T.Context())
	s.Must(err)
	started := described.Info.RecentActions[len(described.Info.RecentActions)-1].StartWorkflowResult
	s.Must(s.Wait(s.Client.GetWorkflow(s.T.Context(), started.WorkflowID, ""), &out))
	if deleted := s.Events(world.Deleted); slices.Equal(deleted, []string{s.orphan}) != out.Deleted || len(deleted) > 1 {
		s.T.Errorf("deleted %v: %+v", deleted, out)
	}
	return out
}

// A machine that belongs to no group for long enough is deleted, if the worker's settings say so. Control planes never are.
func TestSweepDeletesAfterTwoSweeps(t *testing.T) {
	for _, c := range []struct {
		group, mode string
		deleted     bool
	}{{"worker", "delete", true}, {"worker", "report", false}, {cluster.ControlPlaneGroup, "delete", false}} {
		withOrphan(t, c.group, "delete", func(s sweeper) {
			for _, d := range []time.Duration{0, 5 * time.Minute} {
				if out := s.after(d); len(out.Unclaimed) != 1 || len(out.Orphans) != 0 {
					t.Errorf("%+v, after %s: %+v", c, d, out)
				}
			}
			s.Worker.Stop() // the schedule has the settings of this one
			s.Flags = append(s.Flags, "--sweep", c.mode)
			s.StartWorker()
			if out := s.after(6 * time.Minute); len(out.Orphans) != 1 || out.Deleted != c.deleted {
				t.Errorf("%+v: %+v", c, out)
			}
		})
	}
}

// An orphan is due, but the sweep must not delete it.
func TestSweepDeletesOnlyWhatItKnows(t *testing.T) {
	for skipped, trouble := range map[string]func(sweeper){
		"disabled": func(s sweeper) {
			s.Worker.Stop()
			s.Flags = append(s.Flags, "--sweep", "off")
			s.StartWorker()
		},
		"group": func(s sweeper) { terminate(s.Rig, rig.Workers) },
		// Its groups may be creating machines, or ending.
		"deleting": func(s sweeper) { s.ChangeRecord(func(rec *cluster.Record) { rec.Phase = cluster.PhaseDeleting }) },
		// A worker that names no mode treats a group that does not answer like one without machines.
		"": func(s sweeper) {
			edit(s.Rig, "FindOrphans", func(_ rig.Call, out *sweep.FindOrphansResult) { out.Mode = "" })
		},
	} {
		withOrphan(t, "worker", "delete", func(s sweeper) {
			s.after(0)
			time.Sleep(11 * time.Minute)
			trouble(s)
			if out := s.after(0); out.Deleted || !strings.Contains(out.Skipped, skipped) || (len(out.Orphans) > 0) != (skipped == "") {
				t.Errorf("want %q: %+v", skipped, out)
			}
		})
	}
}
