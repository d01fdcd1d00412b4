package nodegroup

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// onPool reports whether the group's machines exist before it takes them. They have names of their own, and get their config from a worker.
func (g *group) onPool() bool { return g.CloudContext.Capabilities.Pool }

// takeName gives a member the name of its machine.
func (g *group) takeName(m *api.Member, machine cloud.Machine) {
	if g.onPool() {
		m.Name = machine.Name
	}
}

// handleOf returns a name by which other workflows find a member, also if it is about to get another one.
func (g *group) handleOf(m *api.Member) string {
	if g.onPool() && m.CloudID == "" {
		return m.ID
	}
	return m.Name
}

// followMoved gives members their new addresses.
func (g *group) followMoved(moved []cluster.NodeAddress) {
	for _, n := range moved {
		if m := g.member(n.MachineID); m != nil {
			m.Address, m.Private, g.dirty = n.Address, n.Private, true
		}
	}
}

// installer installs the machines that the group has taken from a pool.
type installer struct {
	*group
	tasks *tasks
	// installed are the ids of members whose installation has ended before the watch has seen that.
	installed map[string]bool
}

// installMachines starts the installation of each machine that needs one.
func (i *installer) installMachines() {
	if !i.onPool() || i.state.Paused != nil {
		return
	}
	for _, m := range i.state.Members {
		if task := "install " + m.ID; m.Phase == api.MemberBooting && m.CloudState == cloud.MachineCreating && !i.installed[m.ID] && !i.inProgress[task] {
			i.tasks.startMemberTask(i.tasks.untilNewRun, task, func(ctx workflow.Context, _ string) error { return i.install(ctx, m) })
		}
	}
}

// install fails a member only if Talos refuses it. After other errors its deadline decides.
func (i *installer) install(ctx workflow.Context, m *api.Member) error {
	err := runbook.Do(ctx, &runbook.Caller{CloudContext: i.CloudContext}, i.Waiting("install "+m.Name, i.Timing().Running), runbook.ACloud.InstallMachine,
		activities.InstallMachineInput{Ref: cloud.MachineRef{Owner: i.owner(), ID: m.ID, Cloud: m.CloudID}})
	switch {
	case err == nil:
		i.installed[m.ID] = true
	case ctx.Err() != nil || m.Phase != api.MemberBooting:
	case runbook.KindOf(err) == fault.Invalid:
		i.tasks.replacer.failMember(workflow.Now(ctx), m.ID, err)
	default:
		_ = runbook.Sleep(ctx, i.Timing().Backoff*15, "try again to install "+m.Name) // the loop starts the next attempt
	}
	return nil
}
