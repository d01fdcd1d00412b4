package talosact

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ApplyConfigInput names a node and the versions for its config.
type ApplyConfigInput struct {
	activities.NodeWorkInput
	// Stage has the versions; nil means those of the record. Components replace some of them.
	Stage      *wire.PinnedStage  `json:"leg,omitempty"`
	Components cluster.Components `json:"components,omitzero"`
	// KeepVersions leaves the node the versions of Kubernetes that it runs, whatever the record says: an upgrade may not be finished.
	KeepVersions bool `json:"keepVersions,omitempty"`
	// Undrained leaves out a config that needs a reboot, so that none is staged on a node whose drain may never end.
	Undrained bool `json:"undrained,omitempty"`
	// NextBoot stages the config, which is for the system that the node has just installed.
	NextBoot bool `json:"nextBoot,omitempty"`
}

// ApplyConfigResult is the config that the node has or will have.
type ApplyConfigResult struct {
	SHA256  string `json:"sha256"`
	Changed bool   `json:"changed,omitempty"`
	// Staged means that the config takes effect at the next boot. BootID is the id of the current one.
	Staged bool   `json:"staged,omitempty"`
	BootID string `json:"bootID,omitempty"`
	// NeedsReboot means that the config was left out because of Undrained. The node has its network settings, and nothing is staged.
	NeedsReboot bool `json:"needsReboot,omitempty"`
}

// ApplyMachineConfig renders the config of a node and applies it unless the node runs it and has no other one staged. It does so
// at once, unless Talos or the changed paths demand a reboot: then the config is staged, so that the node differs from it until
// it has booted. It updates the taints of the Node object, too, and returns when the node reports a config that it got at once.
// Other network settings are tried alone first, and kept only if this worker can still connect. A component that is newer
// on the node keeps its version, and the record learns the versions of a control plane before that does. Settings that only a new
// machine gets are left out. Safe to repeat.
// Errors: Invalid, naming the field, when the config cannot be rendered or the node refuses it;
// Unsafe when the worker could not connect and the node restored its previous config.
func (a *Talos) ApplyMachineConfig(ctx context.Context, in ApplyConfigInput) (ApplyConfigResult, error) {
	r, bundle, err := activities.OpenRenderer(ctx, a.Store, a.Configs, in.Ref, in.Stage)
	if err != nil {
		return ApplyConfigResult{}, err
	}
	t := in.Target
	if in.KeepVersions {
		if in.Components, err = a.configuredVersions(ctx, bundle, t); err != nil {
			return ApplyConfigResult{}, err
		}
	}
	g := configChange{
		control: a.Machines, configs: a.Configs, bundle: bundle, node: t.Node, undrained: in.Undrained, settle: settlePolls * a.Timing.Poll,
		onTrial: len(r.Rec.Former.Admins) > 0 || !attempt.CalledBefore(ctx).IsZero(), onlyStaged: in.NextBoot,
	}
	if err := g.render(ctx, r, t, in.Components); err != nil {
		return ApplyConfigResult{}, err
	}
	settings, err := a.Configs.NodeSettings(g.wanted)
	if err != nil {
		return ApplyConfigResult{}, err
	}
	tainted := false
	g.taint = func(ctx context.Context, f live.NodeFacts) (err error) {
		if !tainted {
			err = a.taint(ctx, in, r.Rec, f.Taints, settings.Taints)
			tainted = err == nil
		}
		return err
	}
	err = attempt.Poll(ctx, "apply the config of "+t.Node.Name, a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		f, err := activities.ReadFacts(ctx, a.Machines, bundle, t)
		switch {
		case err != nil:
			return false, "does not answer", err
		case f.Stage == activities.StageMaintenance:
			return false, "", fault.New(fault.Unsafe, "apply the config of "+t.Node.Name,
				"the node waits for a config (maintenance mode): it has lost its state and must be replaced")
		}
		if err := r.RefuseUnlisted(ctx, t.Node.Name); err != nil {
			return false, "its entry in the pool cannot be read", err
		}
		if err := g.follow(ctx, r, t); err != nil {
			return false, "its link cannot be read and recorded", err
		}
		if err := g.keepNewer(ctx, r, t, f); err != nil {
			return false, "its versions cannot be kept", err
		}
		fit, err := r.Fit(ctx, a.Machines, t.Node.Address, f.ConfigSHA256, g.wanted)
		if err != nil {
			return false, "does not report its config or its volumes", err
		}
		g.config, g.out.SHA256 = fit.Config, fit.SHA256
		ctx, cancel := attempt.Within(ctx, 2*attempt.FactsTimeout)
		defer cancel()
		return g.advance(ctx, f, fit.Running)
	})
	g.takeBack(ctx, r, err)
	return g.out, err
}

