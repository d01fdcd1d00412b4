package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Kind is what has happened.
type Kind string

// Kinds of events.
const (
	Created    Kind = "created"
	Deleted    Kind = "deleted"
	Rebooted   Kind = "rebooted"
	RolledBack Kind = "rolled back"
	ShutDown   Kind = "shut down"
	Installed  Kind = "installed"
	// Restarted is a reboot through the cloud.
	Restarted Kind = "restarted"
	// Applied, Staged and Tried are the ways in which a node gets a config that it does not have in that way yet.
	Applied  Kind = "applied"
	Staged   Kind = "staged"
	Tried    Kind = "tried"
	Cordoned Kind = "cordoned"
	Evicted  Kind = "evicted"
	// SteppedDown is the revocation of a Lease that it holds.
	SteppedDown Kind = "stepped down"
	// MemberAdded has no caller: control planes join etcd by themselves.
	MemberAdded   Kind = "joined etcd"
	MemberRemoved Kind = "left etcd"
	Restored      Kind = "restored etcd"
	// Pruned is the deletion of an object, whose name is in place of the machine's.
	Pruned Kind = "pruned"
	// RolledOut is the restart of a workload, whose name is in place of the machine's.
	RolledOut Kind = "rolled out"
)

// Caller is the activity that has made a call.
type Caller struct{ WorkflowID, RunID, WorkflowType, Activity string }

func callerOf(ctx context.Context) Caller {
	if !activity.IsActivity(ctx) {
		return Caller{}
	}
	i := activity.GetInfo(ctx)
	return Caller{i.WorkflowExecution.ID, i.WorkflowExecution.RunID, i.WorkflowType.Name, i.ActivityType.Name}
}

// Event is an act of Ichor. Faults are none.
type Event struct {
	At      time.Time
	Kind    Kind
	Cluster cluster.Ref
	// Machine is the name of the machine, and Alive whether it answered before the act.
	Machine string
	Alive   bool
	By      Caller
	// Begun is when the caller's run made its first call, and Drained when the latest drain of the node began; zero if it had none.
	Begun, Drained time.Time
	// Peers is how many machines its group had, without those that were being deleted.
	Peers int
	// Pod says that it ran a ready pod of the workload, EmptyDir that this had an emptyDir, and Volumes that the node had local volumes which nobody gave up.
	Pod, EmptyDir, Volumes bool
}

func (e Event) String() string {
	return fmt.Sprintf("%s %s: %s (%s of %s %s)", e.At.UTC().Format(time.DateTime), e.Machine, e.Kind, e.By.Activity, e.By.WorkflowType, e.By.WorkflowID)
}

// Events returns all events, oldest first.
func (w *World) Events() []Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.events)
}

func (w *World) note(by Caller, kind Kind, m *machine) Event {
	return w.noteNamed(by, kind, m.cluster(), m.Name)
}

// noteNamed notes an act on what has a name, which need not be a machine.
func (w *World) noteNamed(by Caller, kind Kind, of cluster.Ref, name string) Event {
	e := Event{
		At: time.Now(), Kind: kind, Cluster: of, Machine: name, By: by,
		Begun: w.firstCalls[by.RunID], Drained: w.drains[name].began, Volumes: len(w.pinned[name]) > 0 && !w.givenUp[name],
	}
	if m := firstOf(w.existing(), func(m *machine) bool { return m.Name == name }); m != nil {
		n := w.nodeObject(m)
		e.Alive, e.Pod = m.up(), n != nil && n.pod && m.healthy()
		e.EmptyDir = e.Pod && w.faults[PodsHaveEmptyDirs]
		e.Peers = count(w.machines, func(o *machine) bool {
			return o.of(m.Ref.Owner) && !o.gone && o.State != cloud.MachineDeleting && !w.isWrittenOff(o)
		})
	}
	w.events = append(w.events, e)
	return e
}

// called notes the first call of each run.
func (w *World) called(ctx context.Context) {
	if run := callerOf(ctx).RunID; w.firstCalls[run].IsZero() {
		w.firstCalls[run] = time.Now()
	}
}
