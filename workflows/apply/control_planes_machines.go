package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// machineSettings prepares the flavor, disk and placement of control planes for the record, ahead of the rest of a spec.
type machineSettings struct {
	book    *runbook.Runbook
	cluster *upgrade.Cluster
}

// wanted returns the recorded spec with the wanted settings, and whether they differ from the recorded ones.
func (m machineSettings) wanted() (spec cluster.Spec, differs bool) {
	spec, want := m.book.Spec, m.cluster.Resolved.Spec.ControlPlane
	cp := &spec.ControlPlane
	cp.Flavor, cp.DiskGiB, cp.Zone, cp.Zones, cp.AntiAffinity = want.Flavor, want.DiskGiB, want.Zone, want.Zones, want.AntiAffinity
	return spec, !api.Equal(spec.ControlPlane, m.book.Spec.ControlPlane)
}

// pin renders a spec with the recorded versions.
func (m machineSettings) pin(ctx workflow.Context, spec cluster.Spec) (wire.PinnedStage, error) {
	return runbook.Call(ctx, &m.book.Caller, m.book.Short("render the configs of control planes"), runbook.A.Versions.FreezeLeg,
		versionact.PinStageInput{Ref: m.book.Ref(), Spec: spec, To: activities.VersionsOf(m.cluster.Resolved.Record.Pinned)})
}