// configuredVersions returns the versions of Kubernetes in the machine config that a node has.
func (a *Talos) configuredVersions(ctx context.Context, bundle secrets.Value, t wire.UpgradeTarget) (out cluster.Components, err error) {
	err = attempt.Poll(ctx, "read the versions of "+t.Node.Name, a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		f, err := activities.ReadFacts(ctx, a.Machines, bundle, t)
		if err != nil {
			return false, "does not answer", err
		}
		n := nodeOf(t, f)
		out = cluster.Components{APIServer: n.APIServer, ControllerManager: n.ControllerManager, Scheduler: n.Scheduler, Kubelet: n.Kubelet}
		return n.Kubelet != "" || f.Stage == activities.StageMaintenance, "does not report its versions", nil
	})
	return out, err
}

// Other network settings may remove the access of this worker, so they are tried for a limited time. The node restores
// the previous ones unless the worker connects again and confirms them. All trials together are
// shorter than the attempt. Talos answers before its controllers have acted, so only an answer after some polls counts.
const (
	trial       = 3 * time.Minute
	mostTrials  = 3
	settlePolls = 3
)

// configChange is a config that is being applied to a node.
type configChange struct {
	control activities.Machines
	configs activities.MachineConfigs
	bundle  secrets.Value
	node    cluster.NodeAddress
	// wanted is the rendered config, and config what the node can take of it.
	wanted, config secrets.Value
	out            ApplyConfigResult
	// taint gives the Node object the taints of the config, once.
	taint func(context.Context, live.NodeFacts) error
	// undrained is that of the input. onlyStaged means that the input or Talos has asked for a reboot.
	undrained, onlyStaged bool
	// versions are those of the config that differ from the renderer's.
	versions cluster.Components
	// followed means that the config has the present facts of a pool's machine.
	followed bool
	// onTrial means that the node may restore its previous config unless keep follows.
	onTrial bool
	trials  int
	// settle is how long a trial lasts at least, and settled when the current one has.
	settle  time.Duration
	settled time.Time
	// undo takes back what this attempt has added to the record's VersionsAhead; nil once the node may have the config.
	undo func(*cluster.Record) (bool, error)
}

// render makes the config with some versions.
func (g *configChange) render(ctx context.Context, r *activities.Renderer, t wire.UpgradeTarget, versions cluster.Components) error {
	config, _, err := r.Config(ctx, t.Role, t.Group, t.Node.Name, versions)
	if err == nil {
		g.wanted, g.versions = config, versions
	}
	return err
}

// follow puts the present facts of a pool's machine into the config and the record, once: a trial may move its address to another link.
func (g *configChange) follow(ctx context.Context, r *activities.Renderer, t wire.UpgradeTarget) error {
	if g.followed || !r.Rec.Spec.Cloud.HasPool() {
		return nil
	}
	if err := r.Follow(ctx, g.control, t); err != nil {
		return err
	}
	if err := r.RecordFollowed(ctx, t.Node.Name); err != nil {
		return err
	}
	err := g.render(ctx, r, t, g.versions)
	g.followed = err == nil
	return err
}

