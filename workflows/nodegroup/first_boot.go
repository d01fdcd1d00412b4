package nodegroup

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	// bootWatches is into how many watches Timing.Boot is divided. A new run loses only the one that it interrupts.
	bootWatches = 3
	// bootsAfterRestart is how many times Timing.Boot a restarted machine has. The cloud may wait minutes for it to shut down.
	bootsAfterRestart = 2
	// restartTimeout limits the request for a restart, with the checks before it.
	restartTimeout = 2 * time.Minute
)

// firstBoot restarts new machines that run and do not answer, and then gives them up. Talos can hang in its first boot, while it reads its config.
type firstBoot struct {
	*group
	joins    *joinWatch
	replacer *replacer
	tasks    *tasks
	// asking says that a watch runs, and askFailures counts those that have failed in a row.
	asking      bool
	askFailures int
}

// isSuspect reports whether the silence of a member would mean something. Talos answers on a worker node only after a control
// plane has signed its certificate.
func (b *firstBoot) isSuspect(m *api.Member) bool {
	switch {
	case catalog.Of(b.in.Cloud).NoPowerControl, b.in.Standalone != nil, b.state.Paused != nil,
		m.Lease != nil, m.Discovered, m.Node, m.Boot.Answered:
		return false
	case b.in.Role == cluster.RoleWorker && b.beforeAPI():
		return false
	}
	return m.Phase == api.MemberBooting && m.CloudState == cloud.MachineRunning && m.Address != ""
}

// unproven reports whether the worker nodes may be silent because the control plane is, or may have joined unseen.
func (b *firstBoot) unproven() bool {
	return b.in.Role == cluster.RoleWorker && b.joins.nodesUnreadable
}

// watchBoots asks the machines that have never answered, and acts on those whose time is over.
func (b *firstBoot) watchBoots(ctx workflow.Context) {
	now, limit := workflow.Now(ctx), b.Timing().Boot
	var ask []cluster.NodeAddress
	for _, m := range slices.Clone(b.state.Members) {
		if !b.isSuspect(m) || b.inProgress["restart "+m.ID] {
			continue
		}
		if m.Boot.Since.IsZero() {
			m.Boot.Since = now
		}
		switch age := now.Sub(m.Boot.Since); {
		case b.asking, b.unproven(), m.Silent:
		case m.Boot.Restarted && m.Boot.Unanswered >= bootsAfterRestart*limit:
			b.giveUp(now, m)
		case !m.Boot.Restarted && age >= limit && m.Boot.Unanswered >= limit/2:
			m.Boot.Restarted, m.Boot.Unanswered, m.Diagnosed = true, 0, true
			b.tasks.startMemberTask(b.tasks.workCtx, "restart "+m.ID, func(ctx workflow.Context, _ string) error { return b.restartMachine(ctx, m) })
		// Most worker nodes join before they are asked. A control plane gets data as soon as it answers, so that must not be missed.
		case b.in.Role == cluster.RoleControlPlane || age >= limit/bootWatches:
			ask = append(ask, runbook.AddressOf(m.MemberStatus))
		}
	}
	if len(ask) > 0 {
		b.asking = true
		workflow.GoNamed(b.tasks.untilNewRun, "first boot", func(ctx workflow.Context) { b.askMachines(ctx, ask, limit/bootWatches) })
	}
}

// giveUp replaces a worker node that stays silent. A control plane is only reported, since it may have joined etcd.
func (b *firstBoot) giveUp(now time.Time, m *api.Member) {
	b.dirty = true
	switch {
	case b.in.Role == cluster.RoleControlPlane:
		m.Silent = true
	case b.autoRepairs(m):
		b.replacer.replaceOrFail(now, m, &api.Failure{Kind: fault.Unavailable, Message: runbook.SilentText(m.MemberStatus)})
	case m.Replaces < b.maxReplacements():
		b.replacer.createReplacement(now, m, true).BootNote = replacesSilent(m)
	default:
		why := "no answer on " + m.Address + ":50000, " + runbook.AfterRestart(m.MemberStatus)
		b.replacer.failFirst(now, m, &api.Failure{Kind: fault.Unavailable, Message: why})
	}
}

