package nodegroup

import (
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// readiness watches nodes that have been ready, and notes those that are not any more.
type readiness struct {
	*group
	joins *joinWatch
	tasks *tasks

	watchingNodes bool
	// nodeStatus is what the last watch saw; nil until the first in this run.
	nodeStatus *watch.NodesSeen
	// monitorReport is the read for which the monitor has just woken the group.
	monitorReport *watch.MonitorReport
	// nodeWatchFailures counts failures in a row.
	nodeWatchFailures int
}

// isWatched reports whether the group watches and repairs its members, and keeps its min. That begins when all first members have been ready,
// or when some have and another is not expected any more.
func (g *group) isWatched() bool { return g.state.Settled || g.stalled }

// hasStalled reports whether a first member has failed, or is adopted and has had the time of a new one, beside one that has been ready.
func (g *group) hasStalled(now time.Time) bool {
	return g.replacesFirstNodes && len(g.readyNodeNames()) > 0 && slices.ContainsFunc(g.state.Members, func(m *api.Member) bool {
		return m.Origin == "" && (m.Phase == api.MemberFailed || m.Adopted && now.Sub(m.Accepted) > g.Timing().Provision)
	})
}

// watchReadyNodes starts the watch of nodes that have been ready.
func (w *readiness) watchReadyNodes() {
	if w.watchingNodes || !w.isWatched() || w.kubeTarget().None || len(w.readyNodeNames()) == 0 {
		return
	}
	w.watchingNodes = true
	every := w.watchInterval()
	workflow.GoNamed(w.tasks.untilNewRun, "nodes", func(ctx workflow.Context) {
		defer func() { w.watchingNodes, w.dirty = false, true }()
		w.watchBegan = workflow.Now(ctx)
		// The nodes have just been ready, and others may join soon.
		for again := runbook.Sleep(ctx, every, "read the state of ready nodes again") == nil; again; {
			again = w.readNodes(ctx, every)
		}
	})
}

// readNodes reads the ready nodes, and rests if they are unchanged and the monitor follows the group. It reports whether the next read is due
// at once.
func (w *readiness) readNodes(ctx workflow.Context, every time.Duration) bool {
	nodes := w.readyNodeNames()
	if len(nodes) == 0 {
		return false
	}
	in := w.watchInput(nodes)
	ctx, stop := workflow.WithCancel(ctx)
	defer stop()
	opts := w.Short("watch the ready nodes of " + w.in.Group)
	opts.ScheduleToCloseTimeout, opts.WaitForCancellation = maxRunAge, false
	opts.RetryPolicy = &temporal.RetryPolicy{InitialInterval: every, BackoffCoefficient: 1}
	read := in
	read.First, w.monitorReport = w.monitorReport, nil
	watching, known := workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, opts), runbook.A.Watch.WatchNodes, read), w.state.Generation
	outdated := func() bool { return w.state.Generation != known && w.readyNodesChanged(nodes) }
	if err := workflow.Await(ctx, func() bool { return watching.IsReady() || outdated() }); err != nil || !watching.IsReady() {
		return false // the next watch begins with the current nodes
	}
	var out watch.NodesSeen
	switch err := watching.Get(ctx, &out); {
	case err == nil && out.Unchanged:
		if w.nodeWatchFailures = 0; !in.Known.Silent {
			w.state.Read = workflow.Now(ctx)
		}
		if out.Publish {
			publishHealthy(ctx, w.group)
		}
		return out.Monitored && !outdated() && w.rest(ctx, in, outdated) && !outdated()
	case err == nil:
		w.nodeWatchFailures = 0
		w.handleNodeStatus(ctx, in, out)
		if names := w.replaceEnding(workflow.Now(ctx), out.Ending); len(names) > 0 {
			workflow.GetLogger(ctx).Info("the cloud takes back spot machines", "cluster", w.in.Cluster.Name, "group", w.in.Group, "nodes", names)
		}
	case temporal.IsCanceledError(err): // the run ends, which says nothing about the nodes
	case runbook.KindOf(err) != fault.NotYet && !runbook.NoWorkerAnswered(err):
		w.nodeWatchFailures++
		// An error counts as a Kubernetes API that cannot be read.
		workflow.GetLogger(ctx).Warn("the nodes cannot be read", "cluster", w.in.Cluster.Name, "group", w.in.Group, "error", runbook.MessageOf(err))
		unread := in.Known
		unread.Silent, unread.Store = true, ""
		w.handleNodeStatus(ctx, in, unread)
		_ = runbook.Sleep(ctx, w.retryDelay(w.nodeWatchFailures), "read the nodes again after a failure") // the next watch begins even after an error
	}
	return false
}

