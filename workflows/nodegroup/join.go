package nodegroup

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// joinWatch watches new machines until their nodes are ready.
type joinWatch struct {
	*group
	replacer *replacer
	template *nodeTemplate

	watchingJoins bool
	// stopJoinWatch ends the running watch, so that a new one includes new members.
	stopJoinWatch workflow.CancelFunc
	// joinWatchFailures counts failures in a row.
	joinWatchFailures int
	// unchangedWatches counts watches in a row that saw no change.
	unchangedWatches int
	// nodesUnreadable says that the last watch could not read nodes.
	nodesUnreadable bool
}

// joiningMembers describes the members whose machine starts or whose node is not ready yet.
func (w *joinWatch) joiningMembers(now time.Time) []wire.MemberFact {
	return w.memberFacts(func(m *api.Member) wire.MemberFact {
		return wire.MemberFact{
			ID: m.ID, CloudID: m.CloudID, Name: m.Name, State: m.CloudState, Public: m.Address, Private: m.Private,
			ProviderID: m.ProviderID, Joined: m.Phase == api.MemberJoined,
			// A kept or leased member stays without its machine, so that report would end every watch at once.
			Fresh: w.createdRecently(m, now) || m.Kept || m.Lease != nil,
		}
	}, api.MemberBooting, api.MemberJoined)
}

// watchJoining watches all joining members with one activity and records their progress.
func (w *joinWatch) watchJoining(ctx workflow.Context) {
	defer func() { w.watchingJoins, w.dirty = false, true }()
	known := w.joiningMembers(workflow.Now(ctx))
	opts := w.Waiting(fmt.Sprintf("watch %d machines of %s", len(known), w.in.Group), w.watchTimeout(workflow.Now(ctx)))
	opts.ScheduleToCloseTimeout = 3 * opts.StartToCloseTimeout
	began := workflow.Now(ctx)
	out, err := runbook.Call(runbook.InBackground(ctx), &w.Caller, opts, runbook.A.Watch.WatchGroup,
		watch.WatchGroupInput{
			Cloud: w.in.Cloud, Owner: w.owner(), Known: known, Kube: w.kubeTarget(), Account: w.CloudContext.Account, Models: w.template.models(),
		})
	spent := workflow.Now(ctx).Sub(began)
	if err != nil {
		if ctx.Err() == nil {
			w.waitAfterWatchFailure(ctx, known, spent, opts.StartToCloseTimeout, err)
		}
		return
	}
	w.joinWatchFailures, w.nodesUnreadable = 0, out.Unseen != ""
	// A change in the cloud is returned before the nodes are read.
	same := slices.EqualFunc(known, out.Members, func(a, b wire.MemberFact) bool { return a.State == b.State })
	w.adopting = w.adopting && (len(out.Missing) > 0 || !same)
	for _, f := range out.Members {
		w.recordProgress(ctx, f, began, spent, opts.StartToCloseTimeout)
	}
	if out.Outage {
		w.restartLimits(workflow.Now(ctx))
	}
	if out.Answered && w.beforeAPI() {
		w.beginJoining(workflow.Now(ctx))
	}
	w.template.correctTemplate(out.Observed)
	w.replacer.replaceMissing(workflow.Now(ctx), out.Missing, began)
	w.slowDownPolling(ctx, known, out.Members)
}

// recordProgress records what a watch has seen of a joining member. The watch took some time of its timeout.
func (w *joinWatch) recordProgress(ctx workflow.Context, f wire.MemberFact, began time.Time, spent, timeout time.Duration) {
	nodesRead := !w.nodesUnreadable
	m := w.member(f.ID)
	if m == nil || m.Phase != api.MemberBooting && m.Phase != api.MemberJoined {
		return
	}
	refused := f.Refusal.Kind != "" && neverRan(m)
	m.CloudState, m.Address, m.Private = f.State, f.Machine().Address(), f.Private
	if nodesRead || !w.autoRepairs(m) {
		m.WatchedFor(spent, timeout)
	}
	// If nodes could not be read, a missing node of a running machine proves nothing.
	conclusive := nodesRead || f.State != cloud.MachineRunning
	if conclusive && f.State != cloud.MachineUnknown {
		m.LastChecked = began
	}
	if conclusive || !w.autoRepairs(m) {
		m.Seen = workflow.Now(ctx)
	}
	if f.ProviderID != "" {
		m.ProviderID = f.ProviderID
	}
	w.advance(ctx, m, f, refused)
}

// advance moves a joining member to the phase that a watch has seen. refused says that the cloud has not started its machine.
func (w *joinWatch) advance(ctx workflow.Context, m *api.Member, f wire.MemberFact, refused bool) {
	switch {
	case f.NodeReady:
		w.handleNodeReady(workflow.Now(ctx), m)
	case refused:
		w.replacer.handleRefusal(workflow.Now(ctx), m, f.Refusal)
	case f.State == cloud.MachineFailed && !m.Adopted:
		err := runbook.Fail(fault.Internal, "the cloud says that the machine failed")
		if !w.replacer.replaceFirst(ctx, m, err) {
			w.replacer.failMember(workflow.Now(ctx), f.ID, err)
		}
	case w.wasDown(workflow.Now(ctx), m, f) && runbook.Since(ctx, runbook.Release3):
		w.handleNodeReady(workflow.Now(ctx), m)
		w.setPhase(workflow.Now(ctx), f.ID, api.MemberReady, nodeNotReady)
		m.NotReady = workflow.Now(ctx)
	case f.Joined:
		m.Node, m.Silent = true, false
		w.setPhase(workflow.Now(ctx), f.ID, api.MemberJoined, f.Detail)
	default:
		w.setPhase(workflow.Now(ctx), f.ID, api.MemberBooting, f.Detail)
	}
}

