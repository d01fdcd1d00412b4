package kubeact

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// FindLocalVolumesInput names the nodes whose machines a change deletes.
type FindLocalVolumesInput struct {
	Ref cluster.Ref `json:"ref"`
	// Nodes has the group of each node. Groups lose all of theirs.
	Nodes  map[string]string `json:"nodes,omitempty"`
	Groups []string          `json:"groups,omitempty"`
	// Resets are the machines of a pool that it resets, also those that may lose local volumes.
	Resets cloud.ResetQuery `json:"resets,omitzero"`
}

// FindLocalVolumesResult has a refusal for each node with local volumes, and for each that must not be reset.
type FindLocalVolumesResult struct {
	Refusals []plan.Refusal `json:"refusals,omitempty"`
	// Losses are the volumes that resets destroy with a consent.
	Losses []plan.Refusal `json:"losses,omitempty"`
	// Unseen is the reason why the volumes could not be read.
	Unseen string `json:"unseen,omitempty"`
}

// FindLocalVolumes finds the claims whose data may be only on the disks of some nodes. It reads only, and once.
func (k *Kube) FindLocalVolumes(ctx context.Context, in FindLocalVolumesInput) (FindLocalVolumesResult, error) {
	defer attempt.Heartbeat(ctx, "checking for local volumes")()
	var out FindLocalVolumesResult
	verdicts, err := k.Clients.Resets.Check(ctx, in.Ref, in.Resets)
	if err != nil {
		out.Unseen = err.Error()
	}
	for _, v := range verdicts {
		if v.Refusal != "" {
			out.Refusals = append(out.Refusals, plan.Refusal{Field: v.Node, Reason: v.Refusal})
		} else if v.Loss != "" {
			out.Losses = append(out.Losses, plan.Refusal{Field: v.Node, Reason: v.Loss})
		}
	}
	groupOf := map[string]string{}
	maps.Copy(groupOf, in.Nodes)
	if len(in.Groups) > 0 {
		var all map[string]cluster.KubeNode
		all, out.Unseen = k.Clients.NodeObjects(ctx, in.Ref)
		rec, _, err := activities.ReadRecord(ctx, k.Clients.Store, in.Ref) // after the nodes, so that it has each of them
		if err != nil {
			out.Unseen = err.Error()
		}
		for name := range all {
			if group := rec.GroupOfNode(name); slices.Contains(in.Groups, group) {
				groupOf[name] = group
			}
		}
	}
	claims, err := k.Clients.LocalVolumes(ctx, wire.KubeTarget{Ref: in.Ref}, plan.SortedKeys(groupOf))
	if err != nil {
		out.Unseen = err.Error()
	}
	for _, node := range plan.SortedKeys(claims) {
		out.Refusals = append(out.Refusals, plan.Refusal{Field: node, Reason: repairplan.LocalVolumesRefusal(groupOf[node], claims[node])})
	}
	return out, ctx.Err()
}

// VolumeCheck keeps a node with local volumes from being deleted.
type VolumeCheck struct {
	// Group is the node's. Its settings in the record apply, unless Drain has others.
	Group string                 `json:"group"`
	Drain *cluster.DrainSettings `json:"drain,omitempty"`
	// Autoscaler says that the Cluster Autoscaler has asked for the deletion, and would ask again.
	Autoscaler bool `json:"autoscaler,omitempty"`
	// Removal says that a spec lacks the node, so that it stays cordoned.
	Removal bool `json:"removal,omitempty"`
	// Survivor is that of GroupMember.
	Survivor bool `json:"survivor,omitempty"`
}

// spare refuses the deletion of a node with local volumes. Unless a spec lacks the node, it also lets it run pods again.
// Errors: Unsafe, with the reason LocalVolumes.
func (k *Kube) spare(ctx context.Context, t wire.KubeTarget, name string, check *VolumeCheck) error {
	if check == nil || t.None {
		return nil
	}
	_, rec, err := k.Clients.OpenWithRecord(ctx, t)
	if err != nil || check.Drain.Over(rec.DrainOf(check.Group)).DeleteLocalVolumes {
		return err
	}
	found, err := k.Clients.LocalVolumes(ctx, t, []string{name})
	claims := found[name]
	if check.Survivor && rec.Survivors.Since.IsZero() {
		claims = append(claims, repairplan.UnlistedClaims)
	}
	if err != nil || len(claims) == 0 {
		return err
	}
	return k.keep(ctx, t, name, *check,
		&fault.Error{Kind: fault.Unsafe, Reason: fault.LocalVolumes, Message: name + " " + repairplan.LocalVolumesRefusal(check.Group, claims)})
}

// spareFromReset is spare for a node of a pool that must not be reset. Errors: Unsafe, with the reason ResetRefused.
func (k *Kube) spareFromReset(ctx context.Context, t wire.KubeTarget, name string, check *VolumeCheck) error {
	if check == nil || t.Kubeconfig != "" || t.None { // a stand-alone group has no pool
		return nil
	}
	err := k.Clients.Resets.Refuse(ctx, t.Ref, name)
	if fault.ReasonOf(err) != fault.ResetRefused {
		return err
	}
	return k.keep(ctx, t, name, *check, err)
}

// keep undoes what the removal of a node has begun, and returns the refusal.
func (k *Kube) keep(ctx context.Context, t wire.KubeTarget, name string, check VolumeCheck, refusal error) (err error) {
	if check.Autoscaler {
		err = k.Clients.ChangeHold(ctx, t, name, func(ctx context.Context, api activities.KubeAPI) error {
			return api.HoldNode(ctx, name, cluster.VolumesHolder, false)
		})
	}
	if err == nil && !check.Removal {
		err = k.Clients.Node(ctx, t, func(ctx context.Context, api activities.KubeAPI) error { return api.KeepNode(ctx, name) })
	}
	return cmp.Or(err, refusal)
}
