package nodegroup

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// ScaleNodeGroup creates, replaces and deletes the machines of one node group. It outlives
// the workflow that started it and ends only on SignalEnd, after every machine is proven to
// be deleted. If the whole cluster is deleted, its workflow proves that.
func ScaleNodeGroup(ctx workflow.Context, in api.GroupInput) error {
	if err := runbook.CheckID(ctx, cluster.GroupID(in.Cluster.Name, in.Group), api.TypeScaleNodeGroup); err != nil {
		return err
	}
	// Cancellation is ignored: without the workflow nothing would manage or delete the machines.
	ctx, _ = workflow.NewDisconnectedContext(ctx)
	r := newRun(ctx, in)
	r.replacesFirstNodes, r.asksConsent = runbook.Since(ctx, runbook.Release3), runbook.Since(ctx, runbook.Release3)
	r.watchesTurns = runbook.Since(ctx, runbook.Release3)
	if r.placesBySlot = !runbook.Since(ctx, runbook.Release3); !r.placesBySlot {
		r.takeOverPlaces()
	}
	if err := r.registerHandlers(ctx); err != nil {
		return err
	}
	// Lists of workflows can be filtered by cluster and cloud.
	_ = workflow.UpsertTypedSearchAttributes(ctx,
		api.AttrCluster.ValueSet(in.Cluster.Name), api.AttrCloud.ValueSet(in.Cloud.Provider), api.AttrKind.ValueSet("group"))
	if in.State != nil {
		r.openAccount(ctx)
	} else if err := r.start(ctx); err != nil {
		return err
	}
	r.applyQueuedRequests(ctx)
	for !r.ends(ctx) {
		// Nothing yields between receiving signals and writing the memo, so the memo tells
		// exactly which signals it includes.
		r.reconcile(ctx)
		r.startWork(ctx)
		r.memo.publishMemo(ctx)
		r.memo.publishPhase(ctx)
		withdrawHealthy(ctx, r.group)
		r.announcement.noteConditions(workflow.Now(ctx))
		r.reporter.report(ctx)
		r.announcement.publish(ctx)
		if r.needsNewRun(ctx) && r.isIdle() {
			return r.continueAsNew(ctx)
		}
		if err := r.waitForChange(ctx); err != nil {
			return err
		}
	}
	r.announcement.publish(ctx) // nothing more is wrong with a group that is being deleted
	if err := r.shutDown(ctx); err != nil {
		return err
	}
	return r.announcement.end(ctx)
}

// run is one run of the workflow: its loop, its signals and updates, and the parts that do
// the work. What it holds beside group's state does not outlive the run.
type run struct {
	*group

	requests      *requests
	configuration *configuration
	limits        *growthLimits
	replacer      *replacer
	timeouts      *joinTimeouts
	joins         *joinWatch
	boots         *firstBoot
	creator       *creator
	pool          *pool
	remover       *remover
	comparison    *comparison
	readiness     *readiness
	leases        *leases
	template      *nodeTemplate
	repairs       *repairs
	memo          *memoWriter
	reporter      *reporter
	announcement  *announcement
	tasks         *tasks

	// stopWork cancels the waits of all tasks, stopForNewRun those that the next run takes up.
	stopWork, stopForNewRun workflow.CancelFunc
	// channels are those of all signals.
	channels []workflow.ReceiveChannel
	// initialized says that the group knows its machines, so requests can be applied.
	initialized bool
	// requeueAt is when the timer of requeue fires; zero without one.
	requeueAt     time.Time
	cancelRequeue workflow.CancelFunc
	// startFailures counts failures in a row to begin.
	startFailures int
	// deletingAtStart is how many members had left the target when the run began. Those of a change count twice.
	deletingAtStart int
	// adopted says that the group has listed its machines, in this run or an earlier one.
	adopted bool
	// endedBy is the request to end the group.
	endedBy api.EndGroup
	// endsWithCluster says that the whole cluster is being deleted.
	endsWithCluster bool
}

// maxParallelCreates and maxParallelDeletes limit the concurrent calls of one group. The cloud
// provider has a separate limit for the account.
const (
	maxParallelCreates = 20
	maxParallelDeletes = 20
)

// newRun continues what an earlier run left in the input, or begins a new group.
func newRun(ctx workflow.Context, in api.GroupInput) *run {
	r := newParts(&group{
		Caller:     runbook.Caller{CloudContext: in.CloudContext, BlocksOnRefusal: true},
		memberList: newMemberList(in, workflow.GetInfo(ctx).OriginalRunID),
		inbox:      runbook.InboxOf(ctx),
		isNew:      in.State == nil,
	})
	r.adopted = in.State != nil
	for _, m := range r.state.Members {
		if m.Leaving() {
			r.deletingAtStart++
		}
		if m.Leaving() && m.Reason == plan.ForChange { // it asks for the pause before each step
			r.deletingAtStart++
		}
	}
	r.tasks.workCtx, r.stopWork = workflow.WithCancel(ctx)
	r.tasks.untilNewRun, r.stopForNewRun = workflow.WithCancel(r.tasks.workCtx)
	r.creator.createSlots = workflow.NewSemaphore(ctx, maxParallelCreates)
	r.remover.deleteSlots = workflow.NewSemaphore(ctx, maxParallelDeletes)
	r.Listen = r.receiveSignals
	r.CurrentCloud = func() cluster.Cloud { return r.in.Cloud }
	r.waits = runbook.WaitsOf(ctx)
	r.waits.OnCause = func(workflow.Context) { r.dirty = true }
	r.Show = func(ctx workflow.Context) {
		r.dirty, r.fullReportDue = true, true
		r.reporter.report(ctx) // the loop may be waiting for the very call that was refused
	}
	return r
}

