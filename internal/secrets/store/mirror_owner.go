package store

import (
	"context"
	"errors"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// managed returns the readable records of the clusters that Ichor manages.
func (m Mirror) managed(ctx context.Context) ([]Summary, error) {
	all, err := m.store.Records(ctx)
	return slices.DeleteFunc(all, func(s Summary) bool { return s.Err != nil || !s.Phase.Managed() }), err
}

// barClusters marks all records as outdated when the store has lost its mirror to a successor. The marks in the clusters would tell that
// too, but the successor may have closed them to this machine. It happens once, so that a takeover lasts. It leaves out a store that has
// never written the mirror: a copy, which a person adopts, or one whose state was lost.
func (m Mirror) barClusters(ctx context.Context, state mirrorState) error {
	if state.Superseded || state.Generation == 0 || state.Inode != Inode(rootOf(m.store)) {
		return nil
	}
	all, err := m.managed(ctx)
	for _, s := range all {
		_, _, failed := m.store.ChangeRecord(ctx, s.Ref, func(r *cluster.Record) { r.Temporal.Outdated = true })
		err = errors.Join(err, failed)
	}
	return err
}

// refuseOutdated keeps a store that has lost all its clusters from taking the mirror from the copy that has them.
func (m Mirror) refuseOutdated(ctx context.Context) error {
	all, err := m.managed(ctx)
	if err != nil || len(all) == 0 || slices.ContainsFunc(all, func(s Summary) bool { return !s.Record.Temporal.Outdated }) {
		return err
	}
	return fault.New(fault.Conflict, "", "this store is outdated, and manages none of its clusters")
}
