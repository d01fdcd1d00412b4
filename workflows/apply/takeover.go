package apply

import (
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// formerRun is the run of an older release that a change has taken over; nil without one. Its pause and its skipped nodes stay. Its
// approvals do not, since this release may plan other steps.
type formerRun struct{ temporalact.FormerRun }

// readFormer reads that run. If it has changed the record, the digest for which the change was reviewed no longer counts.
func readFormer(ctx workflow.Context, reviewed *string) (*formerRun, error) {
	t, ok := runbook.TakenOver(ctx)
	if !ok {
		return nil, nil
	}
	run, err := (&runbook.Caller{}).ReadFormer(ctx, t, "", api.SignalPause, api.SignalResume, api.SignalSkipNode)
	if run.HasStarted("CommitLeg", "SettleRecord", "UpdateRecord") {
		*reviewed = ""
	}
	return &formerRun{run}, err
}

// inherit gives a change the pause of the former run, and takes its approvals away. One that has reached the nodes goes on without another
// pre-flight, which would refuse what it is waiting for: a blocked drain, or a node that does not return.
func (c *change) inherit(ctx workflow.Context, former *formerRun) {
	if c.planner.former = former; former == nil {
		return
	}
	s := c.state
	s.Begun = s.Begun || former.HasStarted("CommitLeg", api.TypeUpgradeNode)
	if s.Approved = nil; s.Paused && s.Pause == nil {
		s.Pause = &api.PauseStatus{Since: workflow.Now(ctx)}
	}
	for _, m := range former.Messages {
		switch req, ok := runbook.FormerValue[api.UpgradeRequest](m.Payload); {
		case m.Name == api.SignalResume:
			s.Paused, s.Pause = false, nil
		case m.Name == api.SignalPause && ok && !s.Paused:
			s.Paused, s.Pause = true, &api.PauseStatus{Since: m.At, Reason: req.Reason, By: req.By}
		}
	}
}

// observeAfterFormer waits for the nodes that the former run worked on, reads all nodes, and skips those that it had skipped. The history
// does not tell whether a signal was refused, so only an update skips a control plane.
func (p *planner) observeAfterFormer(ctx workflow.Context) error {
	former, until := p.former, workflow.GetInfo(ctx).WorkflowStartTime.Add(upgrade.TakeoverLimit-time.Minute)
	var late []string
	for _, id := range former.Children {
		if node, ok := strings.CutPrefix(id, cluster.NodeWorkID(p.name, "")); ok {
			if err := p.awaitNode(ctx, node, until); err != nil {
				return err
			}
			if !workflow.Now(ctx).Before(until) {
				late = append(late, node)
			}
		}
	}
	wereReady := p.cluster.Targets(func(m api.MemberStatus) bool { return m.Phase == api.MemberReady }) // the others are joining
	if err := p.cluster.ObserveFinal(ctx); err != nil {
		return err
	}
	for _, m := range former.Messages {
		req, _ := runbook.FormerValue[api.UpgradeRequest](m.Payload)
		n := p.cluster.FindObserved(req.Node)
		skips := m.Name == api.SignalSkipNode && n.Machine != "" && (m.UpdateID != "" || n.Role != cluster.RoleControlPlane)
		if skips && !slices.Contains(p.state.Skipped, n.Machine) {
			p.state.Skipped = append(p.state.Skipped, n.Machine)
		}
	}
	p.former = nil
	return p.holdForNodes(ctx, wereReady, late)
}

// holdForNodes blocks a change that has begun while nodes are not ready any more, or their work has not ended in time. One that the change has
// broken counts as done in the next plan, which would go on to break the others.
func (p *planner) holdForNodes(ctx workflow.Context, wereReady []wire.UpgradeTarget, late []string) error {
	var names []string
	for _, t := range wereReady {
		n := p.cluster.FindObserved(t.Node.MachineID) // empty if it has left
		if n.Name != "" && (!n.NodeReady || slices.Contains(late, n.Name)) && !slices.Contains(p.state.Skipped, n.Machine) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 || !p.state.Begun {
		return nil
	}
	why := "not healthy since the takeover: " + wire.Listed(names) + "; if this change is the cause, it will break the next node, too"
	if err := p.control.WaitForOperator(ctx, why); err != nil {
		return err
	}
	return p.cluster.ObserveFinal(ctx)
}
