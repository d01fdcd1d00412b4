package activities

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// volumesListTimeout limits the list of all PersistentVolumes, which has several pages in a large cluster.
const volumesListTimeout = 20 * time.Second

// NodeData finds out what the deletion of a node's machine would destroy.
type NodeData struct{ *KubeClients }

// Data returns the checks that use these clients.
func (k *KubeClients) Data() NodeData { return NodeData{k} }

// CheckedNode is a node whose machine may be deleted.
type CheckedNode struct {
	Name, Group string
	// Address is that of its machine API. Without one its group is asked for it, unless the node is Silent, and so judged by its spec.
	Address string
	Silent  bool
	// Joined says that it has been a node, whether or not it has a Node object now.
	Joined bool
}

// LocalVolumes returns for each of some nodes the names of the data that may be only on its disks: see live.LossConsent. A node that has survived a
// restore has repairplan.SurvivorClaims first. After an error the result has what is known without Kubernetes. The kubeconfig of a
// stand-alone group need not have the permission for the list: without it no volume is found.
func (k NodeData) LocalVolumes(ctx context.Context, t wire.KubeTarget, nodes []CheckedNode) (map[string][]string, error) {
	if len(nodes) == 0 || t.None {
		return nil, nil
	}
	api, rec, err := k.OpenWithRecord(ctx, t)
	if err != nil {
		return nil, err
	}
	claims, err := pinnedVolumes(ctx, api, nodes)
	if t.Kubeconfig != "" && fault.Is(err, fault.Unauthorized) {
		activity.GetLogger(ctx).Warn("local volumes cannot be checked", "error", err)
		return nil, nil
	}
	k.Dropped(t, err)
	out := map[string][]string{}
	maps.Copy(out, claims)
	own, unread := k.userVolumes(ctx, api, rec, nodes)
	for i, n := range nodes {
		all := slices.Concat(out[n.Name], own[i])
		if rec.Survivors.Has(n.Name) {
			all = slices.Insert(all, 0, repairplan.SurvivorClaims(rec.Ref.Name, n.Name))
		}
		if len(all) > 0 {
			out[n.Name] = all
		}
	}
	return out, cmp.Or(err, unread)
}

func pinnedVolumes(ctx context.Context, api KubeAPI, nodes []CheckedNode) (map[string][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, volumesListTimeout)
	defer cancel()
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return api.PinnedVolumes(ctx, names)
}

// VolumeCheck keeps a node with local volumes from being deleted.
type VolumeCheck struct {
	// Group is the node's. Its settings in the record apply, unless Drain has others.
	Group string                 `json:"group"`
	Drain *cluster.DrainSettings `json:"drain,omitempty"`
	// Lose is the consent of the request, and Command the one that makes the request again.
	Lose    live.LossConsent `json:"lose,omitempty"`
	Command remedy.Remedy    `json:"command,omitempty"`
	// Address and Joined are those of CheckedNode.
	Address string `json:"address,omitempty"`
	Joined  bool   `json:"joined,omitempty"`
	// Autoscaler says that the Cluster Autoscaler has asked for the deletion, and would ask again.
	Autoscaler bool `json:"autoscaler,omitempty"`
	// Named says that a person has named the node, which ends its protection as the survivor of a restore.
	Named bool `json:"named,omitempty"`
	// Removal says that a spec lacks the node, so that it stays cordoned.
	Removal bool `json:"removal,omitempty"`
	// Survivor is that of GroupMember.
	Survivor bool `json:"survivor,omitempty"`
}

