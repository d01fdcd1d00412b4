package nodegroup

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// pool has the steps of a group whose machines exist before it takes them. They have names of their own, which return with them, and get their
// config from a worker. On a cloud the steps do nothing.
type pool struct {
	*group
	joins *joinWatch
	tasks *tasks
	// installed are the ids of members whose installation has ended before the watch has seen that.
	installed map[string]bool
}

func (p *pool) isUsed() bool { return p.CloudContext.Capabilities.Pool }

// takeName gives a member the name of its machine. Its provider ID does not mean the replacement of an earlier use any more.
func (p *pool) takeName(m *api.Member, machine cloud.Machine) {
	if !p.isUsed() {
		return
	}
	m.Name = machine.Name
	for _, o := range p.state.Members {
		o.Aliases = slices.DeleteFunc(slices.Clone(o.Aliases), func(id string) bool { return id == machine.ProviderID })
	}
}

// givesBack reports whether a machine of the group is about to be free.
func (p *pool) givesBack() bool {
	return p.isUsed() && p.findMember(func(m *api.Member) bool { return m.Phase == api.MemberDeleting && m.CloudID != "" }) != nil
}

// leavesNode reports whether the removal of a member must not touch the Node object with its name: another member has its machine by now, or
// there is no Kubernetes API until one has.
func (p *pool) leavesNode(m *api.Member) bool {
	return p.isUsed() && (m.Reason == plan.ForRestore || p.findMember(func(o *api.Member) bool { return o != m && o.Name == m.Name && !o.Leaving() }) != nil)
}

// installMachines starts the installation of each machine that needs one.
func (p *pool) installMachines() {
	if !p.isUsed() || p.state.Paused != nil {
		return
	}
	for _, m := range p.state.Members {
		if task := "install " + m.ID; p.needsInstallation(m) && !p.inProgress[task] {
			p.tasks.startMemberTask(p.tasks.untilNewRun, task, func(ctx workflow.Context, _ string) error { p.install(ctx, m); return nil })
		}
	}
}

func (p *pool) needsInstallation(m *api.Member) bool {
	return m.Phase == api.MemberBooting && m.CloudState == cloud.MachineCreating && !p.installed[m.ID]
}

// install fails a member only if Talos refuses it. After other errors its deadline decides.
func (p *pool) install(ctx workflow.Context, m *api.Member) {
	err := runbook.Do(ctx, &runbook.Caller{CloudContext: p.CloudContext}, p.Waiting("install "+m.Name, p.Timing().Running), runbook.A.Cloud.InstallMachine,
		cloudact.InstallMachineInput{Ref: cloud.MachineRef{Owner: p.owner(), ID: m.ID, Cloud: m.CloudID}})
	switch {
	case err == nil:
		p.installed[m.ID] = true
		// The last installation restarts the watch, which then lists the machines at once.
		if p.joins.watchingJoins && m.CloudState == cloud.MachineCreating && p.findMember(p.needsInstallation) == nil {
			p.joins.stopJoinWatch()
		}
	case ctx.Err() != nil || m.Phase != api.MemberBooting:
	case runbook.KindOf(err) == fault.Invalid:
		p.tasks.replacer.failMember(workflow.Now(ctx), m.ID, err)
	default:
		_ = runbook.Sleep(ctx, p.Timing().Backoff*15, "try again to install "+m.Name) // the loop starts the next attempt
	}
}
