package drift

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
)

// RestoreNodesInput names a cluster.
type RestoreNodesInput struct {
	Ref cluster.Ref `json:"ref"`
	// AllTaints sets the taints of any effect, since etcd has returned to a time when the nodes may not have had them.
	AllTaints bool `json:"allTaints,omitempty"`
	// FormerTaints removes those that a node has again although Ichor has taken them off. AllTaints implies it.
	FormerTaints bool `json:"formerTaints,omitempty"`
	// Uncordon names nodes whose removal is taken back. With it nothing else is changed.
	Uncordon []string `json:"uncordon,omitempty"`
}

// RestoreNodesResult names the nodes that had to change. A long list is cut, and ends with the number of the others.
type RestoreNodesResult struct {
	Changed []string `json:"changed,omitempty"`
}

// RestoreNodes gives Node objects the labels and taints of their groups that they lack, as far as driftplan.IsRestored
// allows, and releases those that ended workflows have left held, or cordoned for the removal of a node group that the record has
// again. It needs the lock of the cluster, so that no holder starts again meanwhile. Safe to repeat.
func (d *Drift) RestoreNodes(ctx context.Context, in RestoreNodesInput) (RestoreNodesResult, error) {
	defer attempt.Heartbeat(ctx, "restoring labels and taints")()
	var out RestoreNodesResult
	if len(in.Uncordon) > 0 {
		return out, d.uncordon(ctx, in.Ref, in.Uncordon)
	}
	api, rec, err := d.Kube.API(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	nodes, err := d.Kube.List(ctx, wire.KubeTarget{Ref: in.Ref}, api)
	if err != nil {
		return out, err
	}
	for _, n := range nodes {
		group := groupOfNode(rec, n.Name)
		if group == "" {
			continue
		}
		labels, taints := driftplan.MissingNodeSettings(rec.Spec, group, n.Labels, n.Taints)
		taints = slices.DeleteFunc(taints, func(t cluster.Taint) bool { return !in.AllTaints && !driftplan.IsRestored(t) })
		left, err := d.Kube.HoldIsLeft(ctx, n, nodes)
		if err != nil {
			return out, err
		}
		// Whether a control plane can stay depends on etcd.
		r := restoration{uncordon: n.Removal && group != cluster.ControlPlaneGroup, release: left, labels: labels, taints: taints}
		if in.AllTaints || in.FormerTaints {
			if r.former, err = d.formerTaints(ctx, rec, group, n); err != nil {
				return out, err
			}
		}
		if len(labels)+len(taints)+len(r.former) == 0 && !left && !r.uncordon {
			continue
		}
		err = d.Kube.Node(ctx, wire.KubeTarget{Ref: in.Ref}, func(ctx context.Context, api activities.KubeAPI) error { return r.apply(ctx, api, n) })
		if err != nil {
			return out, fault.Wrap(fault.KindOf(err), "restore node "+n.Name, err)
		}
		out.Changed = append(out.Changed, n.Name)
	}
	slices.Sort(out.Changed)
	out.Changed = wire.FirstOf(out.Changed, wire.MostNames)
	return out, nil
}

// formerTaints returns the taints of a node that Ichor has taken off nodes of its group, and that its config does not have again.
func (d *Drift) formerTaints(ctx context.Context, rec cluster.Record, group string, n live.KubeNode) ([]cluster.Taint, error) {
	former := slices.DeleteFunc(slices.Clone(n.Taints), func(t cluster.Taint) bool { return !slices.Contains(rec.Former.Taints[group], t) })
	if g, _ := plan.GroupNamed(rec.Spec, group); len(activities.WithoutTaints(former, g.Taints)) == 0 {
		return nil, nil
	}
	r, _, err := activities.OpenRenderer(ctx, d.Store, d.Configs, rec.Ref, nil)
	if err != nil {
		return nil, err
	}
	config, err := r.Outline(ctx, cluster.RoleWorker, group, n.Name)
	if err != nil {
		return nil, err
	}
	settings, err := d.Configs.NodeSettings(config)
	return activities.WithoutTaints(former, settings.Taints), err
}

// restoration is what one Node object needs.
type restoration struct {
	uncordon, release bool
	labels            []cluster.Tag
	taints, former    []cluster.Taint
}

func (r restoration) apply(ctx context.Context, api activities.KubeAPI, n live.KubeNode) error {
	if r.uncordon {
		if err := api.UncordonNode(ctx, n.Name); err != nil {
			return err
		}
	}
	if r.release {
		if err := api.ReleaseNode(ctx, n.Name, n.Holder); err != nil {
			return err
		}
	}
	if len(r.labels) > 0 {
		if err := api.SetLabels(ctx, n.Name, r.labels); err != nil {
			return err
		}
	}
	if len(r.taints)+len(r.former) > 0 {
		return api.SetTaints(ctx, n.Name, r.former, r.taints)
	}
	return nil
}

func (d *Drift) uncordon(ctx context.Context, ref cluster.Ref, names []string) error {
	for _, name := range names {
		if err := d.Kube.Node(ctx, wire.KubeTarget{Ref: ref},
			func(ctx context.Context, api activities.KubeAPI) error { return api.UncordonNode(ctx, name) }); err != nil {
			return err
		}
	}
	return nil
}