// RefuseLoss is the check before the machine of a node is deleted: no local volume is lost without a consent. It only reads, and a nil check
// passes. Errors: Unsafe, with the reason LocalVolumes; those of the Kubernetes API, unless the node is a control plane and no API
// server answers, since its replacement may be the fix.
func (k NodeData) RefuseLoss(ctx context.Context, t wire.KubeTarget, name string, check *VolumeCheck) error {
	if k.KubeClients == nil || check == nil || t.None {
		return nil
	}
	_, rec, err := k.OpenWithRecord(ctx, t)
	if err != nil || check.Drain.Over(rec.DrainOf(check.Group)).DeleteLocalVolumes {
		return err
	}
	nodes := []CheckedNode{{Name: name, Group: check.Group, Address: check.Address, Joined: check.Joined}}
	found, err := k.LocalVolumes(ctx, t, nodes)
	volumes := found[name]
	if err != nil && check.Group == cluster.ControlPlaneGroup {
		found, err = k.pinnedByAnyServer(ctx, t.Ref, nodes)
		volumes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(volumes, found[name]))))
	}
	switch {
	case check.Named:
		volumes = slices.DeleteFunc(volumes, func(v string) bool { return v == repairplan.SurvivorClaims(rec.Ref.Name, name) })
	case check.Survivor && rec.Survivors.Since.IsZero():
		volumes = append(volumes, repairplan.UnlistedClaims)
	}
	if lacks := check.Lose.Lacks(name, volumes); len(lacks) > 0 {
		accept := check.accepting(rec, name, lacks)
		return &fault.Error{
			Kind: fault.Unsafe, Reason: fault.LocalVolumes, Remedy: accept, Message: name + " " + repairplan.LocalVolumesRefusal(check.Group, lacks, accept),
		}
	}
	if slices.Contains(check.Lose, live.UnknownVolumes) {
		return ctx.Err()
	}
	return err
}

// accepting returns the way to the consent that the check lacks; empty for none. A source asks for it when it begins its change again.
func (c *VolumeCheck) accepting(rec cluster.Record, node string, lacks []string) remedy.Remedy {
	_, object := rec.Owner.Object()
	switch {
	case c.Command == "" || live.LossesOn(node, lacks) == nil:
		return ""
	case c.Command != remedy.ApplyEdited(remedy.File) || rec.Owner.Source == "":
		return remedy.Losing(c.Command, c.Lose.With(live.LossNames(lacks))...)
	case object:
		return ""
	}
	return remedy.Cancel(rec.Ref.Name) + " && " + remedy.ResumeSourceCluster(rec.Owner.Source, rec.Ref.Name)
}

// pinnedByAnyServer asks the API servers themselves, since the endpoint may forward to one that is down. It finds nothing if none serves.
func (k NodeData) pinnedByAnyServer(ctx context.Context, ref cluster.Ref, nodes []CheckedNode) (map[string][]string, error) {
	rec, bundle, err := OpenCluster(ctx, k.Store, ref)
	if err != nil {
		return nil, err
	}
	for _, plane := range append(slices.Clone(rec.ControlPlanes), cluster.NodeAddress{}) { // the worker may reach the endpoint only
		if api, err := k.cached(ctx, rec, bundle, plane.Address); err == nil && Ready(ctx, api) == nil {
			return pinnedVolumes(ctx, api, nodes)
		}
	}
	return nil, ctx.Err()
}

// ReleaseEmptied lets the Cluster Autoscaler remove the nodes of a group again that were held for local volumes, and have none any more. After
// an error they stay held until the next call.
func (k NodeData) ReleaseEmptied(ctx context.Context, t wire.KubeTarget, group string, held []string) {
	if len(held) == 0 {
		return
	}
	var nodes []CheckedNode
	for _, name := range held {
		nodes = append(nodes, CheckedNode{Name: name, Group: group, Silent: true, Joined: true}) // the next removal reads the node
	}
	claims, err := k.LocalVolumes(ctx, t, nodes)
	if _, rec, err := k.OpenWithRecord(ctx, t); err == nil && rec.DrainOf(group).DeleteLocalVolumes {
		claims = nil
	}
	refused, unread := k.Resets.Refusals(ctx, t.Ref, held)
	err = cmp.Or(err, unread)
	for _, name := range held {
		if err == nil && len(claims[name]) == 0 && refused[name] == "" {
			err = k.Node(ctx, t, func(ctx context.Context, api KubeAPI) error { return api.ReleaseNode(ctx, name, cluster.VolumesHolder) })
		}
	}
	if err != nil {
		activity.GetLogger(ctx).Warn("nodes stay held for their local volumes", "nodes", held, "error", err)
	}
}
