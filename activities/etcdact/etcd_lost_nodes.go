package etcdact

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// DeleteLostNodesInput names a restored cluster.
type DeleteLostNodesInput struct {
	Ref cluster.Ref `json:"ref"`
}

// DeleteLostNodesResult lists the deleted Node objects.
type DeleteLostNodesResult struct {
	Deleted []string `json:"deleted,omitempty"`
}

// DeleteLostNodes deletes the Node objects of a restored cluster whose machines are gone, so that their pods start on
// other nodes. A complete list of the cluster's account is the proof; nodes that Ichor has not made
// stay. The objects are as old as the backup, so it waits until Kubernetes has noticed that the nodes are silent. One that
// is still ready after half of the time stays. Safe to repeat.
func (e *Etcd) DeleteLostNodes(ctx context.Context, in DeleteLostNodesInput) (DeleteLostNodesResult, error) {
	var out DeleteLostNodesResult
	begun := time.Now()
	until, bounded := ctx.Deadline()
	err := attempt.Poll(ctx, "delete Node objects of lost machines", e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		ready, err := e.deleteLost(ctx, in.Ref, &out)
		if err != nil || len(ready) == 0 {
			return err == nil, "", err
		}
		return !bounded || time.Since(begun) > time.Until(until), "Kubernetes has not noticed yet that these nodes are gone: " + wire.Listed(ready), nil
	})
	return out, err
}

// deleteLost deletes the Node objects of lost machines that are not ready, and returns the names of the others.
func (e *Etcd) deleteLost(ctx context.Context, ref cluster.Ref, out *DeleteLostNodesResult) (ready []string, err error) {
	api, rec, err := e.Kube.API(ctx, ref)
	if err != nil {
		return nil, err
	}
	nodes, err := e.Kube.List(ctx, wire.KubeTarget{Ref: ref}, api)
	if err != nil {
		return nil, err
	}
	// After the nodes, so that the machine of each new node is in the list.
	have, err := ReadAccount(ctx, e.Clouds, e.Store, rec)
	if err != nil {
		return nil, err
	}
	if err := have.prove(ctx); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		exists := slices.ContainsFunc(have.machines, func(m cloud.Machine) bool { return m.Name == n.Name })
		switch {
		case exists || rec.GroupOfNode(n.Name) == "":
			continue
		case n.Ready:
			ready = append(ready, n.Name)
			continue
		}
		ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
		err := api.DeleteNode(ctx, live.NodeID{Name: n.Name})
		cancel()
		if err != nil {
			return nil, err
		}
		out.Deleted = append(out.Deleted, n.Name)
	}
	return ready, nil
}
