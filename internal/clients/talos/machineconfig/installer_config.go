package machineconfig

import (
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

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
