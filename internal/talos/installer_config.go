package talos

import (
	"net/netip"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// WithInstaller returns a config that names an installer image. Error: Internal, without content, when it cannot be read.
func WithInstaller(config secrets.Value, image string) (secrets.Value, error) {
	cfg, err := readConfig(config.Reveal())
	if err != nil || cfg.Machine() == nil || installerOf(cfg) == image {
		return config, err
	}
	if cfg, err = withInstaller(cfg, image); err != nil {
		return config, fault.New(fault.Internal, "name the installer", "%s", explain(err))
	}
	text, err := encode(cfg)
	return secrets.NewValue(text), err
}

// configuredAddresses returns the static addresses of all links of a config, in either form.
func configuredAddresses(cfg coreconfig.Provider) (out []netip.Addr) {
	add := func(texts []string) {
		for _, text := range texts {
			address, _, _ := strings.Cut(text, "/")
			if a, err := netip.ParseAddr(address); err == nil {
				out = append(out, a)
			}
		}
	}
	for _, l := range cfg.NetworkCommonLinkConfigs() {
		for _, a := range l.Addresses() {
			out = append(out, a.Address().Addr())
		}
	}
	for _, d := range devicesOf(cfg) {
		add(d.Addresses())
		for _, v := range d.Vlans() {
			add(v.Addresses())
		}
	}
	return out
}
