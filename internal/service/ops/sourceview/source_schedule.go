package sourceview

import (
	"context"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// Schedule is the state of a source's schedule in Temporal.
type Schedule struct {
	Paused bool `json:"paused,omitempty"`
	// Note has the author and the reason of a pause.
	Note string `json:"-"`
	// Checked is when the last run began.
	Checked time.Time `json:"checked,omitzero"`
	// Unknown says why the schedule is not known.
	Unknown string `json:"unknown,omitempty"`

	// Every is the time between two runs.
	Every cluster.Duration `json:"every,omitempty"`
}

// ReadSchedule reads the schedule of a source.
func ReadSchedule(ctx context.Context, t client.Client, name string) Schedule {
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	d, err := t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(name)).Describe(ctx)
	if runs.Ended(err) {
		return Schedule{Unknown: "Temporal has no schedule for it; make one with: " + string(remedy.ScheduleSource(name))}
	}
	if err != nil {
		return Schedule{Unknown: connect.CLI.Fault("read the schedule", err).Error()}
	}
	out := Schedule{Paused: d.Schedule.State != nil && d.Schedule.State.Paused}
	if out.Paused {
		out.Note = d.Schedule.State.Note
	}
	if spec := d.Schedule.Spec; spec != nil && len(spec.Intervals) > 0 {
		out.Every = cluster.Duration(spec.Intervals[0].Every)
	}
	if recent := d.Info.RecentActions; len(recent) > 0 {
		out.Checked = recent[len(recent)-1].ActualTime
	}
	return out
}

// SeenPause identifies the pause of the schedule.
func (s Schedule) SeenPause() *report.SeenPause {
	return &report.SeenPause{Digest: cluster.Digest([]byte(s.Note))}
}
