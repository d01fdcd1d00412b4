package kubeact

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// MadeInput names a cluster that is being deleted, or is deleted.
type MadeInput struct {
	Ref cluster.Ref `json:"ref"`
	// Volumes says that its volumes are deleted, too.
	Volumes bool `json:"volumes,omitempty"`
	// Kept says that only its kept volumes are meant, and that another cluster may have its name.
	Kept bool `json:"kept,omitempty"`
}

// ListMadeResult describes what the record has after ListMade.
type ListMadeResult struct {
	// Unlisted says why the objects could not be listed, so that the stored list counts. ListedAt and Omitted are those of cluster.ControllerObjects.
	Unlisted string    `json:"unlisted,omitempty"`
	ListedAt time.Time `json:"listedAt,omitzero"`
	Omitted  int       `json:"omitted,omitempty"`
	// Balancers is the number of resources of load balancers that will be deleted.
	Balancers int `json:"balancers,omitempty"`
}

// ListMade prepares the deletion of what a cluster's controllers made, while its machines exist. It lists their objects into the
// record, where the earlier list stays if the Kubernetes API does not answer, and notes which load balancers the cloud confirms.
// Errors: Unsafe unless the cluster is being deleted.
func (k *Kube) ListMade(ctx context.Context, in MadeInput) (ListMadeResult, error) {
	defer attempt.Heartbeat(ctx, "listing load balancers and volumes")()
	var out ListMadeResult
	if k.Clouds == nil {
		return out, nil
	}
	rec, p, err := activities.OpenDeleted(ctx, k.Clients.Store, k.Clouds, in.Ref)
	if err != nil {
		return out, err
	}
	if rec.Endpoint != "" && rec.BootstrapMachine != "" {
		made, err := k.readControllerObjects(ctx, rec, p, in.Volumes && len(rec.ControllerObjects.Volumes) > 0)
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		if err != nil {
			out.Unlisted = err.Error()
		} else if rec, err = activities.StoreControllerObjects(ctx, k.Clients.Store, rec, made); err != nil {
			return out, err
		}
	}
	out.ListedAt, out.Omitted = rec.ControllerObjects.ListedAt, rec.ControllerObjects.Omitted
	found, err := ConfirmBalancers(ctx, k.Clients.Store, p, &rec)
	out.Balancers = len(ToDelete(found))
	return out, err
}

// readControllerObjects asks the endpoint. With insist it asks each control plane, too, for activities.ObjectListRetries.
func (k *Kube) readControllerObjects(ctx context.Context, rec cluster.Record, p cloud.Provider, insist bool) (cluster.ControllerObjects, error) {
	nodes := []string{""}
	for _, n := range rec.ControlPlanes {
		nodes = append(nodes, n.Address)
	}
	for i, end := 0, time.Now().Add(activities.ObjectListRetries); ; i++ {
		made, err := k.Clients.ReadControllerObjects(ctx, rec.Ref, p, nodes[i%len(nodes)])
		if err == nil || !insist || time.Now().After(end) {
			return made, err
		}
		select {
		case <-time.After(k.Timing.Poll):
		case <-ctx.Done():
			return made, ctx.Err()
		}
	}
}

// ConfirmBalancers returns the load balancers of a cluster that is being deleted, after it has noted those that go in the record.
func ConfirmBalancers(ctx context.Context, s activities.Store, p cloud.Provider, rec *cluster.Record) ([]cluster.ControllerResource, error) {
	cleaner, ok := p.(cloud.Cleaner)
	if !ok || rec.Phase != cluster.PhaseDeleting {
		return nil, nil
	}
	found, err := cleaner.FindBalancers(ctx, cloud.FindBalancersRequest{
		Owner: cloud.Owner{Cluster: rec.Ref}, Existing: rec.Spec.Network.Existing,
		Listed: rec.ControllerObjects.Balancers, Confirmed: rec.ControllerObjects.Confirmed,
	})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	*rec, err = activities.ChangeControllerObjects(ctx, s, rec.Ref, func(rec *cluster.Record) bool {
		before := len(rec.ControllerObjects.Confirmed)
		for _, r := range ToDelete(found) {
			if !slices.Contains(rec.ControllerObjects.Confirmed, r.ID) {
				rec.ControllerObjects.Confirmed = append(rec.ControllerObjects.Confirmed, r.ID)
			}
		}
		return len(rec.ControllerObjects.Confirmed) > before
	})
	return found, err
}

// ToDelete returns the resources that have no reason to stay.
func ToDelete(all []cluster.ControllerResource) []cluster.ControllerResource {
	return slices.DeleteFunc(slices.Clone(all), func(r cluster.ControllerResource) bool { return r.Stays != "" })
}
