package activities

import (
	"context"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ApplicableConfig is a wanted machine config as a node can take it.
type ApplicableConfig struct {
	Config secrets.Value
	SHA256 string
	// Lacks are the paths of the wanted config that only a new machine gets.
	Lacks []string
	// Running is the node's present config. It is not read if it is the wanted one.
	Running secrets.Value
}

// Fit leaves a node, whose running config has the digest runs, the settings with which its machine was made. On a cloud that
// translates addresses, one of them is the name of its address in its certificate: only the node knows whether it needs that, so every
// config for a running node has to pass here. Without an answer of the node the result is the wanted config, with the error.
func (r *Renderer) Fit(ctx context.Context, m Machines, address, runs string, wanted secrets.Value) (ApplicableConfig, error) {
	out, err := r.digested(wanted)
	if err != nil || out.SHA256 == runs {
		return out, err
	}
	named := out
	if k, _ := catalog.Named(r.Rec.Spec.Cloud.Provider); k.Translates {
		if named, err = r.withAddress(wanted, address); err != nil || named.SHA256 == runs {
			return named, err
		}
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	if out.Running, err = m.Config(ctx, r.Bundle, address); err != nil {
		return out, err
	}
	if named.SHA256 != out.SHA256 {
		if keeps, err := r.Configs.NamesAddress(out.Running, address); err != nil {
			return out, err
		} else if keeps {
			out.Config, out.SHA256 = named.Config, named.SHA256
		}
	}
	if _, lacks, err := r.Configs.Fit(out.Running, out.Config, nil); err != nil || len(lacks) == 0 {
		return out, err
	}
	encrypted, err := m.Encryption(ctx, r.Bundle, address)
	if err != nil {
		return out, err
	}
	config, lacks, err := r.Configs.Fit(out.Running, out.Config, encrypted)
	if err != nil {
		return out, err
	}
	out.Config, out.Lacks = config, lacks
	out.SHA256, err = r.Configs.Digest(config)
	return out, err
}

func (r *Renderer) digested(config secrets.Value) (ApplicableConfig, error) {
	sum, err := r.Configs.Digest(config)
	return ApplicableConfig{Config: config, SHA256: sum}, err
}

func (r *Renderer) withAddress(config secrets.Value, address string) (ApplicableConfig, error) {
	named, err := r.Configs.WithAddress(config, address)
	if err != nil {
		return ApplicableConfig{Config: config}, err
	}
	return r.digested(named)
}

// NeedsReboot reports whether a node is known to need a reboot for a config, once it runs the Talos that the config is for.
func (r *Renderer) NeedsReboot(f ApplicableConfig) bool {
	if f.Running.Empty() {
		return false
	}
	needs, err := r.Configs.NeedsReboot(f.Running, f.Config, r.Rec.Pinned.TalosVersion)
	return err == nil && needs
}

// ExtensionSettingsDiffer reports whether a node is known to lack settings of a config that have to match its image.
func (r *Renderer) ExtensionSettingsDiffer(f ApplicableConfig) bool {
	if f.Running.Empty() {
		return false
	}
	differ, err := r.Configs.ExtensionSettingsDiffer(f.Running, f.Config)
	return err == nil && differ
}

// KeepsAPI reports whether a control plane is known to serve the Kubernetes API while it gets a config.
func (r *Renderer) KeepsAPI(f ApplicableConfig, talos string) bool {
	if f.Running.Empty() {
		return false
	}
	keeps, err := r.Configs.KeepsAPI(f.Running, f.Config, talos)
	return err == nil && keeps
}
