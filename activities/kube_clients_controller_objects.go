package activities

import (
	"context"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Times for the list of what controllers made.
const (
	// objectListTimeout limits one list.
	objectListTimeout = 20 * time.Second
	// ObjectListRetries is how long a silent API is asked again before volumes are deleted by the stored list: a reclaim policy may have
	// been changed a moment ago.
	ObjectListRetries = time.Minute
)

// ReadControllerObjects lists the objects through one control plane, or through the endpoint if node is empty.
func (k *KubeClients) ReadControllerObjects(ctx context.Context, ref cluster.Ref, p cloud.Provider, node string) (cluster.ControllerObjects, error) {
	ctx, cancel := context.WithTimeout(ctx, objectListTimeout)
	defer cancel()
	api, err := k.apiAt(ctx, ref, node)
	if err != nil {
		return cluster.ControllerObjects{}, err
	}
	var of cluster.Controllers
	if c, ok := p.(cloud.Cleaner); ok {
		of = c.Controllers()
	}
	made, err := api.ControllerObjects(ctx, of)
	if len(made.Balancers)+len(made.Volumes) > 0 {
		made.ListedAt = time.Now().UTC()
	}
	return made, err
}

// RefreshControllerObjects renews the stored list of a ready cluster, for the day on which it is deleted without an API. After a failure the
// earlier list stays. k may be nil.
func (k *KubeClients) RefreshControllerObjects(ctx context.Context, rec cluster.Record, p cloud.Provider) {
	if k == nil {
		return
	}
	made, err := k.ReadControllerObjects(ctx, rec.Ref, p, "")
	if err == nil {
		_, err = StoreControllerObjects(ctx, k.Store, rec, made)
	}
	if err != nil {
		activity.GetLogger(ctx).Warn("load balancers and volumes could not be listed", "cluster", rec.Ref.Name, "error", err)
	}
}

// StoreControllerObjects replaces the stored list, unless the cluster has left the phase of was.
func StoreControllerObjects(ctx context.Context, s Store, was cluster.Record, made cluster.ControllerObjects) (cluster.Record, error) {
	return ChangeControllerObjects(ctx, s, was.Ref, func(rec *cluster.Record) bool {
		unchanged := made.ListedAt.IsZero() && rec.ControllerObjects.ListedAt.IsZero()
		if unchanged || rec.Phase != was.Phase {
			return false
		}
		made.Confirmed = rec.ControllerObjects.Confirmed
		rec.ControllerObjects = made
		return true
	})
}

// ChangeControllerObjects changes Record.ControllerObjects. UpdatedAt stays, since workflows tell by it whether the cluster was changed.
func ChangeControllerObjects(ctx context.Context, s Store, ref cluster.Ref, change func(*cluster.Record) bool) (cluster.Record, error) {
	var updated time.Time
	return SwapRecord(ctx, s, func() time.Time { return updated }, ref, func(rec *cluster.Record) (bool, error) {
		updated = rec.UpdatedAt
		return change(rec), nil
	})
}

// OpenDeleted returns the record and the cloud of a cluster that is being deleted, or is deleted. A recovered one has the same uid.
func OpenDeleted(ctx context.Context, s Store, clouds Clouds, ref cluster.Ref) (cluster.Record, cloud.Provider, error) {
	rec, _, err := ReadRecord(ctx, s, ref)
	if err != nil {
		return rec, nil, err
	}
	if rec.Phase != cluster.PhaseDeleting && rec.Phase != cluster.PhaseDeleted {
		return rec, nil, fault.New(fault.Unsafe, "check the cluster record", "cluster %q is %s; nothing was deleted", ref.Name, rec.Phase)
	}
	p, _, err := clouds.Open(ctx, rec.Spec.Cloud)
	return rec, p, err
}

// InheritVolumes is Record.Inherit for a new cluster. Errors: Conflict when its record would be too large for workflows.
func InheritVolumes(rec *cluster.Record, last cluster.Record) error {
	rec.Inherit(last)
	if n := len(cluster.KeptResources(rec.Ref.Name, rec.Former.Volumes)); n > cluster.MaxKeptVolumes {
		return fault.New(fault.Conflict, "open cluster record", "deleted clusters with this name have kept %d volumes, and the limit is %d; "+
			"choose another name, or delete some of those that this lists: %s", n, cluster.MaxKeptVolumes, remedy.Status(rec.Ref.Name))
	}
	return nil
}
