package nodegroup

import (
	"fmt"
	"slices"
	"strings"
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

// comparison compares the group with the machines that the cloud lists.
type comparison struct {
	*group
	creator   *creator
	readiness *readiness
	replacer  *replacer
	tasks     *tasks
	template  *nodeTemplate

	comparing bool
}

// compareWithCloud starts a comparison with the cloud when one is due.
func (c *comparison) compareWithCloud(now time.Time) {
	every := c.Timing().Reconcile
	if every <= 0 || c.comparing || !c.isWatched() {
		return
	}
	if c.state.Inspected.IsZero() {
		c.state.Inspected = now // the group is new
	}
	if now.Before(comparisonDue(c.group)) {
		return
	}
	c.state.Inspected, c.state.LastCompared, c.comparing = now, now, true
	workflow.GoNamed(c.tasks.untilNewRun, "inspect", func(ctx workflow.Context) {
		defer func() { c.comparing, c.dirty = false, true }()
		c.confirmZones(ctx)
		known := c.memberFacts(func(m *api.Member) wire.MemberFact {
			return wire.MemberFact{ID: m.ID, CloudID: m.CloudID, Name: m.Name, NodeReady: true, Public: m.Address, Private: m.Private}
		}, api.MemberReady)
		members := slices.Clone(c.state.Members)
		began := cleanCheck{generation: c.state.Generation, inspected: now, input: watch.InspectGroupInput{
			Cloud: c.in.Cloud, Owner: c.owner(), Kube: c.kubeTarget(), Known: known, Account: c.CloudContext.Account, Models: c.template.models(),
		}}
		out, err := runbook.Call(ctx, &c.Caller, c.Short("compare with the cloud"), runbook.A.Watch.InspectGroup, began.input)
		switch kind := runbook.KindOf(err); {
		case err == nil:
			out.Unknown = slices.DeleteFunc(out.Unknown, func(machine cloud.Machine) bool { return c.deletedSince(members, machine) })
			c.handleComparison(ctx, out, now)
		case ctx.Err() != nil, runbook.NoWorkerAnswered(err), c.state.Store != "": // the cloud was not asked
		case (kind == fault.Unavailable || kind == fault.RateLimited) && runbook.Since(ctx, runbook.Release3):
			c.state.CloudUnread = runbook.MessageOf(err)
		}
		began.observed = out.Observed
		c.noteCleanCheck(began, err == nil && out.Agrees())
	})
}

// deletedSince reports whether a machine was one of these members, and has been deleted since. It has not appeared again then.
func (c *comparison) deletedSince(members []*api.Member, machine cloud.Machine) bool {
	id := machine.Ref.ID
	return c.member(id) == nil && slices.ContainsFunc(members, func(m *api.Member) bool { return m.ID == id })
}

// handleComparison replaces machines that were deleted outside of Ichor, deletes
// duplicates, and lists machines that the group does not know. It deletes none of the
// unknown ones.
func (c *comparison) handleComparison(ctx workflow.Context, out watch.InspectGroupResult, looked time.Time) {
	c.replacer.replaceMissing(workflow.Now(ctx), out.Missing, looked)
	c.followMoved(out.Moved)
	c.updateNotReady(ctx, out)
	c.forgetSpared(looked)
	if out.Unseen == "" && looked.After(c.state.Read) {
		c.state.Read = looked
	}
	c.state.Unknown, c.state.CloudUnread = nil, ""
	for _, machine := range out.Unknown {
		switch {
		case c.member(machine.Ref.ID) != nil || machine.State == cloud.MachineDeleting:
		case c.scalingState().WasDeleted(machine.Ref.ID):
			// The machine appeared although its absence had been proven. Its id is not
			// used again, so it is deleted.
			c.state.Members = append(c.state.Members,
				&api.Member{Slot: c.freeSlot(), Drain: true, GroupMember: api.GroupMember{MemberStatus: api.MemberStatus{
					ID: machine.Ref.ID, Name: machine.Name, Group: c.in.Group, Role: c.in.Role, Phase: api.MemberDeleting,
					Since: workflow.Now(ctx), CloudID: machine.Ref.Cloud, ProviderID: machine.ProviderID,
				}}})
		default:
			c.state.Unknown = append(c.state.Unknown, fmt.Sprintf("%s (%s)", machine.Name, machine.Ref.Cloud))
		}
	}
	c.template.correctTemplate(out.Observed)
	for _, ref := range out.Duplicates {
		c.removeDuplicate(ctx, ref)
	}
}

// followMoved gives members their new addresses.
func (c *comparison) followMoved(moved []cluster.NodeAddress) {
	for _, n := range moved {
		if m := c.member(n.MachineID); m != nil {
			m.Address, m.Private, c.dirty, c.lastCleanCheck = n.Address, n.Private, true, nil
		}
	}
}

// updateNotReady records which nodes are not ready and which machines were stopped. It
// ignores members that are kept switched off, and those in their turn.
func (c *comparison) updateNotReady(ctx workflow.Context, out watch.InspectGroupResult) {
	for _, m := range c.state.Members {
		down := slices.Contains(out.Stopped, m.ID) || slices.Contains(out.NotReady, m.ID) || out.Unseen != "" && m.Lease != nil && !m.Lease.Down.IsZero()
		if m.Phase != api.MemberReady || m.Kept || inTurn(c.group, workflow.Now(ctx), m, down) {
			continue
		}
		noteReported(m, out.Reported)
		switch {
		case slices.Contains(out.Stopped, m.ID):
			m.CloudState = cloud.MachineStopped
			c.readiness.markNotReady(ctx, m, withCloudNote("the machine was stopped", m))
		case slices.Contains(out.NotReady, m.ID):
			c.readiness.markStarted(m)
			c.readiness.markNotReady(ctx, m, withCloudNote(nodeNotReady, m))
			c.readiness.confirmNotReady(ctx, m)
		case out.Unseen == "" || m.NotReady.IsZero():
			c.readiness.clearNotReady(ctx, m)
			noteLease(c.group, m)
		}
	}
}

// noteReported records what the cloud says of a member's machine, or that it has no more to say.
func noteReported(m *api.Member, all []watch.ReportedState) {
	if i := slices.IndexFunc(all, func(r watch.ReportedState) bool { return r.ID == m.ID }); i >= 0 {
		m.CloudState, m.CloudNote = all[i].State, all[i].Note
	} else if m.CloudNote != "" {
		m.CloudState, m.CloudNote = cloud.MachineRunning, ""
	}
}

func withCloudNote(note string, m *api.Member) string {
	return strings.TrimSuffix(note+"; "+m.CloudNote, "; ")
}

// removeDuplicate resolves two machines with the same id. Deleting by id would delete both,
// so it asks the cloud provider, which keeps the older one. That may not be the one that
// the member had.
func (c *comparison) removeDuplicate(ctx workflow.Context, ref cloud.MachineRef) {
	m := c.member(ref.ID)
	if m == nil || m.CloudID == "" || m.CloudID == ref.Cloud || m.Leaving() {
		return
	}
	kept, err := c.creator.ensureMachine(&c.Caller, ref.ID, "")(ctx, false)
	if m = c.member(ref.ID); err != nil || kept == nil || m == nil || m.Leaving() || kept.Ref.Cloud == m.CloudID {
		return // the next comparison finds a machine that is missing
	}
	if m.ProviderID != "" {
		m.Aliases, m.DuplicateID = append(slices.Clone(m.Aliases), m.ProviderID), m.ProviderID
	}
	m.Begun, m.Node = workflow.Now(ctx), false
	c.creator.handleCreated(workflow.Now(ctx), m.ID, *kept)
}

// createdRecently reports whether a machine is so new that the cloud's lists may not
// contain it yet.
func (g *group) createdRecently(m *api.Member, looked time.Time) bool {
	c := g.CloudContext.Capabilities
	return looked.Sub(m.Begun) < c.Settle+c.AbsenceWindow
}

// compareSoon makes the next comparison with the cloud due now, or a little later if the
// last one has just begun.
func (g *group) compareSoon(now time.Time) {
	every := g.Timing().Reconcile
	due := now
	g.lastCleanCheck = nil
	if soonest := g.state.LastCompared.Add(every / comparisonsPerReconcile); soonest.After(now) {
		due = soonest
	}
	if next := due.Add(-every); next.Before(g.state.Inspected) {
		g.state.Inspected = next
	}
}

// comparisonsPerReconcile limits how many comparisons compareSoon may cause within one
// Reconcile interval; by default one a minute. An upgrade of hundreds of nodes returns a
// lease every few seconds, and each comparison lists all machines and stores all members in
// the history.
const comparisonsPerReconcile = 15