// newParts connects the parts of a group. It needs no workflow, so tests use it, too.
func newParts(g *group) *run {
	r := &run{group: g}
	r.limits = &growthLimits{g}
	r.replacer = &replacer{group: g, limits: r.limits}
	r.tasks = &tasks{group: g, replacer: r.replacer}
	r.template = &nodeTemplate{group: g, tasks: r.tasks}
	r.requests = &requests{group: g, limits: r.limits}
	r.configuration = &configuration{group: g, template: r.template, limits: r.limits}
	r.timeouts = &joinTimeouts{group: g, replacer: r.replacer, tasks: r.tasks}
	r.joins = &joinWatch{group: g, replacer: r.replacer, template: r.template}
	r.boots = &firstBoot{group: g, joins: r.joins, replacer: r.replacer, tasks: r.tasks}
	r.pool = &pool{group: g, joins: r.joins, tasks: r.tasks, installed: map[string]bool{}}
	r.creator = &creator{group: g, joins: r.joins, pool: r.pool, shards: map[int]workflow.Mutex{}}
	r.remover = &remover{group: g, creator: r.creator}
	r.readiness = &readiness{group: g, joins: r.joins, tasks: r.tasks}
	r.comparison = &comparison{group: g, creator: r.creator, readiness: r.readiness, replacer: r.replacer, tasks: r.tasks, template: r.template}
	r.leases = &leases{group: g, tasks: r.tasks}
	r.repairs = &repairs{group: g, tasks: r.tasks}
	r.memo = &memoWriter{group: g}
	r.reporter = &reporter{group: g, reported: map[string]api.MemberStatus{}}
	r.announcement = &announcement{group: g}
	return r
}

// reconcile corrects the list of members: it adds missing ones, fails those that exceeded
// their deadline, and enforces min and max. startWork then acts on the result.
func (r *run) reconcile(ctx workflow.Context) {
	now := workflow.Now(ctx)
	r.adopting = r.adopting && len(r.joins.joiningMembers(now)) > 0
	r.initMembers(now)
	r.forgetFailedStarts(now)
	r.leases.checkExpiredLeases(now)
	r.timeouts.failOverdueMembers(now)
	r.replacer.removeUnneededSurge(now)
	r.limits.enforceMax()
	r.limits.admitRequested()
	r.limits.retryFailedAndKeepMin(now)
	if r.in.Max > 0 && r.limits.excess() > 0 {
		r.limits.enforceMax() // for the members that are retried
	}
	r.state.Target = r.targetSize()
	slices.SortStableFunc(r.state.Members, func(a, b *api.Member) int { return a.Slot - b.Slot })
}

// maxRunAge limits the age of a run, so that old workflow code need not be supported for
// longer.
const maxRunAge = 24 * time.Hour

// eventsPerDeletion is added to a run's history limit for each member that is being deleted
// when the run begins: cordon, drain, machine and Node object are three events each. A
// deletion that is interrupted starts again in the next run, so with a short limit and many
// deletions no run would finish any. Creates need no allowance, because a run waits for
// those that it sent.
const eventsPerDeletion = 16

// needsNewRun reports whether to continue as new: the history is long, the run is old or of an
// older release, or requests are queued that only newer code can apply.
func (r *run) needsNewRun(ctx workflow.Context) bool {
	info := workflow.GetInfo(ctx)
	if runbook.NewRunDue(ctx) || len(r.state.Inbox) > 0 {
		return true
	}
	limit := r.Timing().HistoryLimit
	return limit > 0 && info.GetCurrentHistoryLength() >= limit+r.deletingAtStart*eventsPerDeletion || workflow.Now(ctx).Sub(info.WorkflowStartTime) > maxRunAge
}

// isIdle reports whether no coroutine runs that must finish before the next run begins.
func (r *run) isIdle() bool {
	return r.tasks.memberTasks == 0 && !r.joins.watchingJoins && !r.comparison.comparing && !r.template.fetchingTemplate && !r.readiness.watchingNodes &&
		!r.repairs.starting && !r.boots.asking
}

// continueAsNew ends the run. Nothing yields from here on, so no signal is lost.
func (r *run) continueAsNew(ctx workflow.Context) error {
	r.receiveSignals(ctx)
	r.memo.writeMemo(ctx)
	in := r.in
	in.State = &r.state
	return workflow.NewContinueAsNewError(ctx, ScaleNodeGroup, in)
}