// wasDown reports whether an adopted machine has had the time of a new one to become ready. It has failed while the group did not run then, so
// it counts as having been ready, and RepairNodes looks after it. A creation or recovery judges its own control planes, and machines without
// a node. A control plane that runs without a node may be that of a restore.
func (w *joinWatch) wasDown(now time.Time, m *api.Member, f wire.MemberFact) bool {
	worker := w.in.Role == cluster.RoleWorker
	seen := f.Joined || f.State == cloud.MachineStopped || worker && !w.nodesUnreadable && f.State != cloud.MachineUnknown
	down := f.Joined && worker || seen && !w.in.BeforeAPI && !m.Kept
	return down && m.Adopted && m.Discovered && w.in.Standalone == nil && now.Sub(afterOutage(m, m.Accepted)) > w.Timing().Provision
}

// beforeAPI reports whether the group started before the Kubernetes API and has got no answer from it
// yet. No node can join until then.
func (g *group) beforeAPI() bool { return g.in.BeforeAPI && g.state.APISeen.IsZero() }

// beginJoining records that nodes can join, and gives all machines their full time for that.
func (g *group) beginJoining(now time.Time) {
	g.state.APISeen = now
	for _, m := range g.state.Members {
		if m.Phase == api.MemberBooting {
			m.Watched = 0
		}
	}
}

// restartLimits gives the joining members their full time again. After an outage, API servers and controllers may need minutes to start.
func (w *joinWatch) restartLimits(now time.Time) {
	for _, m := range w.state.Members {
		if m.Phase == api.MemberBooting || m.Phase == api.MemberJoined {
			m.Outage, m.Watched = now, 0
			if m.Role == cluster.RoleWorker { // Talos answers on a control plane without the API
				m.Boot.Since, m.Boot.Unanswered = time.Time{}, 0
			}
		}
	}
}

// waitAfterWatchFailure notes the error at the members and waits before the next watch.
func (w *joinWatch) waitAfterWatchFailure(ctx workflow.Context, known []wire.MemberFact, spent, timeout time.Duration, err error) {
	w.joinWatchFailures++
	pause := w.retryDelay(w.joinWatchFailures)
	for _, f := range known {
		if m := w.member(f.ID); m != nil {
			w.setPhase(workflow.Now(ctx), f.ID, m.Phase, "cannot be watched: "+runbook.MessageOf(err))
			if !w.autoRepairs(m) {
				m.Seen = workflow.Now(ctx)
				m.WatchedFor(spent+pause, timeout+pause)
			}
		}
	}
	_ = runbook.Sleep(ctx, pause, "watch again after a failure")
}

// slowDownPolling waits longer between watches as long as nothing changes and all joining
// members are adopted. Those have no deadline, and their nodes may never appear.
func (w *joinWatch) slowDownPolling(ctx workflow.Context, known, now []wire.MemberFact) {
	same := slices.EqualFunc(known, now, func(a, b wire.MemberFact) bool {
		m := w.member(a.ID)
		a.Detail, b.Detail, b.Refusal = "", "", cloud.Refusal{}
		return a == b && (m == nil || m.Adopted && m.Successor == "")
	})
	if !same {
		w.unchangedWatches = 0
		return
	}
	w.unchangedWatches++
	_ = runbook.Sleep(ctx, w.retryDelay(w.unchangedWatches), "watch again: nothing changes") // the loop starts the next watch even after an error
}

// handleNodeReady records that the node of a member is ready. It ends a back-off if the
// machine was created after the back-off began.
func (w *joinWatch) handleNodeReady(now time.Time, m *api.Member) {
	w.setPhase(now, m.ID, api.MemberReady, "")
	m.Failure, m.Node, m.Adopted = nil, true, false
	m.Boot, m.BootNote, m.NoRestart, m.Silent, m.Overdue = api.FirstBoot{}, "", false, false, ""
	if b := w.state.Backoff; b != nil && m.Begun.After(b.Since) {
		w.state.Backoff = nil // machines can be created again
	}
	if m.Surge {
		w.replacer.finishReplacement(now, m)
	}
}

// minWatchTimeout is enough for one look at the nodes.
const minWatchTimeout = 2 * time.Second

// watchTimeout is how long one watch lasts without a change. A long watch costs few events,
// but it has to end soon after the next deadline. The activity keeps a tenth of its time for
// its answer.
func (w *joinWatch) watchTimeout(now time.Time) time.Duration {
	window := max(20*w.Timing().Poll, w.Timing().Heartbeat)
	for _, m := range w.state.Members {
		// After a deadline, a short watch helps only if nodes can be read.
		if due := w.effectiveDeadline(now, m); !due.IsZero() && m.CloudID != "" && (!w.nodesUnreadable || !now.After(due)) {
			left := due.Sub(now)*10/9 + w.Timing().Poll
			window = min(window, max(left, 3*w.Timing().Poll, minWatchTimeout))
		}
	}
	return window
}
