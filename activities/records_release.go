package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Releasable returns Conflict for a cluster that cannot be released.
func Releasable(rec cluster.Record) error {
	if why := rec.Unreleasable(); why != "" {
		return fault.New(fault.Conflict, "stop managing the cluster", "%s", why)
	}
	return nil
}

// ReleaseRecordInput is a cluster with what it has.
type ReleaseRecordInput struct {
	Ref      cluster.Ref      `json:"ref"`
	Released cluster.Released `json:"released"`
}

// ReleaseRecord sets the phase of a cluster to released. From then on workers refuse all other work on it. Safe to repeat: the first
// call counts. Errors: Conflict when it cannot be released.
func (r *Records) ReleaseRecord(ctx context.Context, in ReleaseRecordInput) error {
	defer attempt.Heartbeat(ctx, "recording the cluster as unmanaged")()
	claims, err := r.claimsOf(ctx, in.Ref)
	if err != nil {
		return err
	}
	for _, c := range claims { // no group has such a machine, and its claim is about to go
		if c.State == cluster.ClaimDirty {
			in.Released.Notes = append(in.Released.Notes,
				"machine "+c.Name+" was removed from the cluster but not reset: it may have the cluster's keys, and join again when it starts")
		}
	}
	_, err = SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		if err := Releasable(*rec); err != nil || rec.Phase == cluster.PhaseReleased {
			return false, err
		}
		rec.Phase, rec.Released = cluster.PhaseReleased, in.Released
		rec.Pause, rec.Soak = cluster.Pause{}, cluster.Soak{}
		rec.Epoch++ // so that a store from an older archive does not bring the cluster back
		return true, nil
	})
	return err
}

// FinishReleaseInput names a released cluster whose workflows and schedules have ended.
type FinishReleaseInput struct {
	Ref cluster.Ref `json:"ref"`
}

// FinishRelease frees the cluster's machines of pools, notes that the release is complete, and returns what the cluster had. It contacts
// no machine. Safe to repeat. Errors: Conflict unless it is released.
func (r *Records) FinishRelease(ctx context.Context, in FinishReleaseInput) (cluster.Released, error) {
	defer attempt.Heartbeat(ctx, "finishing the handover")()
	rec, err := SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		if rec.Phase != cluster.PhaseReleased {
			return false, fault.New(fault.Conflict, "finish the handover", "cluster %q is %s", in.Ref.Name, rec.Phase)
		}
		rec.Released.Finished = true
		return true, FreeClaims(ctx, r, in.Ref)
	})
	return rec.Released, err
}

// MachineClaims has the claims of the machines of all pools.
type MachineClaims interface {
	// All returns the latest version of every claim, or an error.
	All(ctx context.Context) ([]cluster.Claim, error)
	// Put writes the next version of a claim. Errors: Conflict when another was written since it was read.
	Put(ctx context.Context, claim cluster.Claim) (cluster.Claim, error)
}

// claimsOf returns the claims of a cluster's machines; none on a cloud.
func (r *Records) claimsOf(ctx context.Context, ref cluster.Ref) ([]cluster.Claim, error) {
	if r.Claims == nil {
		return nil, nil
	}
	all, err := r.Claims.All(ctx)
	return slices.DeleteFunc(all, func(c cluster.Claim) bool { return c.Use.Cluster != ref }), err
}

// FreeClaims frees the claims of a cluster in any state, so that nothing resets their machines later. No group takes such a machine
// before its owner brings it into maintenance mode.
func FreeClaims(ctx context.Context, r *Records, ref cluster.Ref) error {
	claims, err := r.claimsOf(ctx, ref)
	if err != nil {
		return err
	}
	for _, c := range claims {
		switch _, err := r.Claims.Put(ctx, c.Freed(r.Now())); {
		case fault.Is(err, fault.Conflict): // not Conflict, which would end the workflow
			return fault.New(fault.NotYet, "free the claim of "+c.Name, "it was changed at the same time")
		case err != nil:
			return err
		}
	}
	return nil
}
