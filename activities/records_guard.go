package activities

import (
	"context"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// MayCreate refuses a resource that no deletion would remove. One that is under way waits for creates and finds their results by
// their tags. Errors: Unsafe when the cluster is deleted, or has lost its name to another.
func MayCreate(ctx context.Context, s Store, owner cloud.Owner) error {
	rec, _, err := s.Record(ctx, owner.Cluster.Name)
	// A stand-alone group has no record, or that of a deleted cluster which had the name.
	if owner.Group != "" && (fault.Is(err, fault.NotFound) || err == nil && rec.Phase == cluster.PhaseDeleted && rec.Ref.UID != owner.Cluster.UID) {
		return nil
	}
	if err != nil {
		return err
	}
	return CheckMayCreate(rec, owner.Cluster)
}

// CheckMayCreate is MayCreate for a record that the caller has read.
func CheckMayCreate(rec cluster.Record, ref cluster.Ref) error {
	const op = "check the cluster record"
	switch {
	case rec.Ref.UID != ref.UID:
		return fault.New(fault.Unsafe, op, "the name %q belongs to another cluster now, with uid %s; nothing was created", ref.Name, rec.Ref.UID)
	case !rec.Phase.Managed():
		return fault.New(fault.Unsafe, op, "cluster %q is %s; nothing was created", ref.Name, rec.Phase)
	}
	return nil
}

// StillManaged refuses to delete a machine of a cluster that is released, or that another installation manages now. The deletion
// was decided with the record, so it does not wait for a store that is away. Errors: Unsafe.
func StillManaged(ctx context.Context, s Store, ref cluster.Ref) error {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	if _, _, err := s.Record(ctx, ref.Name); fault.Is(err, fault.Unsafe) {
		return err
	}
	return nil
}

// NotReady refuses the deletion of a ready cluster: DeleteCluster changes its phase first. Errors: Unsafe, with the reason WasReady.
func NotReady(rec cluster.Record, ref cluster.Ref) error {
	if rec.Ref.UID != ref.UID || rec.Phase != cluster.PhaseReady {
		return nil
	}
	err := fault.New(fault.Unsafe, "check the cluster record", "cluster %q is ready; nothing was deleted", ref.Name)
	err.Reason = fault.WasReady
	return err
}
