package lives

import (
	"slices"
	"strings"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// operations are the runs that have held the lock of the cluster, oldest first.
func (l *life) operations() []temporal.Run {
	id := cluster.LifecycleID(demo)
	return slices.DeleteFunc(l.temporal.Runs(), func(r temporal.Run) bool { return r.ID != id })
}

func (l *life) latest() temporal.Run {
	all := l.operations()
	if len(all) == 0 {
		return temporal.Run{}
	}
	return all[len(all)-1]
}

func (l *life) busy() bool { return api.Running(l.latest().Status) }

func (l *life) idle() bool { return !l.busy() }

// origin returns the source that has started a run, with its file. It is empty for the runs of people.
func (l *life) origin(r temporal.Run) (source string, f file) {
	if r.Type != api.TypeApplyCluster {
		return "", f
	}
	var in api.ApplyInput
	l.must(l.options.DataConverter.FromPayloads(l.temporal.History(r.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetInput(), &in))
	if in.Origin == nil {
		return "", f
	}
	return in.Origin.Source, l.commits[in.Origin.Commit]
}

// failure returns the message of a run that has failed.
func (l *life) failure(r temporal.Run) string {
	return l.lastEvent(r).GetWorkflowExecutionFailedEventAttributes().GetFailure().GetMessage()
}

func (l *life) lastEvent(r temporal.Run) *historypb.HistoryEvent {
	if events := l.temporal.History(r.RunID); len(events) > 0 {
		return events[len(events)-1]
	}
	return nil
}

// isMet reports whether a run of ApplyCluster has completed, and has seen the cluster as its file says.
func (l *life) isMet(r temporal.Run) bool {
	if r.Type != api.TypeApplyCluster || r.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
		return false
	}
	var result api.ApplyResult
	l.must(l.options.DataConverter.FromPayloads(l.lastEvent(r).GetWorkflowExecutionCompletedEventAttributes().GetResult(), &result))
	return result.IsMet()
}

// progress asks the running change how far it is. Other operations have no answer.
func (l *life) progress() (s api.UpgradeStatus) {
	if run := l.latest(); l.busy() && (run.Type == api.TypeApplyCluster || run.Type == api.TypeRollingUpgrade) {
		if v, err := l.client.QueryWorkflow(l.t.Context(), run.ID, run.RunID, api.QueryUpgrade); err == nil {
			l.must(v.Get(&s))
		}
	}
	return s
}

// lostGroups are the workflows of recorded groups that do not run.
func (l *life) lostGroups() []string {
	runs := l.temporal.Runs()
	return slices.DeleteFunc(l.record().GroupWorkflows, func(id string) bool {
		return slices.ContainsFunc(runs, func(r temporal.Run) bool { return r.ID == id && r.Closed.IsZero() })
	})
}

// source returns what fleet has found, and the state of the cluster in it.
func (l *life) source() (status gitops.SourceStatus, c gitops.FollowedCluster) {
	if !l.followed {
		return status, c
	}
	src, err := l.world.Observed().Sources().Get(l.t.Context(), fleet)
	l.must(err)
	status, err = l.world.Observed().Sources().Status(l.t.Context(), src)
	l.must(err)
	if len(status.Clusters) > 0 {
		c = status.Clusters[0]
	}
	return status, c
}

func (l *life) state() gitops.FollowState {
	_, c := l.source()
	return c.State
}

func (l *life) record() cluster.Record {
	rec, _, err := l.world.Observed().Record(l.t.Context(), demo)
	if !fault.Is(err, fault.NotFound) {
		l.must(err)
	}
	return rec
}

// ownMachines leaves out those of the siblings in a life with waves, and ownEvents their events.
func (l *life) ownMachines() []world.Machine {
	return slices.DeleteFunc(l.world.Machines(), func(m world.Machine) bool { return l.waves != nil && m.Cluster.Name != demo })
}

func (l *life) ownEvents() []world.Event {
	return slices.DeleteFunc(l.world.Events(), func(e world.Event) bool { return l.waves != nil && e.Cluster.Name != demo })
}

// machines returns those of a group that have not died.
func (l *life) machines(group string) []world.Machine {
	return slices.DeleteFunc(l.ownMachines(), func(m world.Machine) bool { return m.Group != group || l.dead[m.Name] })
}

func (l *life) sizes() map[string]int {
	out := map[string]int{}
	for _, g := range groups {
		out[g] = len(l.machines(g))
	}
	return out
}

// groupOf returns the group in the name of a machine.
func groupOf(machine string) string { return strings.Split(machine, "-")[1] }
