package lifecycle

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// watchSlack is what a run may need beyond the deadlines of the control planes, to end its other steps.
const watchSlack = 5 * time.Minute

// rollbackGuard decides whether a creation that has failed may delete its cluster.
type rollbackGuard struct{ *provision }

// mayHaveServed returns why the cluster may have data, or "" if its Kubernetes API has never served. Only a run that has created the record
// and has watched the control planes since can know that: a record may be an old copy, and a cluster that is silent now may have served before.
func (p rollbackGuard) mayHaveServed(ctx workflow.Context) string {
	const served = "its Kubernetes API has served"
	c := p.control
	switch {
	case p.resumed:
		return "an earlier run began it, and its Kubernetes API may have served since"
	case p.sawItServe():
		return served
	case c.begunAt.IsZero():
		return p.strangeMachines(ctx)
	case p.wasHeldUp(workflow.GetInfo(ctx).WorkflowStartTime, workflow.Now(ctx)):
		return "this run was held up, and its Kubernetes API may have served meanwhile"
	}
	switch serves, err := p.serves(ctx); {
	case err != nil:
		return "its Kubernetes API could not be asked (" + runbook.MessageOf(err) + ")"
	case serves:
		return served
	}
	return ""
}

func (p rollbackGuard) sawItServe() bool {
	return p.After(stepAPI)() || p.After(stepManifests)() || slices.ContainsFunc(p.CurrentProgress().Nodes, hasJoined)
}

func (p rollbackGuard) serves(ctx workflow.Context) (bool, error) {
	return runbook.Call(ctx, p.unblocked(), p.Short("ask the Kubernetes API"), runbook.A.Kube.ProbeCluster, kubeact.ProbeClusterInput{Ref: p.Ref()})
}

// unblocked makes calls for which a refused credential is a failure like others.
func (p rollbackGuard) unblocked() *runbook.Caller {
	return &runbook.Caller{CloudContext: p.CloudContext}
}

// scheduleBackups is for a cluster that is kept, which may get workloads if its Kubernetes API serves. A failure is noted.
func (p rollbackGuard) scheduleBackups(ctx workflow.Context) {
	p.attempt(ctx, "schedule backups", func(ctx workflow.Context) error {
		if !p.sawItServe() {
			if serves, err := p.serves(ctx); !serves {
				return err
			}
		}
		return runbook.Do(ctx, p.unblocked(), p.Short("schedule backups"), runbook.A.Sweeps.EnsureSweep, sweep.EnsureSweepInput{Ref: p.Ref()})
	})
}

// wasHeldUp reports whether the control planes have had more time than the deadlines of a run allow that is not interrupted.
func (p rollbackGuard) wasHeldUp(start, now time.Time) bool {
	t, c := p.Timing(), p.control
	if c.begunAt.Sub(start) > t.Image+watchSlack { // it may be an old copy of a run, whose groups have adopted the machines
		return true
	}
	if c.bootstrapAt.IsZero() {
		return now.Sub(c.begunAt) > t.Provision+time.Duration(t.Replacements+1)*(t.Running+t.Joined)+watchSlack
	}
	return now.Sub(c.bootstrapAt) > 2*t.Bootstrap+watchSlack
}

// strangeMachines is mayHaveServed for a run that has requested no machine. Temporal's database may be an old copy, too.
func (p rollbackGuard) strangeMachines(ctx workflow.Context) string {
	if p.CloudContext.Account == "" { // the rollback does not touch the cloud
		return ""
	}
	switch machines, err := runbook.ListMachines(ctx, &p.Runbook); {
	case err != nil:
		return "its machines could not be listed (" + runbook.MessageOf(err) + ")"
	case len(machines) > 0:
		return "it has machines that this run has not created"
	}
	return ""
}

func hasJoined(m api.MemberStatus) bool {
	return m.Phase == api.MemberJoined || m.Phase == api.MemberReady
}
