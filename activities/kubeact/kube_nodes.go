// Package kubeact has the activities that hold, drain, check and delete nodes through the Kubernetes API.
package kubeact

import (
	"cmp"
	"context"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Kube acts on the nodes of clusters through their Kubernetes API.
type Kube struct {
	Clients *activities.KubeClients
	// Clouds have the load balancers that controllers make. It may be nil in tests of other activities.
	Clouds activities.Clouds
	Timing wire.Timing
}

// HoldNodeInput names a node and the workflow that will work on it.
type HoldNodeInput struct {
	activities.NodeWorkInput
	Cordon bool `json:"cordon,omitempty"`
}

// HoldNode protects a node from the autoscaler during maintenance, cordons it if asked to, and records
// its previous settings. It ends the hold of a workflow that does not run any more. Safe to repeat. Errors: NotFound; Conflict
// when another workflow holds it.
func (k *Kube) HoldNode(ctx context.Context, in HoldNodeInput) error {
	defer attempt.Heartbeat(ctx, "holding the node")()
	return k.Clients.OnNode(ctx, in.NodeWorkInput, func(ctx context.Context, api activities.KubeAPI) error {
		name := in.Target.Node.Name
		conflict := api.HoldNode(ctx, name, in.Holder, in.Cordon)
		if !fault.Is(conflict, fault.Conflict) || k.Clients.Runs == nil {
			return conflict
		}
		n, err := api.GetNode(ctx, name)
		if err != nil {
			return err
		}
		if left, err := k.Clients.HoldIsLeft(ctx, n, nil); !left {
			return cmp.Or(err, conflict)
		}
		if err := api.ReleaseNode(ctx, name, n.Holder); err != nil {
			return err
		}
		return api.HoldNode(ctx, name, in.Holder, in.Cordon)
	})
}

// ReleaseNode undoes HoldNode of the same holder. If the node is absent or not held, that is success.
func (k *Kube) ReleaseNode(ctx context.Context, in activities.NodeWorkInput) error {
	defer attempt.Heartbeat(ctx, "returning the node to service")()
	return k.Clients.OnNode(ctx, in, func(ctx context.Context, api activities.KubeAPI) error {
		return api.ReleaseNode(ctx, in.Target.Node.Name, in.Holder)
	})
}

// DeleteNodeInput names a Node object whose machine is gone.
type DeleteNodeInput struct {
	// Ref names a cluster with a record. Kube, if set, replaces it.
	Ref  cluster.Ref     `json:"ref"`
	Kube wire.KubeTarget `json:"kube,omitzero"`
	Name string          `json:"name"`
	// UID is the uid of the Node object when it was cordoned. Machines are the provider IDs of the
	// machine.
	UID      string   `json:"uid,omitempty"`
	Machines []string `json:"machines,omitempty"`
	// Replacement is that of CordonNodeInput. The autoscaler may remove it again.
	Replacement string `json:"replacement,omitempty"`
}

// DeleteNode deletes a Node object. If it is absent or belongs to another machine, nothing is deleted,
// and that is success: a new machine may have the same name.
func (k *Kube) DeleteNode(ctx context.Context, in DeleteNodeInput) error {
	defer attempt.Heartbeat(ctx, "deleting the Node object")()
	target := in.Kube
	if target == (wire.KubeTarget{}) {
		target.Ref = in.Ref
	}
	if err := k.Clients.Node(ctx, target, func(ctx context.Context, api activities.KubeAPI) error {
		return api.DeleteNode(ctx, live.NodeID{Name: in.Name, UID: in.UID, Machines: in.Machines})
	}); err != nil {
		return err
	}
	// Last, since a drain that has not noticed its cancellation holds the replacement while the old node exists.
	return k.Clients.ChangeHold(ctx, target, in.Replacement, func(ctx context.Context, api activities.KubeAPI) error {
		return api.ReleaseNode(ctx, in.Replacement, cluster.ReplacementHolder(in.Name))
	})
}

// CordonNodeInput names a node whose machine will be deleted.
type CordonNodeInput struct {
	Kube wire.KubeTarget `json:"kube"`
	Name string          `json:"name"`
	// Machines are the provider IDs of its machine.
	Machines []string `json:"machines,omitempty"`
	// Replacement is the node that takes its pods. It may be empty for long, so it is protected from the autoscaler until DeleteNode.
	Replacement string `json:"replacement,omitempty"`
	// Removal says that a spec lacks the node, so that RestoreNodes can uncordon it for another spec.
	Removal bool `json:"removal,omitempty"`
	// Volumes is nil if its disk is lost in any case.
	Volumes *activities.VolumeCheck `json:"volumes,omitempty"`
	// Reset is set if its machine is one of a pool, and its removal can still be taken back. Volumes implies it.
	Reset *activities.VolumeCheck `json:"reset,omitempty"`
	// Drained says that the Cluster Autoscaler has drained it, which takes no node out of load balancers.
	Drained bool `json:"drained,omitempty"`
}

// CordonNodeResult identifies the cordoned Node object.
type CordonNodeResult struct {
	UID string `json:"uid,omitempty"`
}

// CordonNode cordons a node. It also sets a taint, since an autoscaler uncordons all nodes when it
// restarts. If the node is absent or belongs to another machine, that is success. Safe to repeat.
// Errors: Unsafe, with the reason LocalVolumes or ResetRefused, for a node that must stay.
func (k *Kube) CordonNode(ctx context.Context, in CordonNodeInput) (CordonNodeResult, error) {
	defer attempt.Heartbeat(ctx, "cordoning the node")()
	var out CordonNodeResult
	if err := k.spareFromReset(ctx, in.Kube, in.Name, cmp.Or(in.Reset, in.Volumes)); err != nil {
		return out, err
	}
	if err := k.spare(ctx, in.Kube, in.Name, in.Volumes); err != nil {
		return out, err
	}
	if err := k.Clients.ChangeHold(ctx, in.Kube, in.Replacement, func(ctx context.Context, api activities.KubeAPI) error {
		return api.HoldNode(ctx, in.Replacement, cluster.ReplacementHolder(in.Name), false)
	}); err != nil {
		return out, err
	}
	err := k.Clients.Node(ctx, in.Kube, func(ctx context.Context, api activities.KubeAPI) (err error) {
		cordon := api.CordonNode
		if in.Removal {
			cordon = api.CordonForRemoval
		}
		out.UID, err = cordon(ctx, live.NodeID{Name: in.Name, Machines: in.Machines})
		return err
	})
	if in.Drained && err == nil && out.UID != "" {
		d := live.Drain{Node: live.NodeID{Name: in.Name, Machines: in.Machines}, OnlyBalancers: true}
		// It has no pods to serve with, so a failure must not keep its machine.
		if _, err := k.drain(ctx, in.Kube, d, drainExtras{}, func(cluster.Record) cluster.DrainOptions { return d.Options }); err != nil {
			activity.GetLogger(ctx).Warn("the node may still be in load balancers", "node", in.Name, "error", err)
		}
	}
	return out, err
}

// WaitAPIInput names a cluster.
type WaitAPIInput struct {
	Ref cluster.Ref `json:"ref"`
}

// WaitKubernetesAPI returns when the API answers through the endpoint.
func (k *Kube) WaitKubernetesAPI(ctx context.Context, in WaitAPIInput) error {
	api, rec, err := k.Clients.API(ctx, in.Ref)
	if err != nil {
		return err
	}
	return attempt.Poll(ctx, "wait for the Kubernetes API", k.Timing.QuickPoll(), func(ctx context.Context) (bool, string, error) {
		err := activities.Ready(ctx, api)
		return err == nil, "asking " + rec.Endpoint, err
	})
}