// keepNewer puts the newer versions that a node has into the config. It records those that a control plane is about to get, so
// that no later machine starts an older API server on what this one stores.
func (g *configChange) keepNewer(ctx context.Context, r *activities.Renderer, t wire.UpgradeTarget, f live.NodeFacts) error {
	version := r.Rec.Pinned.KubernetesVersion
	if kept := upgradeplan.KeepNewer(g.versions, version, nodeOf(t, f).Components()); kept != g.versions {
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
	after, err := activities.SwapRecord(ctx, r.Store, time.Now, r.Rec.Ref, func(rec *cluster.Record) (bool, error) {
		had := rec.VersionsAhead
		activities.AddObservedAhead(rec, nodeOf(t, f).Components())
		before = *rec
		activities.AddPlannedAhead(rec, gets, time.Now())
		return rec.VersionsAhead != had, nil
	})
	if err == nil && after.VersionsAhead != before.VersionsAhead {
		g.undo = func(rec *cluster.Record) (bool, error) {
			if rec.VersionsAhead != after.VersionsAhead {
				return false, nil
			}
			rec.VersionsAhead, rec.AheadSince = before.VersionsAhead, before.AheadSince
			return true, nil
		}
	}
	return err
}

// takeBack removes the versions that this attempt has added to the record, if the node has not got the config. Those that an earlier
// attempt has added stay, since its config may have arrived.
func (g *configChange) takeBack(ctx context.Context, r *activities.Renderer, result error) {
	if g.undo == nil || !fault.Is(result, fault.Invalid, fault.Unsafe) && !g.out.NeedsReboot {
		return
	}
	if _, err := activities.SwapRecord(ctx, r.Store, time.Now, r.Rec.Ref, g.undo); err != nil {
		activity.GetLogger(ctx).Warn("the record keeps the versions of a refused config", "node", g.node.Name, "error", err)
	}
}

// advance does the next step for a node that has just answered. Each call has a new connection, so that answer proves that the
// running network settings let this worker in.
func (g *configChange) advance(ctx context.Context, f live.NodeFacts, running secrets.Value) (done bool, saw string, err error) {
	const tries = "tries its new network settings"
	if time.Now().Before(g.settled) {
		return false, tries, nil
	}
	if f.ConfigSHA256 == g.out.SHA256 {
		g.undo, g.out.Changed = nil, g.out.Changed || f.NextConfigSHA256 != ""
		if err := g.taint(ctx, f); err != nil {
			return false, "the taints of its Node object cannot be set", err
		}
		return true, "has it", g.keep(ctx, f, g.config)
	}
	g.out.BootID = f.BootID
	if network, differs, err := g.configs.WithNetwork(running, g.config); err != nil {
		return false, "", err
	} else if differs {
		return false, tries, g.try(ctx, network)
	}
	reboot, err := g.configs.NeedsReboot(running, g.config, f.Version)
	if err != nil {
		return false, "", err
	}
	if reboot = reboot || g.onlyStaged; reboot && g.undrained {
		g.out.NeedsReboot = true
		return true, "needs a reboot", g.keep(ctx, f, running)
	}
	if err := g.taint(ctx, f); err != nil {
		return false, "the taints of its Node object cannot be set", err
	}
	return g.send(ctx, reboot)
}

// try gives the node its running config with other network settings, for a limited time.
func (g *configChange) try(ctx context.Context, config secrets.Value) error {
	if g.trials == mostTrials {
		return fault.New(fault.Unsafe, "apply the config of "+g.node.Name,
			"the new network settings cut it off from this worker, so it rolled them back; correct or revert the patch, "+
				"and keep the worker's address in spec.network.adminCIDRs")
	}
	g.trials++
	g.onTrial, g.out.Changed = true, true
	err := g.control.Try(ctx, g.bundle, g.node.Address, config, trial)
	if g.settled = time.Now().Add(g.settle); !fault.Is(err, fault.Ambiguous) {
		return err
	}
	return nil // the next look shows it
}

// send sends the node the config, which also ends a trial.
func (g *configChange) send(ctx context.Context, staged bool) (done bool, saw string, err error) {
	err = g.control.Apply(ctx, g.bundle, g.node.Address, g.config, staged)
	if needsReboot(err) && !staged {
		g.onlyStaged = true
		return false, "needs a reboot to apply it", nil
	}
	if !fault.Is(err, fault.Invalid) {
		g.undo = nil
	}
	g.out.Changed = g.out.Changed || err == nil || fault.Is(err, fault.Ambiguous, fault.Unavailable)
	g.out.Staged = staged && err == nil
	if fault.Is(err, fault.Ambiguous) {
		return false, "sent; the answer was lost", nil
	}
	return g.out.Staged, "sent; the node does not report it yet", err
}

// keep makes the running config that of the next boot, too: it confirms a trial, and replaces what a cancelled change has staged.
func (g *configChange) keep(ctx context.Context, f live.NodeFacts, running secrets.Value) error {
	if !g.onTrial && f.NextConfigSHA256 == "" {
		return nil
	}
	return g.control.Apply(ctx, g.bundle, g.node.Address, running, false)
}

// needsReboot reports whether a node accepts a config only staged.
func needsReboot(err error) bool {
	var f *fault.Error
	return errors.As(err, &f) && f.Kind == fault.Invalid && f.Code == activities.NeedsReboot
}
