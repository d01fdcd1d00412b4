package kubeact

import (
	"cmp"
	"context"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// FindLocalVolumesInput names the nodes whose machines a change deletes.
type FindLocalVolumesInput struct {
	Ref cluster.Ref `json:"ref"`
	// Nodes has the group of each node. Groups lose all of theirs.
	Nodes  map[string]string `json:"nodes,omitempty"`
	Groups []string          `json:"groups,omitempty"`
	// Lose is the consent of the change.
	Lose live.LossConsent `json:"lose,omitempty"`
	// Resets are the machines of a pool that it resets, also those that may lose local volumes.
	Resets cloud.ResetQuery `json:"resets,omitzero"`
}

// FindLocalVolumesResult has a refusal for each node with local volumes, and for each that must not be reset.
type FindLocalVolumesResult struct {
	Refusals []plan.Refusal `json:"refusals,omitempty"`
	// Losses are the volumes that are destroyed with a consent.
	Losses []plan.Refusal `json:"losses,omitempty"`
	// Unseen is the reason why the volumes could not be read.
	Unseen string `json:"unseen,omitempty"`
}

// FindLocalVolumes finds the data that may be only on the disks of some nodes. It reads only, and once.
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
	nodes, unseen := k.deletedNodes(ctx, in)
	volumes, err := k.Clients.Data().LocalVolumes(ctx, wire.KubeTarget{Ref: in.Ref}, nodes)
	if out.Unseen = cmp.Or(unseen, out.Unseen); err != nil {
		out.Unseen = err.Error()
	}
	all := in.Lose
	for node, held := range volumes {
		all = all.With(live.LossNames(in.Lose.Lacks(node, held)))
	}
	for _, n := range nodes {
		switch lacks := in.Lose.Lacks(n.Name, volumes[n.Name]); {
		case len(lacks) > 0:
			r := plan.Refusal{Field: n.Name, Lose: strings.Join(live.LossesOn(n.Name, lacks), " ")}
			var accept remedy.Remedy
			if r.Lose != "" {
				accept = remedy.Losing(remedy.ApplyEdited(remedy.File), all...)
			}
			r.Reason = repairplan.LocalVolumesRefusal(n.Group, lacks, accept)
			out.Refusals = append(out.Refusals, r)
		case len(volumes[n.Name]) > 0:
			out.Losses = append(out.Losses, plan.Refusal{Field: n.Name, Reason: "loses " + repairplan.DescribeClaims(volumes[n.Name])})
		}
	}
	return out, ctx.Err()
}

// deletedNodes returns the nodes of the input, sorted, and why some may be missing. Those of a group are its Node objects and its members:
// a stopped machine may have lost its Node object, and a group its workflow.
func (k *Kube) deletedNodes(ctx context.Context, in FindLocalVolumesInput) (nodes []activities.CheckedNode, unseen string) {
	found := map[string]activities.CheckedNode{}
	for name, group := range in.Nodes {
		found[name] = activities.CheckedNode{Name: name, Group: group}
	}
	if len(in.Groups) > 0 {
		var all map[string]live.KubeNode
		all, unseen = k.Clients.NodeObjects(ctx, in.Ref)
		rec, _, err := activities.ReadRecord(ctx, k.Clients.Store, in.Ref) // after the nodes, so that it has each of them
		if err != nil {
			unseen = err.Error()
		}
		for _, group := range in.Groups {
			for name := range all {
				if rec.GroupOfNode(name) == group {
					found[name] = activities.CheckedNode{Name: name, Group: group, Joined: true}
				}
			}
			for _, m := range k.Clients.Data().MembersOf(ctx, in.Ref, group) {
				found[m.Name] = m
			}
		}
	}
	for _, name := range plan.SortedKeys(found) {
		nodes = append(nodes, found[name])
	}
	return nodes, unseen
}

// spare refuses the deletion of a node with local volumes. Unless a spec lacks the node, it also lets it run pods again.
// Errors: those of RefuseLoss.
func (k *Kube) spare(ctx context.Context, t wire.KubeTarget, name string, check *activities.VolumeCheck) error {
	err := k.Clients.Data().RefuseLoss(ctx, t, name, check)
	if fault.ReasonOf(err) != fault.LocalVolumes {
		return err
	}
	return k.keep(ctx, t, name, *check, err)
}

// spareFromReset is spare for a node of a pool that must not be reset. Errors: Unsafe, with the reason ResetRefused.
func (k *Kube) spareFromReset(ctx context.Context, t wire.KubeTarget, name string, check *activities.VolumeCheck) error {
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
func (k *Kube) keep(ctx context.Context, t wire.KubeTarget, name string, check activities.VolumeCheck, refusal error) (err error) {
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
