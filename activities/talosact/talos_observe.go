package talosact

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ObserveNodesInput names nodes. Their configs are compared with those of Stage, if set, else of
// the record.
type ObserveNodesInput struct {
	Ref    cluster.Ref          `json:"ref"`
	Nodes  []wire.UpgradeTarget `json:"nodes"`
	Stage  *wire.PinnedStage    `json:"leg,omitempty"`
	Wanted cluster.Components   `json:"wanted,omitzero"`
	// Pods asks for the DaemonSets that work on each node.
	Pods bool `json:"pods,omitempty"`
	// Leases asks which control planes hold the Lease of the controller manager or the scheduler.
	Leases bool `json:"leases,omitempty"`
}

// ObserveNodesResult is the state of nodes, in the order of the input.
type ObserveNodesResult struct {
	Nodes []upgradeplan.UpgradeNode `json:"nodes"`
	// Unseen is the reason why the Node objects could not be read; Cordoned and NodeReady are not
	// set then.
	Unseen string `json:"unseen,omitempty"`
	// Missing are the names of nodes that have no Node object.
	Missing []string `json:"missing,omitempty"`
}

// ObserveNodes reads the versions and configs of nodes, and computes the digest that each config
// should have. Errors of single nodes are in their Problem. It changes nothing.
func (a *Talos) ObserveNodes(ctx context.Context, in ObserveNodesInput) (ObserveNodesResult, error) {
	defer attempt.Heartbeat(ctx, fmt.Sprintf("reading the state of %d nodes", len(in.Nodes)))()
	var out ObserveNodesResult
	r, bundle, err := activities.OpenRenderer(ctx, a.Store, a.Configs, in.Ref, in.Stage)
	if err != nil {
		return out, err
	}
	objects, unseen := a.Kube.NodeObjects(ctx, in.Ref)
	out.Unseen = unseen
	for _, t := range in.Nodes {
		if _, ok := objects[t.Node.Name]; !ok && unseen == "" {
			out.Missing = append(out.Missing, t.Node.Name)
		}
	}
	out.Nodes = make([]upgradeplan.UpgradeNode, len(in.Nodes))
	err = attempt.Each(in.Nodes, func(i int, t wire.UpgradeTarget) error {
		n, f := a.observe(ctx, bundle, t)
		if err := ctx.Err(); err != nil {
			return err
		}
		switch {
		case n.Problem != "":
		case t.Role == cluster.RoleControlPlane:
			n.Leader, n.LeftEtcd = a.etcdRole(ctx, bundle, t)
			n.HoldsLease = in.Leases && unseen == "" && a.Kube.HoldsLease(ctx, in.Ref, bundle, t.Node)
		default:
			n.EvictFor = evicting(activities.WithoutTaints(taintsOf(r.Rec.Spec, t.Group), f.Taints))
		}
		if o, ok := objects[t.Node.Name]; ok {
			n.Cordoned, n.NodeReady, n.Removal = o.Cordoned, o.Ready, o.Removal
			if in.Pods {
				var err error
				if n.Working, err = a.Kube.WorkingDaemonSets(ctx, in.Ref, t.Node.Name); err != nil {
					return err
				}
			}
		}
		if err := a.compareConfig(ctx, r, in, t, &n); err != nil {
			return err
		}
		if n.ConfigSHA256 == n.WantSHA256 { // a node that has another one staged would lose it at its next boot
			n.ConfigSHA256 = cmp.Or(f.NextConfigSHA256, n.ConfigSHA256)
		}
		out.Nodes[i] = withCountedSchematic(r.Rec, r.Recorded, n)
		return nil
	})
	if err != nil {
		return ObserveNodesResult{}, err
	}
	return out, nil
}

// compareConfig notes in a node which config it should have, and what it takes to get that.
func (a *Talos) compareConfig(ctx context.Context, r *activities.Renderer, in ObserveNodesInput, t wire.UpgradeTarget, n *upgradeplan.UpgradeNode) error {
	if n.Problem == "" {
		if err := r.Follow(ctx, a.Machines, t); err != nil && !fault.Is(err, fault.Unavailable) { // it counts with its recorded link then
			return err
		}
	}
	versions := in.Wanted
	if in.Stage != nil { // as ApplyMachineConfig renders it
		versions = upgradeplan.KeepNewer(versions, r.Rec.Pinned.KubernetesVersion, n.Components())
	}
	config, _, err := r.Config(ctx, t.Role, t.Group, t.Node.Name, versions)
	if err != nil {
		return err
	}
	if n.WantSHA256, err = a.Configs.Digest(config); err != nil {
		return err
	}
	if n.Problem == "" && n.ConfigSHA256 != n.WantSHA256 {
		// Without an answer the node only has another config, which is no reason for a new machine.
		fit, _ := r.Fit(ctx, a.Machines, t.Node.Address, n.ConfigSHA256, config)
		n.WantSHA256, n.Lacks, n.NeedsReboot = fit.SHA256, fit.Lacks, r.NeedsReboot(fit)
		n.ExtensionSettings = r.ExtensionSettingsDiffer(fit)
		n.KeepsAPI = t.Role == cluster.RoleControlPlane && r.KeepsAPI(fit, n.Talos)
	}
	return nil
}

