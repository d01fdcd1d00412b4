package store

import (
	"context"
	"errors"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// managed returns the readable records of the clusters that Ichor manages. It fails if another attempt, or a newer Ichor, could read more.
func (m Mirror) managed(ctx context.Context) ([]Summary, error) {
	all, err := m.store.Records(ctx)
	if i := slices.IndexFunc(all, func(s Summary) bool { return fault.Is(s.Err, fault.Unavailable) }); i >= 0 {
		err = all[i].Err
	}
	return slices.DeleteFunc(all, func(s Summary) bool { return s.Err != nil || !s.Phase.Managed() }), err
}

// barClusters marks all records as outdated when the store has lost its mirror to a successor, or is a restored copy. The marks in the
// clusters would tell that too, but these may have new CAs, or be closed to this machine. It happens once, so that a takeover lasts. It
// leaves out a store whose state was lost, and the clusters that a person has given to a copy already.
func (m Mirror) barClusters(ctx context.Context, state mirrorState) error {
	if state.Superseded || state.Generation == 0 {
		return nil
	}
	isCopy := state.Inode != Inode(rootOf(m.store))
	all, err := m.managed(ctx)
	for _, s := range all {
		_, _, failed := m.store.ChangeRecord(ctx, s.Ref, func(r *cluster.Record) {
			r.Temporal.Outdated = r.Temporal.Outdated || !isCopy || !r.Temporal.Since.After(state.Copied)
		})
		err = errors.Join(err, failed)
	}
	return err
}

// refuseCopy keeps a copy of the store from the mirror until it has all clusters. The mirror is its own from then on.
func (m Mirror) refuseCopy(ctx context.Context, state *mirrorState) error {
	own := Inode(rootOf(m.store))
	if state.Inode == own {
		return nil
	}
	all, err := m.managed(ctx)
	if err != nil {
		return err
	}
	place := m.store.Place()
	if len(all) == 0 || slices.ContainsFunc(all, func(s Summary) bool { return s.Record.Temporal.Store != place }) {
		return fault.New(fault.Conflict, "", "this store is a copy, and the original may still use the mirror")
	}
	state.Inode = own
	return nil
}

// refuseOutdated keeps a store that has lost all its clusters from taking the mirror from the copy that has them.
func (m Mirror) refuseOutdated(ctx context.Context) error {
	all, err := m.managed(ctx)
	if err != nil || len(all) == 0 || slices.ContainsFunc(all, func(s Summary) bool { return !s.Record.Temporal.Outdated }) {
		return err
	}
	return fault.New(fault.Conflict, "", "this store is outdated, and manages none of its clusters")
}
