package worker

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// inspector reads data for the pre-flight of upgrades.
type inspector struct{ factory imagefactory.Factory }

var _ activities.Inspector = inspector{}

func (inspector) Authorities(bundle secrets.Value) ([]live.Certificate, error) {
	return talos.Authorities(bundle)
}

func (inspector) Node(ctx context.Context, bundle secrets.Value, address string) (live.Inspection, error) {
	return talos.Inspect(ctx, bundle, address)
}

func (inspector) Refusals(config secrets.Value, on live.RunsWith) ([]live.RefusedSetting, error) {
	return machineconfig.Refusals(config, on)
}

func (inspector) PatchWithout(patch []byte, settings []live.RefusedSetting) ([]byte, error) {
	return machineconfig.PatchWithout(patch, settings)
}

func (i inspector) InstallerBytes(ctx context.Context, image string) (int64, error) {
	return i.factory.InstallerBytes(ctx, image)
}
