package adapter

import (
	"cmp"
	"context"

	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Factory implements activities.Factory and activities.Releases with an Image Factory.
type Factory struct{ Client imagefactory.Factory }

// Pin implements activities.Factory.
func (f Factory) Pin(ctx context.Context, spec cluster.Spec, os cluster.Talos, arch string, caps cloud.Capabilities) (cluster.Pinned, error) {
	if caps.UserDataFirst {
		os.Contract = cmp.Or(os.Contract, machineconfig.FirstContract)
	}
	out, err := f.Client.Pin(ctx, os, spec.Kubernetes.Version, imagefactory.Target{
		Platform: caps.TalosPlatform, Arch: cmp.Or(arch, cluster.DefaultArch), Format: caps.ImageFormat,
	})
	out.Arch = arch
	if catalog.Of(spec.Cloud).Installs {
		out.Image = "" // nothing is imported: people boot the ISO, and machines pull the installer
	}
	return out, err
}

// CheckInstaller implements activities.Factory.
func (f Factory) CheckInstaller(ctx context.Context, image string) error {
	return f.Client.CheckInstaller(ctx, image)
}

// BuildImage implements activities.Factory.
func (f Factory) BuildImage(ctx context.Context, url string) error {
	return f.Client.BuildImage(ctx, url)
}

// ExtensionLabels implements activities.Factory.
func (f Factory) ExtensionLabels(ctx context.Context, version string, names []string) ([]cluster.Tag, error) {
	return f.Client.ExtensionLabels(ctx, version, names)
}

// Rules returns the upgrade rules of this version of Ichor for the releases that the factory builds.
func (f Factory) Rules(ctx context.Context) (plan.VersionRules, error) {
	releases, err := f.Client.Releases(ctx)
	if err != nil {
		return plan.VersionRules{}, err
	}
	return talosversion.VersionRules(releases), nil
}