func (w *readiness) watchInput(nodes []string) watch.WatchNodesInput {
	in := watch.WatchNodesInput{
		Cluster: w.in.Cluster, Group: w.in.Group, Kube: w.kubeTarget(), Prefix: w.nodeNamePrefix(), Nodes: nodes,
		Known: w.lastNodeStatus(nodes), Etcd: w.in.Role == cluster.RoleControlPlane && w.in.Standalone == nil,
	}
	if in.Spot = w.spotMachines(nodes); in.Spot != nil || w.in.Cloud.HasPool() {
		in.Cloud = w.in.Cloud
	}
	if w.in.Standalone == nil {
		in.Addresses, in.Names, in.IDs = w.machinesOf(nodes)
	}
	return in
}

// machinesOf returns the addresses of ready nodes, in their order, and their whole names and machine ids unless all names are generated.
func (w *readiness) machinesOf(nodes []string) (addresses, names, ids []string) {
	addresses, names, ids = make([]string, len(nodes)), make([]string, len(nodes)), make([]string, len(nodes))
	generated, prefix := true, w.nodeNamePrefix()
	for _, m := range w.state.Members {
		if i, found := slices.BinarySearch(nodes, strings.TrimPrefix(m.Name, prefix)); found && m.Phase == api.MemberReady && !m.Kept {
			addresses[i], names[i], ids[i], generated = m.Address, m.Name, m.ID, generated && m.Name == prefix+m.ID
		}
	}
	if generated {
		return addresses, nil, nil
	}
	return addresses, names, ids
}

// readyNodesChanged reports whether the list of ready nodes differs from nodes and no
// member is joining. Otherwise a group that grows by a hundred nodes would restart the
// watch a hundred times.
func (w *readiness) readyNodesChanged(nodes []string) bool {
	return !w.joins.watchingJoins && !w.hasCreatesInFlight() && !slices.Equal(nodes, w.readyNodeNames())
}

// lastNodeStatus is the result of the last watch, limited to these nodes. The first one in
// a run is derived from the members.
func (w *readiness) lastNodeStatus(nodes []string) watch.NodesSeen {
	if w.nodeStatus == nil {
		w.nodeStatus = &watch.NodesSeen{
			Silent: !w.state.Silent.IsZero(), Store: w.state.Store, Receivers: w.state.Receivers, Holds: w.state.Holds, Observations: w.state.Observations,
		}
		for _, m := range w.state.Members {
			if !m.NotReady.IsZero() {
				w.nodeStatus.Down = append(w.nodeStatus.Down, strings.TrimPrefix(m.Name, w.nodeNamePrefix()))
			}
		}
		slices.Sort(w.nodeStatus.Down)
	}
	out := *w.nodeStatus
	gone := func(name string) bool { return !slices.Contains(nodes, name) }
	out.Down, out.Ending = slices.DeleteFunc(slices.Clone(out.Down), gone), slices.DeleteFunc(slices.Clone(out.Ending), gone)
	return out
}

