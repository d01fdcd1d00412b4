package worker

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

// factoryAdapter implements activities.Factory and activities.Releases with an Image Factory.
type factoryAdapter struct{ factory imagefactory.Factory }

func (f factoryAdapter) Pin(ctx context.Context, spec cluster.Spec, os cluster.Talos, arch string, caps cloud.Capabilities) (cluster.Pinned, error) {
	if caps.UserDataFirst {
		os.Contract = cmp.Or(os.Contract, machineconfig.FirstContract)
	}
	out, err := f.factory.Pin(ctx, os, spec.Kubernetes.Version, imagefactory.Target{
		Platform: caps.TalosPlatform, Arch: cmp.Or(arch, cluster.DefaultArch), Format: caps.ImageFormat,
	})
	out.Arch = arch
	if catalog.Of(spec.Cloud).Installs {
		out.Image = "" // nothing is imported: people boot the ISO, and machines pull the installer
	}
	return out, err
}

func (f factoryAdapter) CheckInstaller(ctx context.Context, image string) error {
	return f.factory.CheckInstaller(ctx, image)
}

func (f factoryAdapter) BuildImage(ctx context.Context, url string) error {
	return f.factory.BuildImage(ctx, url)
}

func (f factoryAdapter) ExtensionLabels(ctx context.Context, version string, names []string) ([]cluster.Tag, error) {
	return f.factory.ExtensionLabels(ctx, version, names)
}

// Rules returns the upgrade rules of this version of Ichor for the releases that the factory builds.
func (f factoryAdapter) Rules(ctx context.Context) (plan.VersionRules, error) {
	releases, err := f.factory.Releases(ctx)
	if err != nil {
		return plan.VersionRules{}, err
	}
	return talosversion.VersionRules(releases), nil
}
