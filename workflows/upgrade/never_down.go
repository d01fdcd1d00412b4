package upgrade

import (
	"cmp"
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func neverDown(ctx workflow.Context) bool {
	return workflow.GetVersion(ctx, changeNeverDown, workflow.DefaultVersion, 1) >= 1
}

// recordAhead records the versions that control planes have got without the record knowing it, by hand or from an older
// release, before another control plane is created.
func (u *upgrade) recordAhead(ctx workflow.Context) error {
	rec := u.resolved.Record
	known := plan.Ahead(rec, cluster.Components{})
	rec.Ahead = known
	for _, n := range u.observed {
		rec.Ahead = plan.Ahead(rec, n.Components())
	}
	if rec.Ahead == known || !neverDown(ctx) {
		return nil
	}
	_, err := runbook.Call(ctx, &u.Caller, u.Short("record the versions of control planes"), runbook.ARecords.UpdateRecord,
		activities.RecordChange{Ref: u.Ref(), Ahead: rec.Ahead})
	if err == nil {
		u.resolved.Record.Ahead = rec.Ahead
	}
	return err
}

// talosToRecord returns the Talos that the record needs before a control plane is made of it: the wanted one if the recorded one is
// given up, or a newer one that a control plane runs. It is empty if the recorded one will do.
func (u *upgrade) talosToRecord() string {
	recorded, out := u.resolved.Record.Pinned.TalosVersion, ""
	if wanted := u.resolved.Pinned.TalosVersion; plan.Newer(recorded, wanted) {
		return wanted
	}
	for _, n := range u.observed {
		if n.Role == cluster.RoleControlPlane && plan.Newer(n.Talos, cmp.Or(out, recorded)) {
			out = n.Talos
		}
	}
	return out
}

// awaitsTalos reports whether new control planes have to wait until the record has the right Talos.
func (u *upgrade) awaitsTalos(ctx workflow.Context) bool {
	return u.talosToRecord() != "" && neverDown(ctx)
}

// talosRefusals refuses a file that asks for new control planes while the record has the wrong Talos. An upgrade without a file is
// the remedy, so it is not refused: it adds missing ones after its stages.
func (u *upgrade) talosRefusals(ctx workflow.Context) []plan.Refusal {
	talos := u.talosToRecord()
	if talos == "" || u.in.Spec == nil {
		return nil
	}
	all, want := u.controlPlaneStates(), u.resolved.Spec.ControlPlane.Replicas
	adds := len(all) < want || u.Spec.ControlPlane.Replicas < want || slices.ContainsFunc(all, func(c plan.ControlPlane) bool { return c.Former })
	if !adds || !neverDown(ctx) {
		return nil
	}
	return []plan.Refusal{{
		Field: "controlPlane",
		Reason: fmt.Sprintf("new control planes would get the recorded Talos %s instead of %s; first run: ichor upgrade %s --talos %s",
			u.resolved.Record.Pinned.TalosVersion, talos, u.Ref().Name, talos),
	}}
}

// unusedTalos returns the recorded version of Talos if it may give way to that of a stage: the upgrade asks for this older one,
// and no node runs a newer. It reads the nodes again, since some may have joined during an approval or a pause.
func (u *upgrade) unusedTalos(ctx workflow.Context, stage string) (string, error) {
	recorded, wanted := u.resolved.Record.Pinned.TalosVersion, u.resolved.Pinned.TalosVersion
	// Control planes that this run has added have the recorded version.
	if stage != wanted || !plan.Newer(recorded, wanted) || len(u.newControlPlanes) > 0 {
		return "", nil
	}
	nodes := u.observed
	if neverDown(ctx) {
		err := u.AskGroups(ctx, u.reportingGroups())
		if err == nil {
			nodes, err = u.observe(ctx, nil)
		}
		if err != nil {
			return "", err
		}
	}
	if !plan.NoneRunsNewer(nodes, wanted) {
		return "", nil
	}
	return recorded, nil
}
