package nodegroup

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// start finds the settings and the machines of a group that has no state.
func (r *run) start(ctx workflow.Context) error {
	if err := r.restart(ctx); err != nil {
		return err
	}
	r.openAccount(ctx)
	r.adoptMachines(ctx)
	r.pauseIfHealed(ctx)
	r.findCutOffRestore(ctx)
	return nil
}

// openAccount opens the cloud account for a stand-alone group, whose input lacks it.
func (r *run) openAccount(ctx workflow.Context) {
	for r.CloudContext.Account == "" {
		err := r.OpenAccount(ctx, r.in.Cloud)
		if err == nil {
			r.in.CloudContext, r.state.Failure = r.CloudContext, nil
			return
		}
		r.waitAfterStartFailure(ctx, err)
	}
}

// waitAfterStartFailure reports an error that keeps the group from starting, and waits
// before the next attempt.
func (r *run) waitAfterStartFailure(ctx workflow.Context, err error) {
	r.state.Failure = runbook.FailureOf(err)
	r.reporter.report(ctx)
	r.startFailures++
	_, _ = runbook.Await(ctx, r.retryDelay(r.startFailures), "try again after a failure", r.hasPendingSignals) // the caller retries even after an error
	r.receiveSignals(ctx)
}

// adoptMachines adds the machines that already carry the group's tags. An earlier workflow
// made them that was terminated or lost its history. The group creates nothing before the
// cloud has listed its machines.
func (r *run) adoptMachines(ctx workflow.Context) {
	// Only the deletion of the whole cluster would find machines that the group has not adopted.
	needless := func() bool {
		return r.state.Ending && (r.endsWithCluster || !r.in.Resumed)
	}
	if r.in.Resumed {
		// Machines of the last creates may still appear.
		c := r.CloudContext.Capabilities
		_, _ = runbook.Await(ctx, c.Settle+c.AbsenceWindow, "wait for earlier creates", func() bool {
			r.receiveSignals(ctx)
			return needless()
		})
	}
	for !needless() {
		list, err := r.listMachines(ctx)
		if err == nil {
			r.state.Failure, r.adopted = nil, true
			r.addExistingMachines(workflow.Now(ctx), withoutFailedDuplicates(list))
			return
		}
		r.waitAfterStartFailure(ctx, err)
	}
}

// listMachines lists the group's machines. For a stand-alone group it first tags the
// machines that were created by other means.
func (r *run) listMachines(ctx workflow.Context) ([]cloud.Machine, error) {
	if s := r.in.Standalone; s != nil && s.AdoptTag != nil {
		return runbook.Call(ctx, &r.Caller, r.Short("adopt machines tagged "+s.AdoptTag.Key+"="+s.AdoptTag.Value), runbook.A.Cloud.AdoptMachines,
			cloudact.AdoptMachinesInput{Cloud: r.in.Cloud, Owner: r.owner(), Role: r.in.Role, Tag: *s.AdoptTag, Also: s.AdoptAlso})
	}
	return runbook.Call(ctx, &r.Caller, r.Short("find machines of "+r.in.Group), runbook.A.Cloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: r.in.Cloud, Owner: r.owner()})
}

// withoutFailedDuplicates leaves out failed machines whose id another one has that has not failed.
func withoutFailedDuplicates(list []cloud.Machine) []cloud.Machine {
	works := map[string]bool{}
	for _, m := range list {
		works[m.Ref.ID] = works[m.Ref.ID] || m.State != cloud.MachineFailed && m.State != cloud.MachineDeleting
	}
	return slices.DeleteFunc(list, func(m cloud.Machine) bool { return m.State == cloud.MachineFailed && works[m.Ref.ID] })
}

// addExistingMachines adds members for machines that exist. If several machines have the
// same id, the oldest one is added; the cloud provider keeps the same one when it removes
// duplicates.
func (g *group) addExistingMachines(now time.Time, list []cloud.Machine) {
	slices.SortStableFunc(list, func(a, b cloud.Machine) int { return a.CreatedAt.Compare(b.CreatedAt) })
	for _, m := range list {
		if g.member(m.Ref.ID) != nil || m.State == cloud.MachineDeleting {
			continue
		}
		var origin api.Origin
		if g.state.Settled {
			origin = api.OriginPerson
		}
		g.state.Members = append(g.state.Members, &api.Member{
			Slot: g.freeSlot(), Begun: now, Discovered: true,
			GroupMember: api.GroupMember{
				Instance: api.PlaceholderInstance(g.in.Cluster.Name, g.in.Group, m.Ref.ID, 0), Accepted: now, Origin: origin, Adopted: true, Zone: m.Zone,
				MemberStatus: api.MemberStatus{
					ID: m.Ref.ID, Name: m.Name, Group: g.in.Group, Role: g.in.Role, Phase: api.MemberBooting, Since: now,
					CloudID: m.Ref.Cloud, CloudState: m.State, Address: m.Address(), Private: m.Private, ProviderID: m.ProviderID,
				},
			},
		})
	}
}

// initMembers adds the first members of a new group, completes members that older runs
// created, and marks the group as settled once all first members are ready.
func (g *group) initMembers(now time.Time) {
	for g.isNew && g.targetSize() < g.in.Target {
		g.addMember(now, api.GroupMember{Accepted: now})
	}
	g.isNew, g.stalled = false, g.stalled || g.hasStalled(now)
	settled := true
	for _, m := range g.state.Members {
		if m.Instance == "" && m.Counted() {
			m.Instance = api.PlaceholderInstance(g.in.Cluster.Name, g.in.Group, m.ID, 0)
		}
		if m.Accepted.IsZero() {
			m.Accepted = m.Since
		}
		settled = settled && (m.Origin != "" || m.Phase == api.MemberReady)
	}
	if g.state.Settled || !settled && g.in.Standalone == nil {
		return
	}
	g.state.Settled = true
	for _, m := range g.state.Members {
		if m.Origin == "" {
			m.Origin = api.OriginPerson
		}
	}
}
