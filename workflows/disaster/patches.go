package disaster

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Patches corrects those that keep the new control planes of a restore or a recovery from serving. Without New it changes nothing.
type Patches struct {
	Book *runbook.Runbook
	New  *cluster.PlanePatches
}

// Check fails if Record would, or if a secret is missing without which no new control plane gets its config.
func (p Patches) Check(ctx workflow.Context) error {
	if spec := p.Book.Spec; p.New == nil && len(spec.Talos.References) > 0 {
		p.New = &cluster.PlanePatches{Talos: spec.Talos.Patches, ControlPlane: spec.ControlPlane.Patches}
	}
	if p.New == nil {
		return nil
	}
	_, err := runbook.Call(ctx, &p.Book.Caller, p.Book.Short("check the patches"), runbook.A.Versions.RecordPatches,
		versionact.RecordPatchesInput{Ref: p.Book.Ref(), Patches: *p.New, DryRun: true})
	return err
}

// Record records them for new machines, and updates rec.
func (p Patches) Record(ctx workflow.Context, rec *cluster.Record) error {
	if p.New == nil {
		return nil
	}
	l := p.Book
	out, err := runbook.Call(ctx, &l.Caller, l.Short("record the patches"), runbook.A.Versions.RecordPatches,
		versionact.RecordPatchesInput{Ref: l.Ref(), Patches: *p.New})
	if err == nil {
		*rec, l.Spec = out, out.Spec
	}
	return err
}

// Apply gives them to the new control planes, which an earlier run may have created.
func (p Patches) Apply(ctx workflow.Context, nodes []wire.UpgradeTarget) error {
	if p.New == nil {
		return nil
	}
	for _, t := range nodes {
		if err := p.applyTo(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

func (p Patches) applyTo(ctx workflow.Context, t wire.UpgradeTarget) error {
	l, name := p.Book, t.Node.Name
	work := activities.NodeWorkInput{Ref: l.Ref(), Target: t, Holder: workflow.GetInfo(ctx).WorkflowExecution.ID}
	out, err := runbook.CallDisruptive(ctx, l.Disruption(plan.ForRestore), l.Waiting("configure "+name, l.Timing().Joined), runbook.A.Talos.ApplyMachineConfig,
		talosact.ApplyConfigInput{NodeWorkInput: work})
	if err != nil || !out.Staged {
		return err
	}
	err = runbook.DoDisruptive(ctx, l.Disruption(plan.ForRestore), l.Waiting("reboot "+name, runbook.RebootTimeout), runbook.A.Talos.RebootNode,
		talosact.RebootInput{NodeWorkInput: work, BootID: out.BootID})
	if err != nil {
		return err
	}
	_, err = runbook.Call(ctx, &l.Caller, l.Waiting("wait for "+name, l.Timing().Joined), runbook.A.Talos.WaitBooted,
		talosact.WaitBootedInput{NodeWorkInput: work, BootID: out.BootID, Unready: true})
	return err
}

// Explain adds to the error of a wait for etcd or the Kubernetes API that a patch may be the cause, if the spec has one. then leads to again,
// the command that continues.
func (p Patches) Explain(err error, then string, again remedy.Remedy) error {
	kind := runbook.KindOf(err)
	if kind != fault.NotYet && kind != fault.Unavailable || runbook.ReasonOf(err) == fault.Paused ||
		len(p.Book.Spec.PatchesOf(cluster.RoleControlPlane, cluster.ControlPlaneGroup)) == 0 {
		return err
	}
	return runbook.Fail(kind, "%s; if a patch is the cause, correct it, %s: %s", runbook.MessageOf(err), then, again.WithPatches(true))
}
