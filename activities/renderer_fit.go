package activities

import (
	"context"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/secrets"
)

// fitted is a wanted machine config as a node can take it.
type fitted struct {
	config secrets.Value
	sha256 string
	// lacks are the paths of the wanted config that only a new machine gets.
	lacks []string
	// running is the node's present config. It is not read if it is the wanted one.
	running secrets.Value
}

// fit leaves a node, whose running config has the digest runs, the settings with which its machine was made. Without an answer of
// the node the result is the wanted config, with the error.
func (r *Renderer) fit(ctx context.Context, m Machines, address, runs string, wanted secrets.Value) (out fitted, err error) {
	out.config = wanted
	if out.sha256, err = r.configs.Digest(wanted); err != nil || out.sha256 == runs {
		return out, err
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	if out.running, err = m.Config(ctx, r.bundle, address); err != nil {
		return out, err
	}
	if _, lacks, err := r.configs.Fit(out.running, wanted, nil); err != nil || len(lacks) == 0 {
		return out, err
	}
	encrypted, err := m.Encryption(ctx, r.bundle, address)
	if err != nil {
		return out, err
	}
	config, lacks, err := r.configs.Fit(out.running, wanted, encrypted)
	if err != nil {
		return out, err
	}
	out.config, out.lacks = config, lacks
	out.sha256, err = r.configs.Digest(config)
	return out, err
}

// needsReboot reports whether a node is known to need a reboot for a config, once it runs the Talos that the config is for.
func (r *Renderer) needsReboot(f fitted) bool {
	if f.running.Empty() {
		return false
	}
	needs, err := r.configs.NeedsReboot(f.running, f.config, r.Rec.Pinned.TalosVersion)
	return err == nil && needs
}

// keepsAPI reports whether a control plane is known to serve the Kubernetes API while it gets a config.
func (r *Renderer) keepsAPI(f fitted, talos string) bool {
	if f.running.Empty() {
		return false
	}
	keeps, err := r.configs.KeepsAPI(f.running, f.config, talos)
	return err == nil && keeps
}
