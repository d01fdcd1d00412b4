package apply

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepRemoveFailed = "remove failed control planes"

// fixesFirst reports whether the stages of a corrective change come before more control planes, which would get the recorded config that
// has broken the others.
func (m *membership) fixesFirst() bool {
	return len(m.PlanProgress.Plan.Stages) > 0 && m.stages.HasBrokenControlPlane()
}

// failedAdditions names the control planes beyond the recorded number that have failed before a corrective change. They may vote in etcd,
// and no stage reaches them.
func (m *membership) failedAdditions() (ids, names []string) {
	all := m.controlPlaneStates()
	if !m.fixesFirst() || !slices.ContainsFunc(all, func(c plan.ControlPlane) bool { return c.State == plan.ControlPlaneServes }) {
		return nil, nil
	}
	for _, c := range all {
		if c.State == plan.ControlPlaneFailed && len(all)-len(ids) > m.Book.Spec.ControlPlane.Replicas {
			member, _ := m.Book.FindMember(c.ID)
			ids, names = append(ids, c.ID), append(names, member.Name)
		}
	}
	return ids, names
}

func (m *membership) hasFailedAdditions(workflow.Context) bool {
	ids, _ := m.failedAdditions()
	return len(ids) > 0
}

// removeFailedAdditions takes them out of etcd, and deletes them. Only a second one does not wait for its turn. There is no snapshot,
// which a broken control plane may not give: the run that added them has stored one.
func (m *membership) removeFailedAdditions(ctx workflow.Context) error {
	ids, names := m.failedAdditions()
	what := "remove " + strings.Join(names, ", ")
	have := len(m.controlPlaneStates())
	if have != 2 {
		if err := m.disruption(have, what).AwaitAdmission(ctx); err != nil {
			return err
		}
		if _, err := m.read(ctx); err != nil { // one may have recovered meanwhile
			return err
		}
		ids, names = m.failedAdditions()
	}
	m.State.Begun = true
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	m.changed = true
	for i, id := range ids {
		x := m.disruption(have-i, what)
		if err := x.Run(ctx, func() error { return m.remove(detached, x, id) }); err != nil {
			return runbook.Failed("remove "+names[i], err)
		}
	}
	_, err := m.read(ctx)
	return err
}
