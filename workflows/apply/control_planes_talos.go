package apply

import (
	"cmp"
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// recordAhead records the versions that control planes have got without the record knowing it, by hand or from an older
// release, before another control plane is created.
func (m *membership) recordAhead(ctx workflow.Context) error {
	rec := m.Cluster.Resolved.Record
	known := upgradeplan.VersionsAhead(rec, cluster.Components{})
	rec.VersionsAhead = known
	for _, n := range m.Cluster.Observed {
		rec.VersionsAhead = upgradeplan.VersionsAhead(rec, n.Components())
	}
	if rec.VersionsAhead == known {
		return nil
	}
	_, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Short("record the versions of control planes"), runbook.A.Records.UpdateRecord,
		activities.RecordChange{Ref: m.Book.Ref(), VersionsAhead: rec.VersionsAhead})
	if err == nil {
		m.Cluster.Resolved.Record.VersionsAhead = rec.VersionsAhead
	}
	return err
}

// talosToRecord returns the Talos that the record needs before a control plane is made of it: the wanted one if the recorded one is
// given up, or a newer one that a control plane runs. It is empty if the recorded one will do.
func (m *membership) talosToRecord() string {
	recorded, out := m.Cluster.Resolved.Record.Pinned.TalosVersion, ""
	if wanted := m.Cluster.Resolved.Pinned.TalosVersion; plan.Newer(recorded, wanted) {
		return wanted
	}
	for _, n := range m.Cluster.Observed {
		if n.Role == cluster.RoleControlPlane && plan.Newer(n.Talos, cmp.Or(out, recorded)) {
			out = n.Talos
		}
	}
	return out
}

// awaitsTalos reports whether new control planes have to wait until the record has the right Talos.
func (m *membership) awaitsTalos() bool {
	return m.talosToRecord() != ""
}

// talosRefusals refuses a file that asks for new control planes while the record has the wrong Talos. An upgrade without a file is
// the remedy, so it is not refused: it adds missing ones after its stages.
func (m *membership) talosRefusals() []plan.Refusal {
	talos := m.talosToRecord()
	if talos == "" || !m.hasFile {
		return nil
	}
	all, want := m.controlPlaneStates(), m.Cluster.Resolved.Spec.ControlPlane.Replicas
	adds := len(all) < want || m.Book.Spec.ControlPlane.Replicas < want ||
		slices.ContainsFunc(all, func(c plan.ControlPlane) bool { return c.Former })
	if !adds {
		return nil
	}
	return []plan.Refusal{{
		Field: "controlPlane",
		Reason: fmt.Sprintf("new control planes would get the recorded Talos %s instead of %s; first run: %s",
			m.Cluster.Resolved.Record.Pinned.TalosVersion, talos, remedy.RecordVersion(m.Book.Ref().Name, "talos", talos)),
	}}
}
