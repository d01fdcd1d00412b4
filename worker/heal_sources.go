package worker

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
)

// reconcileSources keeps the schedule of each Git source in the namespace that manages its clusters.
func (h *healer) reconcileSources(ctx context.Context, own string, all []*healedCluster) error {
	names, err := h.store.Sources().Names(ctx)
	for _, name := range names {
		if !strings.HasPrefix(name, cluster.ObjectSourcePrefix) { // the controller starts those runs
			h.warn(h.reconcileSource(ctx, own, name, all), "a source cannot be compared with Temporal", "source", name)
		}
	}
	return err
}

func (h *healer) reconcileSource(ctx context.Context, own, name string, all []*healedCluster) error {
	id := cluster.GitSourceID(name)
	clusters := slices.DeleteFunc(slices.Clone(all), func(c *healedCluster) bool { return c.Owner.Source != name })
	only := func(s cluster.Ownership) bool {
		return !slices.ContainsFunc(clusters, func(c *healedCluster) bool { return c.Temporal.Ownership(own) != s })
	}
	if len(clusters) == 0 {
		clusters = all // they tell whose store this is
	} else if only(cluster.Barred) {
		return schedules{h.temporal, h.settings.TaskQueue}.delete(ctx, id)
	}
	if !only(cluster.Manages) {
		return nil
	}
	src, err := h.store.Sources().Get(ctx, name)
	if err != nil {
		return err
	}
	if err := ops.StoreSchedule(ctx, h.temporal, h.store, src); !fault.Is(err, fault.NotFound) {
		return err
	}
	waited := h.streaks.count(id) > gracePasses // a removal deletes the schedule first
	if !slices.ContainsFunc(clusters, func(c *healedCluster) bool { return c.restarted || c.marked && waited }) {
		return nil
	}
	if _, err := h.store.Sources().Schedule(ctx, src); err != nil {
		return err // it may have been paused
	}
	h.log.Warn("a source had no schedule, and gets it again", "source", name)
	return ops.EnsureSchedule(ctx, h.settings.TaskQueue, h.temporal, h.store, src, 0)
}