// startWork starts a coroutine for each member that needs one, and the watches of the group
// that do not run yet.
func (r *run) startWork(ctx workflow.Context) {
	if r.needsNewRun(ctx) {
		// Stop all watches and waits, so that the new run can begin.
		if r.joins.watchingJoins {
			r.joins.stopJoinWatch()
		}
		r.stopForNewRun()
		return
	}
	r.boots.watchBoots(ctx)
	r.pool.installMachines()
	held := r.state.Paused != nil
	for _, m := range r.state.Members {
		switch {
		case held || r.inProgress[m.ID] || r.awaitsMachine(m):
		case m.Phase == api.MemberWanted:
			m.Begun, m.CreateFailed = workflow.Now(ctx), false
			r.setPhase(workflow.Now(ctx), m.ID, api.MemberCreating, "")
			fallthrough
		case m.Phase == api.MemberCreating:
			r.place(m)
			r.tasks.startMemberTask(r.tasks.untilNewRun, m.ID, r.creator.createMember)
		case m.Lease != nil: // not deleted before its lease is returned
		case m.Phase == api.MemberDraining || m.Phase == api.MemberDeleting:
			r.tasks.startMemberTask(r.tasks.untilNewRun, m.ID, r.remover.deleteUntilGone)
		case r.pool.isUsed() && r.isVacated(m):
			r.tasks.startMemberTask(r.tasks.untilNewRun, m.ID, r.vacate)
		}
	}
	if !r.joins.watchingJoins && len(r.joins.joiningMembers(workflow.Now(ctx))) > 0 && !r.hasCreatesInFlight() {
		r.joins.watchingJoins = true
		watchCtx, stop := workflow.WithCancel(r.tasks.workCtx)
		r.joins.stopJoinWatch = stop
		workflow.GoNamed(watchCtx, "watch", r.joins.watchJoining)
	}
	r.template.fetchTemplate(workflow.Now(ctx))
	r.comparison.compareWithCloud(workflow.Now(ctx))
	r.readiness.watchReadyNodes()
	r.repairs.startRepairs(ctx)
}

// requeue sets the timer for the next moment at which reconcile has something to do without
// an event. There is at most one timer. A later deadline does not replace it, because
// waking too early costs less than many timers.
func (r *run) requeue(ctx workflow.Context) {
	next := r.nextRequeue(workflow.Now(ctx))
	if next.IsZero() || !r.requeueAt.IsZero() && !next.Before(r.requeueAt) {
		return
	}
	if r.cancelRequeue != nil {
		r.cancelRequeue()
	}
	why := "check the deadlines of machines"
	if b := r.state.Backoff; b != nil && next.Equal(b.Until) {
		why = "create machines again after a back-off"
	}
	timerCtx, stop := workflow.WithCancel(ctx)
	r.requeueAt, r.cancelRequeue = next, stop
	workflow.GoNamed(timerCtx, "requeue", func(ctx workflow.Context) {
		if runbook.Sleep(ctx, max(next.Sub(workflow.Now(ctx)), time.Millisecond), why) == nil {
			r.requeueAt, r.cancelRequeue, r.dirty = time.Time{}, nil, true
		}
	})
}

// nextRequeue is the earliest time at which something is due. Deadlines of machines are not
// included, because watchTimeout ends the watch in time for them.
func (r *run) nextRequeue(now time.Time) time.Time {
	var next time.Time
	at := func(t time.Time) {
		if t.After(now) && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	repairs := r.targetSize() < r.in.Min
	for _, m := range r.state.Members {
		if due := r.deadline(m); !due.IsZero() && m.CloudID == "" {
			at(due)
		}
		repairs = repairs || r.limits.retriesAutomatically(m)
		if m.Lease != nil {
			at(m.Lease.Until)
		}
	}
	if b := r.state.Backoff; b != nil && repairs {
		at(b.Until)
	}
	if r.Timing().Reconcile > 0 && !r.comparison.comparing {
		at(comparisonDue(r.group))
	}
	return next
}

// tasks runs the work on single members, each in a coroutine of its own.
type tasks struct {
	*group
	replacer *replacer
	// memberTasks is how many coroutines run.
	memberTasks int
	// workCtx is cancelled when the group ends. Creates that were sent are finished.
	workCtx workflow.Context
	// untilNewRun is cancelled when the run is to end: the next run takes up what waits
	// under it.
	untilNewRun workflow.Context
}

// startMemberTask runs f for one member in a coroutine. An error fails the member, unless
// the run cancelled f.
func (t *tasks) startMemberTask(ctx workflow.Context, id string, f func(workflow.Context, string) error) {
	t.memberTasks++
	t.inProgress[id] = true
	workflow.GoNamed(ctx, "member "+id, func(ctx workflow.Context) {
		err := f(ctx, id)
		t.memberTasks--
		delete(t.inProgress, id)
		// After a cancellation an error says nothing about the machine: an activity whose
		// worker is gone ends by its timeout.
		if err != nil && ctx.Err() == nil {
			t.replacer.failMember(workflow.Now(ctx), id, err)
		}
		t.dirty = true
	})
}
