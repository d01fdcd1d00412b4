package activities

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ApplyConfigInput names a node and the versions for its config.
type ApplyConfigInput struct {
	NodeWorkInput
	// Stage has the versions; nil means those of the record. Components replace some of them.
	Stage      *PinnedStage       `json:"leg,omitempty"`
	Components cluster.Components `json:"components,omitzero"`
	// KeepVersions leaves the node the versions of Kubernetes that it runs, whatever the record says: an upgrade may not be finished.
	KeepVersions bool `json:"keepVersions,omitempty"`
}

// ApplyConfigResult is the config that the node has or will have.
type ApplyConfigResult struct {
	SHA256  string `json:"sha256"`
	Changed bool   `json:"changed,omitempty"`
	// Staged means that the config takes effect at the next boot. BootID is the id of the current one.
	Staged bool   `json:"staged,omitempty"`
	BootID string `json:"bootID,omitempty"`
}

// ApplyMachineConfig renders the config of a node and applies it unless the node runs it and has
// no other one staged: at once if the node accepts it without a reboot, else staged for the next
// boot. It updates the taints of the Node object, too. Unless the config is staged, it returns when
// the node reports it. While the access of administrators is being removed, the node first tries a
// config that needs no reboot, and keeps it only if this worker can still connect. A component that is newer
// on the node keeps its version, and the record learns the versions of a control plane before that does. Safe to repeat.
// Errors: Invalid, naming the field, when the config cannot be rendered or the node refuses it;
// Unsafe when the worker could not connect and the node restored its previous config.
func (a *Talos) ApplyMachineConfig(ctx context.Context, in ApplyConfigInput) (ApplyConfigResult, error) {
	var out ApplyConfigResult
	r, bundle, err := openRenderer(ctx, a.Store, a.Configs, in.Ref, in.Stage)
	if err != nil {
		return out, err
	}
	t := in.Target
	if in.KeepVersions {
		if in.Components, err = a.configuredVersions(ctx, bundle, t); err != nil {
			return out, err
		}
	}
	apply := configChange{control: a.Machines, bundle: bundle, node: t.Node, tries: len(r.rec.FormerAdmins) > 0}
	if err := apply.render(ctx, r, t, in.Components); err != nil {
		return out, err
	}
	settings, err := a.Configs.NodeSettings(apply.config)
	if err != nil {
		return out, err
	}
	sent, tainted := false, false
	err = poll(ctx, "apply the config of "+t.Node.Name, a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		f, err := facts(ctx, a.Machines, bundle, t)
		switch {
		case err != nil:
			return false, "does not answer", err
		case f.Stage == maintenance:
			return false, "", fault.New(fault.Unsafe, "apply the config of "+t.Node.Name,
				"the node waits for a config (maintenance mode): it has lost its state and must be replaced")
		}
		if err := apply.keepNewer(ctx, r, t, f); err != nil {
			return false, "its versions cannot be kept", err
		}
		out.SHA256 = apply.sha256
		if !tainted {
			if err := a.taint(ctx, in, r.rec.Spec, f.Taints, settings.Taints); err != nil {
				return false, "the taints of its Node object cannot be set", err
			}
			tainted = true
		}
		call, cancel := within(ctx, factsTimeout)
		defer cancel()
		if f.ConfigSHA256 == out.SHA256 {
			apply.undo = nil
			out.Changed = sent || f.NextConfigSHA256 != ""
			return true, "has it", apply.keep(call, f)
		}
		out.BootID = f.BootID
		staged, err := apply.send(call)
		if !fault.Is(err, fault.Invalid) {
			apply.undo = nil
		}
		if staged {
			out.Changed, out.Staged = true, true
			return true, "staged", nil
		}
		sent = sent || err == nil || fault.Is(err, fault.Ambiguous, fault.Unavailable)
		if fault.Is(err, fault.Ambiguous) {
			return false, "sent; the answer was lost", nil
		}
		return false, "sent; the node does not report it yet", err
	})
	apply.takeBack(ctx, r, err)
	return out, err
}

// configuredVersions returns the versions of Kubernetes in the machine config that a node has.
func (a *Talos) configuredVersions(ctx context.Context, bundle secrets.Value, t UpgradeTarget) (out cluster.Components, err error) {
	err = poll(ctx, "read the versions of "+t.Node.Name, a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		f, err := facts(ctx, a.Machines, bundle, t)
		if err != nil {
			return false, "does not answer", err
		}
		n := nodeOf(t, f)
		out = cluster.Components{APIServer: n.APIServer, ControllerManager: n.ControllerManager, Scheduler: n.Scheduler, Kubelet: n.Kubelet}
		return n.Kubelet != "" || f.Stage == maintenance, "does not tell its versions", nil
	})
	return out, err
}