// handleNodeStatus records which nodes are ready. If a node is not ready or the Kubernetes
// API cannot be read, it requests a comparison with the cloud.
func (w *readiness) handleNodeStatus(ctx workflow.Context, in watch.WatchNodesInput, out watch.NodesSeen) {
	now, log := workflow.Now(ctx), workflow.GetLogger(ctx)
	w.nodeStatus, w.state.Observations = &out, out.Observations
	w.noteStore(out)
	switch {
	case out.Silent && w.state.Silent.IsZero():
		w.state.Silent = now
		w.compareSoon(now)
		log.Warn("the Kubernetes API cannot be read", "cluster", w.in.Cluster.Name, "group", w.in.Group)
	case !out.Silent && !w.state.Silent.IsZero():
		w.state.Silent = time.Time{}
		w.compareAfterReturn(ctx)
		log.Info("the Kubernetes API can be read again", "cluster", w.in.Cluster.Name, "group", w.in.Group)
	}
	if out.Silent {
		return // unknown which nodes are ready
	}
	w.state.Read, w.state.Holds, w.state.HoldsSeen = now, out.Holds, time.Time{}
	if len(out.Holds) > 0 {
		w.state.HoldsSeen = now
	}
	for _, m := range w.state.Members {
		name := strings.TrimPrefix(m.Name, w.nodeNamePrefix())
		switch is, was := slices.Contains(out.Down, name), slices.Contains(in.Known.Down, name); {
		case m.Phase != api.MemberReady || inTurn(w.group, now, m, is):
		case is && m.NotReady.IsZero():
			w.markNotReady(ctx, m, nodeNotReady)
			w.compareSoon(now)
		case was && !is:
			w.clearNotReady(ctx, m)
			w.compareAfterReturn(ctx)
		}
	}
}

// compareAfterReturn requests a comparison with the cloud for machines that are back: those that were stopped may have new addresses.
func (w *readiness) compareAfterReturn(ctx workflow.Context) {
	if runbook.Since(ctx, runbook.Release3) {
		w.compareSoon(workflow.Now(ctx))
	}
}

// noteStore records whether the store can be read, and who is told if it cannot.
func (w *readiness) noteStore(out watch.NodesSeen) {
	w.state.Store, w.state.Receivers = out.Store, out.Receivers
}

// nodeNotReady is the note of a member whose node is not ready.
const nodeNotReady = "the node is not Ready"

func (w *readiness) markNotReady(ctx workflow.Context, m *api.Member, why string) {
	if m.NotReady.IsZero() {
		m.NotReady = workflow.Now(ctx)
		workflow.GetLogger(ctx).Warn("a node is not ready", "cluster", w.in.Cluster.Name, "group", w.in.Group, "node", m.Name, "reason", why)
	}
	w.setPhase(workflow.Now(ctx), m.ID, m.Phase, why)
}

// confirmNotReady requests another comparison while only the last ones have found a node not ready. If it is ready again before the watch
// of the nodes has seen that, the watch reports no change.
func (w *readiness) confirmNotReady(ctx workflow.Context, m *api.Member) {
	watched := w.nodeStatus != nil && slices.Contains(w.nodeStatus.Down, strings.TrimPrefix(m.Name, w.nodeNamePrefix()))
	if now := workflow.Now(ctx); !watched && now.Sub(m.NotReady) < 2*w.watchInterval() {
		w.compareSoon(now)
	}
}

// markDown makes adopted worker nodes count as having been ready, so that the group settles without them and RepairNodes looks after them.
func (w *readiness) markDown(ctx workflow.Context, ids []string) {
	if len(ids) == 0 || w.in.Role != cluster.RoleWorker {
		return
	}
	for _, m := range w.state.Members {
		if m.Adopted && m.Counted() && slices.Contains(ids, m.ID) {
			w.joins.handleNodeReady(workflow.Now(ctx), m)
			w.markNotReady(ctx, m, "it has not answered since the recovery")
			m.Survivor = true
		}
	}
}

// markStarted records that a machine which had been stopped runs again.
func (w *readiness) markStarted(m *api.Member) {
	if m.CloudState == cloud.MachineStopped {
		m.CloudState = cloud.MachineRunning
	}
}

func (w *readiness) clearNotReady(ctx workflow.Context, m *api.Member) {
	if m.NotReady.IsZero() {
		return
	}
	w.markStarted(m)
	m.NotReady, m.Survivor = time.Time{}, false
	w.setPhase(workflow.Now(ctx), m.ID, m.Phase, "")
	if w.watchesTurns {
		noteLease(w.group, m)
	}
	workflow.GetLogger(ctx).Info("a node is ready again", "cluster", w.in.Cluster.Name, "group", w.in.Group, "node", m.Name)
}