// ImageDrift returns how the Talos that a node of a group reports in a boot differs from the recorded one, as a comparison of nodes finds it.
func ImageDrift(rec cluster.Record, group, node, bootID string, runs cluster.System) []driftplan.Difference {
	n := upgradeplan.UpgradeNode{Name: node, Group: group, BootID: bootID, Talos: runs.Version, Build: runs.Build, Schematic: runs.Schematic}
	want := plan.Versions{Talos: rec.Pinned.TalosVersion, Schematic: rec.Pinned.Schematic}
	return driftplan.NodeDrift(rec.Ref.Name, withCountedSchematic(rec, rec.Pinned, n), want)
}

// withCountedSchematic returns a node with the schematic by which it is compared. It is up to date with its group's own image, or with
// one that is equivalent in this cloud. The schematic of a machine that has an own image, or had one in was, says nothing about the cluster's.
func withCountedSchematic(rec cluster.Record, was cluster.Pinned, n upgradeplan.UpgradeNode) upgradeplan.UpgradeNode {
	n.Schematic = countedSchematic(rec, n)
	_, has := rec.Pinned.OwnImageOf(n.Name)
	_, had := was.OwnImageOf(n.Name)
	switch serves := servesGroup(rec, n); {
	case (has || had) && n.Problem == "":
		n.LacksVariant = n.Schematic != rec.Pinned.ForNode(n.Group, n.Name).Schematic
		n.Variant, n.Schematic = cmp.Or(n.Schematic, cluster.NoSchematic), rec.Pinned.Schematic
	case n.Schematic == rec.Pinned.Schematic:
		n.LacksVariant = !serves
	case serves:
		n.Variant, n.Schematic = n.Schematic, rec.Pinned.Schematic
	}
	return n
}

// servesGroup reports whether a node's schematic is right for its group. Another one than the recorded can be so in a group that names
// its image, or in a cluster of an early release, whose record has no Repair, unless that is being upgraded away from it.
func servesGroup(rec cluster.Record, n upgradeplan.UpgradeNode) bool {
	want := rec.Pinned.ForGroup(n.Group).Schematic
	named := slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == n.Group && g.Image != "" })
	left := slices.ContainsFunc(rec.Former.Images, func(f cluster.FormerImage) bool { return f.Schematic == n.Schematic })
	if !named && (rec.Repair != "" || left) {
		return n.Schematic == want
	}
	cloud, _ := catalog.Named(rec.Spec.Cloud.Provider)
	return cloud.Serves(n.Schematic, want)
}

// observe reads the state of one node. An error becomes its Problem.
func (a *Talos) observe(ctx context.Context, bundle secrets.Value, t wire.UpgradeTarget) (upgradeplan.UpgradeNode, live.NodeFacts) {
	f, err := activities.ReadFacts(ctx, a.Machines, bundle, t)
	n := nodeOf(t, f)
	switch {
	case err != nil:
		n = nodeOf(t, live.NodeFacts{})
		n.Problem, n.Silent = err.Error(), fault.Is(err, fault.Unavailable)
	case f.Stage == activities.StageMaintenance:
		n.Problem = "waits for a config (maintenance mode)"
	case f.Version == "":
		n.Problem = "does not report its version"
	}
	return n, f
}

func nodeOf(t wire.UpgradeTarget, f live.NodeFacts) upgradeplan.UpgradeNode {
	return upgradeplan.UpgradeNode{
		Machine: t.Node.MachineID, Name: t.Node.Name, Group: t.Group, Role: t.Role,
		Ready: f.Ready, Stage: f.Stage, Unmet: f.Unmet, BootID: f.BootID, Talos: f.Version, Build: f.Build, Schematic: f.Schematic,
		Kubelet: activities.TagOf(f.Kubelet), APIServer: activities.TagOf(f.APIServer), ControllerManager: activities.TagOf(f.ControllerManager),
		Scheduler:    activities.TagOf(f.Scheduler),
		ConfigSHA256: f.ConfigSHA256,
	}
}

// etcdRole reports whether a node leads etcd, and whether it is no member; false when it does not answer.
func (a *Talos) etcdRole(ctx context.Context, bundle secrets.Value, t wire.UpgradeTarget) (leads, left bool) {
	h, err := etcdact.MemberHealth(ctx, a.Machines, bundle, t)
	return err == nil && h.Running && h.Leader != 0 && h.Leader == h.MemberID, err == nil && !h.Running
}

// sameImage reports whether a node runs the wanted versions; empty ones are not compared.
func sameImage(have upgradeplan.UpgradeNode, want plan.Versions) bool {
	return (want.Talos == "" || have.Talos == want.Talos) && (want.Schematic == "" || have.Schematic == want.Schematic)
}