// staysSilent reports whether a member has not come after its restart.
func staysSilent(m *api.Member) bool { return m.Boot.Restarted && !m.Boot.Answered && !m.Node }

// replacesSilent is the note of the member that replaces such a one.
func replacesSilent(m *api.Member) string {
	if m.NoRestart {
		return "replaces " + m.Name + ", which did not answer, " + runbook.AfterRestart(m.MemberStatus)
	}
	return "replaces " + m.Name + ", which did not answer " + runbook.AfterRestart(m.MemberStatus)
}

// askMachines records which machines answer within a time. A watch that fails proves nothing.
func (b *firstBoot) askMachines(ctx workflow.Context, nodes []cluster.NodeAddress, d time.Duration) {
	defer func() { b.asking, b.dirty = false, true }()
	opts := b.Waiting(fmt.Sprintf("watch the first boot of %d machines of %s", len(nodes), b.in.Group), 2*d+time.Minute)
	out, err := runbook.Call(runbook.InBackground(ctx), &runbook.Caller{CloudContext: b.CloudContext}, opts, runbook.A.Talos.WatchBoot,
		talosact.WatchBootInput{Ref: b.in.Cluster, Nodes: nodes, For: d})
	if err != nil {
		if ctx.Err() == nil {
			b.askFailures++
			_ = runbook.Sleep(ctx, b.retryDelay(b.askFailures), "watch the first boot again after a failure") // the loop starts the next watch
		}
		return
	}
	b.askFailures = 0
	for _, n := range nodes {
		switch m := b.member(n.MachineID); {
		case m == nil:
		case slices.Contains(out.Answered, m.ID):
			m.Boot.Answered = true
		case b.isSuspect(m) && !b.unproven():
			m.Boot.Unanswered += d
		}
	}
}

// etcdPeers are the control planes of the group that have answered or joined, and stay. In a creation, etcd runs before any has a Node.
func (b *firstBoot) etcdPeers() (out []wire.UpgradeTarget) {
	for _, m := range b.state.Members {
		if m.Role == cluster.RoleControlPlane && (m.Node || m.Boot.Answered) && m.Address != "" && !m.Kept && !m.Leaving() {
			out = append(out, runbook.TargetOf(m.MemberStatus))
		}
	}
	return out
}

// restartMachine requests the one restart of a member. An error does not fail the member, and refused credentials block nothing.
func (b *firstBoot) restartMachine(ctx workflow.Context, m *api.Member) error {
	why := fmt.Sprintf("Talos did not answer on %s:50000 within %s", m.Address, b.Timing().Boot)
	opts := b.Waiting("restart "+m.Name+": "+why, restartTimeout)
	opts.RetryPolicy = &temporal.RetryPolicy{MaximumAttempts: 1}
	opts.ScheduleToCloseTimeout = 0 // runbook.Call repeats an activity after this timeout, even one that has begun
	caller := runbook.Caller{CloudContext: b.CloudContext}
	out, err := runbook.CallDisruptive(ctx, caller.Disruption(plan.ForFailure), opts, runbook.A.Talos.RestartSilentMachine,
		talosact.RestartSilentMachineInput{
			Cloud: b.in.Cloud, Machine: cloud.MachineRef{Owner: b.owner(), ID: m.ID, Cloud: m.CloudID}, Role: m.Role, Node: runbook.AddressOf(m.MemberStatus),
			Peers: b.etcdPeers(),
		})
	switch {
	case out.Booted:
		m.Boot.Answered = true
		return nil
	case runbook.KindOf(err) == fault.Unsafe:
		m.BootNote = why + ", and it is not restarted: " + runbook.MessageOf(err)
	case err != nil:
		m.BootNote = why + ", and its restart is not confirmed: " + runbook.MessageOf(err)
	default:
		m.BootNote = "restarted: " + why
	}
	m.NoRestart = err != nil
	workflow.GetLogger(ctx).Warn("a new machine does not answer", "cluster", b.in.Cluster.Name, "node", m.Name, "action", m.BootNote)
	if m.Phase == api.MemberBooting {
		b.setPhase(workflow.Now(ctx), m.ID, m.Phase, "")
	}
	return nil
}