// A config that may remove the access of this worker is tried for a limited time. The node restores
// the previous one unless the worker connects again and confirms it. All trials together are
// shorter than the attempt.
const (
	trial      = 3 * time.Minute
	mostTrials = 3
)

// configChange is a config that is being applied to a node.
type configChange struct {
	control Machines
	bundle  secrets.Value
	node    cluster.NodeAddress
	config  secrets.Value
	sha256  string
	// versions are those of the config that differ from the renderer's.
	versions cluster.Components
	// tries means that the node restores the previous config unless keep follows.
	tries  bool
	trials int
	// undo takes back what this attempt has added to the record's Ahead; nil once the node may have the config.
	undo func(*cluster.Record) (bool, error)
}

// render makes the config with some versions.
func (g *configChange) render(ctx context.Context, r *renderer, t UpgradeTarget, versions cluster.Components) error {
	config, _, err := r.config(ctx, t.Role, t.Group, t.Node.Name, versions)
	if err != nil {
		return err
	}
	sum, err := r.configs.Digest(config)
	if err == nil {
		g.config, g.sha256, g.versions = config, sum, versions
	}
	return err
}

// keepNewer puts the newer versions that a node has into the config. It records those that a control plane is about to get, so
// that no later machine starts an older API server on what this one stores.
func (g *configChange) keepNewer(ctx context.Context, r *renderer, t UpgradeTarget, f cluster.NodeFacts) error {
	version := r.rec.Pinned.KubernetesVersion
	if kept := plan.KeepNewer(g.versions, version, nodeOf(t, f).Components()); kept != g.versions {
		if err := g.render(ctx, r, t, kept); err != nil {
			return err
		}
	}
	if t.Role != cluster.RoleControlPlane {
		return nil
	}
	gets := cluster.Components{
		APIServer: cmp.Or(g.versions.APIServer, version), ControllerManager: cmp.Or(g.versions.ControllerManager, version),
		Scheduler: cmp.Or(g.versions.Scheduler, version),
	}
	var before cluster.Record
	after, err := (&Records{Store: r.store, Now: time.Now}).swap(ctx, r.rec.Ref, func(rec *cluster.Record) (bool, error) {
		had := rec.Ahead
		sawAhead(rec, nodeOf(t, f).Components())
		before = *rec
		goAhead(rec, gets, time.Now())
		return rec.Ahead != had, nil
	})
	if err == nil && after.Ahead != before.Ahead {
		g.undo = func(rec *cluster.Record) (bool, error) {
			if rec.Ahead != after.Ahead {
				return false, nil
			}
			rec.Ahead, rec.AheadSince = before.Ahead, before.AheadSince
			return true, nil
		}
	}
	return err
}

// takeBack removes the versions that this attempt has added to the record, if it has ended with a refusal. Those that an earlier
// attempt has added stay, since its config may have arrived.
func (g *configChange) takeBack(ctx context.Context, r *renderer, result error) {
	if g.undo == nil || !fault.Is(result, fault.Invalid) {
		return
	}
	if _, err := (&Records{Store: r.store, Now: time.Now}).swap(ctx, r.rec.Ref, g.undo); err != nil {
		activity.GetLogger(ctx).Warn("the record keeps the versions of a refused config", "node", g.node.Name, "error", err)
	}
}

// send sends the node the config, staged if it needs a reboot.
func (g *configChange) send(ctx context.Context) (staged bool, err error) {
	switch {
	case !g.tries:
		err = g.control.Apply(ctx, g.bundle, g.node.Address, g.config, false)
	case g.trials == mostTrials:
		return false, fault.New(fault.Unsafe, "apply the config of "+g.node.Name,
			"with the new administrators this worker did not reach the node, which has restored the former ones: spec.network.adminCIDRs must contain the "+
				"worker's address as nodes see it")
	default:
		g.trials++
		err = g.control.Try(ctx, g.bundle, g.node.Address, g.config, trial)
	}
	if needsReboot(err) {
		err = g.control.Apply(ctx, g.bundle, g.node.Address, g.config, true)
		return err == nil, err
	}
	return false, err
}

// keep makes the running config that of the next boot, too: it confirms a trial, and replaces what a
// cancelled change has staged. Each call has a new connection, so its success proves that the worker
// has access.
func (g *configChange) keep(ctx context.Context, f cluster.NodeFacts) error {
	if !g.tries && f.NextConfigSHA256 == "" {
		return nil
	}
	return g.control.Apply(ctx, g.bundle, g.node.Address, g.config, false)
}

// needsReboot reports whether a node accepts a config only staged.
func needsReboot(err error) bool {
	var f *fault.Error
	return errors.As(err, &f) && f.Kind == fault.Invalid && f.Code == NeedsReboot
}
