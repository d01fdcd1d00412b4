package store

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// scheduleObject is a copy of what Temporal has, so commands and workers may both write it: the next copy corrects a late one.
const scheduleObject = "schedule"

// SourceSchedule is what is needed to create the schedule of a source again.
type SourceSchedule struct {
	Every  cluster.Duration `json:"every"`
	Paused bool             `json:"paused,omitempty"`
	// Note has the author and the reason of a pause.
	Note string `json:"note,omitempty"`
}

// Schedule reads the schedule of a source. Errors: NotFound if none was stored.
func (s Sources) Schedule(ctx context.Context, src gitops.GitSource) (SourceSchedule, error) {
	return readJSON[SourceSchedule](ctx, s.store, ownKey(src, scheduleObject))
}

// PutSchedule writes the schedule of a source, unless the store has it.
func (s Sources) PutSchedule(ctx context.Context, src gitops.GitSource, schedule SourceSchedule) error {
	if has, err := s.Schedule(ctx, src); err == nil && has == schedule {
		return nil
	}
	return s.writeJSON(ctx, ownKey(src, scheduleObject), schedule)
}
