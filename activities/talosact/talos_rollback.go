package talosact

import (
	"context"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// CheckRollbackInput names a node that is to boot its other slot.
type CheckRollbackInput struct {
	activities.NodeWorkInput
	// Other is the version of Talos in that slot, if a person has named it.
	Other string `json:"other,omitempty"`
	// ControlPlanes are all of them, if the node is one.
	ControlPlanes []wire.UpgradeTarget `json:"controlPlanes,omitempty"`
}

// CheckRollbackResult says which of the usual checks cannot hold for a node.
type CheckRollbackResult struct {
	// Other is the oldest version of Talos that the other slot may have.
	Other string `json:"other,omitempty"`
	// Broken says that the node reports that it does not work, and NoEtcd that it is a control plane that runs no etcd.
	Broken bool `json:"broken,omitempty"`
	NoEtcd bool `json:"noEtcd,omitempty"`
	// Undrained is why a broken node cannot be drained; empty if it can.
	Undrained string `json:"undrained,omitempty"`
	// Others are the other control planes that report the same and run the same system, if the node is a broken one.
	Others []string `json:"others,omitempty"`
}

// CheckRollback reads a node before it boots its other slot. It changes nothing. Errors: Unsafe when the Talos in that slot could
// not read the node's config; Invalid when in.Other is no version.
func (a *Talos) CheckRollback(ctx context.Context, in CheckRollbackInput) (out CheckRollbackResult, err error) {
	defer attempt.Heartbeat(ctx, "reading "+in.Target.Node.Name)()
	r, bundle, err := activities.OpenRenderer(ctx, a.Store, a.Configs, in.Ref, nil)
	if err != nil {
		return out, err
	}
	f, err := activities.ReadFacts(ctx, a.Machines, bundle, in.Target)
	if err != nil {
		return out, err
	}
	if out.Other = in.Other; out.Other == "" {
		if out.Other, err = r.OldestOtherSlot(ctx, in.Target, f.Version); err != nil {
			return out, err
		}
	}
	if err := a.readsConfigAfter(ctx, r, in, f, out.Other); err != nil {
		return out, err
	}
	n := a.condition(ctx, bundle, in.Target)
	if out.Broken, out.NoEtcd = n.Broken(), n.LeftEtcd; !out.Broken {
		return out, nil
	}
	// A worker node waits for the API: its pods may still serve, and its rollback does not bring the API back.
	if _, missing, err := a.Kube.NodeReady(ctx, in.NodeWorkInput); err == nil || in.Target.Role == cluster.RoleControlPlane {
		out.Undrained = missing
	}
	for _, t := range in.ControlPlanes {
		if t.Node.Name == in.Target.Node.Name {
			continue
		}
		// One with another system may just have been rolled back, and a second rollback would undo that.
		if other := a.condition(ctx, bundle, t); other.Broken() && other.Talos == n.Talos &&
			(other.Schematic == n.Schematic || runsRecorded(r.Rec, n) && runsRecorded(r.Rec, other)) {
			out.Others = append(out.Others, t.Node.Name)
		}
	}
	return out, ctx.Err()
}

// runsRecorded reports whether a node has the schematic that the record gives it. Control planes may have different ones.
func runsRecorded(rec cluster.Record, n upgradeplan.UpgradeNode) bool {
	return countedSchematic(rec, n) == rec.Pinned.ForNode(n.Group, n.Name).Schematic
}

// condition returns what a node says about itself.
func (a *Talos) condition(ctx context.Context, bundle secrets.Value, t wire.UpgradeTarget) upgradeplan.UpgradeNode {
	n, _ := a.observe(ctx, bundle, t)
	if n.Problem == "" && t.Role == cluster.RoleControlPlane {
		n.Leader, n.LeftEtcd = a.etcdRole(ctx, bundle, t)
	}
	return n
}

// readsConfigAfter returns an error (Unsafe) when a version of Talos cannot read the config with which a node boots next.
func (a *Talos) readsConfigAfter(ctx context.Context, r *activities.Renderer, in CheckRollbackInput, f live.NodeFacts, other string) error {
	t := in.Target
	reading, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	running, err := a.Machines.Config(reading, r.Bundle, t.Node.Address)
	if err != nil {
		return err
	}
	unknown, err := a.Configs.UnknownTo(running, other)
	if err == nil && len(unknown) == 0 && f.NextConfigSHA256 != "" { // Ichor stages no other config than the recorded one
		var staged secrets.Value
		if staged, _, err = r.Config(ctx, t.Role, t.Group, t.Node.Name, cluster.Components{}); err == nil {
			unknown, err = a.Configs.UnknownTo(staged, other)
		}
	}
	if err != nil || len(unknown) == 0 {
		return err
	}
	unsure := ""
	if in.Other == "" {
		unsure = ". If its other slot has a newer Talos, specify that: --other-slot VERSION"
	}
	v, _ := cluster.ParseVersion(other)
	return fault.New(fault.Unsafe, "roll back", "%s would never answer again: Talos %d.%d cannot read the %s in its config. First %s%s",
		t.Node.Name, v.Major, v.Minor, strings.Join(unknown, " and the "), remedy.RemoveSettings(), unsure)
}
