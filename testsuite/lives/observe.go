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

// Operations are the runs that have held the lock of the cluster, oldest first.
func (l *Life) Operations() []temporal.Run {
	id := cluster.LifecycleID(Demo)
	return slices.DeleteFunc(l.Temporal.Runs(), func(r temporal.Run) bool { return r.ID != id })
}

func (l *Life) Latest() temporal.Run {
	all := l.Operations()
	if len(all) == 0 {
		return temporal.Run{}
	}
	return all[len(all)-1]
}

func (l *Life) Busy() bool { return api.Running(l.Latest().Status) }

func (l *Life) Idle() bool { return !l.Busy() }

// origin returns the source that has started a run, with its file. It is empty for the runs of people.
func (l *Life) origin(r temporal.Run) (source string, f File) {
	if r.Type != api.TypeApplyCluster {
		return "", f
	}
	var in api.ApplyInput
	l.Must(l.Options.DataConverter.FromPayloads(l.Temporal.History(r.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetInput(), &in))
	if in.Origin == nil {
		return "", f
	}
	return in.Origin.Source, l.Commits[in.Origin.Commit]
}

// Failure returns the message of a run that has failed.
func (l *Life) Failure(r temporal.Run) string {
	return l.LastEvent(r).GetWorkflowExecutionFailedEventAttributes().GetFailure().GetMessage()
}

func (l *Life) LastEvent(r temporal.Run) *historypb.HistoryEvent {
	if events := l.Temporal.History(r.RunID); len(events) > 0 {
		return events[len(events)-1]
	}
	return nil
}

// IsMet reports whether a run of ApplyCluster has completed, and has seen the cluster as its file says.
func (l *Life) IsMet(r temporal.Run) bool {
	if r.Type != api.TypeApplyCluster || r.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
		return false
	}
	var result api.ApplyResult
	l.Must(l.Options.DataConverter.FromPayloads(l.LastEvent(r).GetWorkflowExecutionCompletedEventAttributes().GetResult(), &result))
	return result.IsMet()
}

// Progress asks the running change how far it is. Other operations have no answer.
func (l *Life) Progress() (s api.UpgradeStatus) {
	if run := l.Latest(); l.Busy() && (run.Type == api.TypeApplyCluster || run.Type == api.TypeRollingUpgrade) {
		if v, err := l.Client.QueryWorkflow(l.T.Context(), run.ID, run.RunID, api.QueryUpgrade); err == nil {
			l.Must(v.Get(&s))
		}
	}
	return s
}

// LostGroups are the workflows of recorded groups that do not run.
func (l *Life) LostGroups() []string {
	runs := l.Temporal.Runs()
	return slices.DeleteFunc(l.Record().GroupWorkflows, func(id string) bool {
		return slices.ContainsFunc(runs, func(r temporal.Run) bool { return r.ID == id && r.Closed.IsZero() })
	})
}

// Source returns what fleet has found, and the state of the cluster in it.
func (l *Life) Source() (status gitops.SourceStatus, c gitops.FollowedCluster) {
	if !l.Followed {
		return status, c
	}
	src, err := l.World.Observed().Sources().Get(l.T.Context(), Fleet)
	l.Must(err)
	status, err = l.World.Observed().Sources().Status(l.T.Context(), src)
	l.Must(err)
	if len(status.Clusters) > 0 {
		c = status.Clusters[0]
	}
	return status, c
}

func (l *Life) State() gitops.FollowState {
	_, c := l.Source()
	return c.State
}

func (l *Life) Record() cluster.Record {
	rec, _, err := l.World.Observed().Record(l.T.Context(), Demo)
	if !fault.Is(err, fault.NotFound) {
		l.Must(err)
	}
	return rec
}

// OwnMachines leaves out those of the siblings in a life with waves, and ownEvents their events.
func (l *Life) OwnMachines() []world.Machine {
	return slices.DeleteFunc(l.World.Machines(), func(m world.Machine) bool { return l.waves != nil && m.Cluster.Name != Demo })
}

func (l *Life) ownEvents() []world.Event {
	return slices.DeleteFunc(l.World.Events(), func(e world.Event) bool { return l.waves != nil && e.Cluster.Name != Demo })
}

// Machines returns those of a group that have not died.
func (l *Life) Machines(group string) []world.Machine {
	return slices.DeleteFunc(l.OwnMachines(), func(m world.Machine) bool { return m.Group != group || l.Dead[m.Name] })
}

func (l *Life) Sizes() map[string]int {
	out := map[string]int{}
	for _, g := range groups {
		out[g] = len(l.Machines(g))
	}
	return out
}

// GroupOf returns the group in the name of a machine.
func GroupOf(machine string) string { return strings.Split(machine, "-")[1] }
