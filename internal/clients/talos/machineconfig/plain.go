package machineconfig

import (
	"maps"
	"reflect"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// plainBase generates the config of a role with the defaults of talosctl, and without a disk or an installer.
func (req RenderRequest) plainBase(contract *coreconfig.VersionContract, net network, bundle *machinery.Bundle, kubernetes string,
) (coreconfig.Provider, error) {
	return req.generate(net, kubernetes, generate.WithVersionContract(contract), generate.WithSecretsBundle(bundle),
		generate.WithInstallDisk(""), generate.WithInstallImage(""), generate.WithDNSDomain(constants.DefaultDNSDomain), generate.WithClusterDiscovery(true))
}

// applyPlain writes the facts of a machine into a config of the plain base. An imported node keeps what it had. A machine that Ichor
// installs gets its name and its disk, whatever the patches of the others say.
func (id identity) applyPlain(cfg coreconfig.Provider) (coreconfig.Provider, error) {
	var err error
	if had := id.plain.Imported.Hostname; id.plain.IsImported() {
		if had != "" && HostnameOf(cfg) != had {
			if cfg, err = withOnlyHostname(cfg, had); err != nil {
				return nil, err
			}
		}
		return SetInstaller(cfg, id.plain.Installer)
	}
	if ShortName(HostnameOf(cfg)) != id.name {
		if cfg, err = withOnlyHostname(cfg, id.name); err != nil {
			return nil, err
		}
	}
	if id.pool == nil {
		return cfg, nil
	}
	own := *id.pool
	if node := cfg.K8sNodeConfig(); node != nil && own.labels != nil { // drivers of volumes go by the zone that people have given
		own.labels = maps.Clone(own.labels)
		for key := range node.Labels() {
			delete(own.labels, key)
		}
	}
	return own.apply(cfg)
}

// HostnameOf returns the host name that a config sets, if any.
func HostnameOf(cfg coreconfig.Provider) string {
	if h := cfg.NetworkHostnameConfig(); h != nil {
		return h.Hostname()
	}
	return ""
}

// ShortName is a host name without its domain, and the name of its node.
func ShortName(hostname string) string {
	name, _, _ := strings.Cut(hostname, ".")
	return name
}

// withOnlyHostname is withHostname for a config that may name the host in the older form, too. Talos refuses both at once.
//
//nolint:staticcheck // imported configs have these settings in their older form
func withOnlyHostname(cfg coreconfig.Provider, name string) (coreconfig.Provider, error) {
	cfg, err := cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		if m := c.MachineConfig; m != nil && m.MachineNetwork != nil {
			m.MachineNetwork.NetworkHostname = ""
		}
		if m := c.MachineConfig; m != nil && m.MachineFeatures != nil {
			m.MachineFeatures.StableHostname = nil
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return withHostname(cfg, name)
}

// InstallerOf returns the installer image that a config names, in either form.
func InstallerOf(cfg coreconfig.Provider) string {
	for _, d := range cfg.Documents() {
		if u, ok := d.(*runtime.UnattendedInstallConfigV1Alpha1); ok {
			return u.Installer.Image
		}
	}
	return cfg.Machine().Install().Image()
}

// SetInstaller returns a config that names an installer image, or none.
//
//nolint:staticcheck // configs of the contract v1.13 have this setting in its older form
func SetInstaller(cfg coreconfig.Provider, image string) (coreconfig.Provider, error) {
	docs := cfg.Clone().Documents()
	var m *v1alpha1.MachineConfig
	for _, d := range docs {
		switch d := d.(type) {
		case *runtime.UnattendedInstallConfigV1Alpha1:
			d.Installer.Image, image = image, ""
		case *v1alpha1.Config:
			m = d.MachineConfig
		}
	}
	if m == nil {
		return container.New(docs...)
	}
	var install v1alpha1.InstallConfig
	if m.MachineInstall != nil {
		install = *m.MachineInstall
	}
	install.InstallImage, m.MachineInstall = image, &install
	if reflect.ValueOf(install).IsZero() { // it had only the image of a group's variant
		m.MachineInstall = nil
	}
	return container.New(docs...)
}

// WithInstaller returns a config that names an installer image. Error: Internal, without content, when it cannot be read.
func WithInstaller(config secrets.Value, image string) (secrets.Value, error) {
	cfg, err := ReadConfig(config.Reveal())
	if err != nil || cfg.Machine() == nil || InstallerOf(cfg) == image {
		return config, err
	}
	if cfg, err = SetInstaller(cfg, image); err != nil {
		return config, fault.New(fault.Internal, "name the installer", "%s", Explain(err))
	}
	text, err := Encode(cfg)
	return secrets.NewValue(text), err
}
