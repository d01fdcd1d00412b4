package ops

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// Holds are the pause and the soak of a cluster's record, which bind every run. Each is nil if there is none.
type Holds struct {
	Pause *cluster.Pause `json:"pause,omitempty"`
	Soak  *cluster.Soak  `json:"soak,omitempty"`
}

func holdsOf(rec cluster.Record, now time.Time) (h Holds) {
	if rec.Phase != cluster.PhaseReady {
		return h
	}
	if rec.Pause.Active() {
		h.Pause = &rec.Pause
	}
	if rec.Soak.Active() && now.Before(rec.Soak.Until()) {
		h.Soak = &rec.Soak
	}
	return h
}

// PauseProblem tells of the pause.
func (h Holds) PauseProblem(name string) []Problem {
	if h.Pause == nil {
		return nil
	}
	return []Problem{{
		What:    fmt.Sprintf("changes are paused%s: no change starts on a node, also after a new commit, apply or upgrade", api.PauseOf(*h.Pause)),
		Do:      withHaltAdvice(h.Pause.By, "resume them with: "+remedy.EndPause(name)),
		Actions: actions(ActionResume),
	}}
}

// withHaltAdvice puts the end of a halt before the advice for one cluster, if by, the author of its pause, is a halted source.
func withHaltAdvice(by string, own remedy.Remedy) remedy.Remedy {
	if !(cluster.Pause{By: by}).OfHalt() {
		return own
	}
	return "end the halt of its source with: " + remedy.FleetResume(strings.TrimPrefix(by, cluster.GitSourceID(""))) + "; or, for this cluster alone, " + own
}

// SoakText tells of the soak; empty if there is none.
func (h Holds) SoakText() string {
	if h.Soak == nil {
		return ""
	}
	return fmt.Sprintf("canary %s soaks until %s; the other worker nodes wait for it, also in a later run", h.Soak.Canary,
		h.Soak.Until().UTC().Format(api.Minutes))
}

// endRecordedPause ends a pause that no running upgrade has. It reports whether there was one.
func endRecordedPause(ctx context.Context, st *store.Store, name string, seen *SeenPause) (bool, error) {
	for attempt := 1; ; attempt++ {
		rec, rev, err := st.Record(ctx, name)
		if err != nil || !rec.Pause.Active() {
			return false, err
		}
		if err := checkPauseOfRecord(seen, name, rec); err != nil {
			return false, err
		}
		rec.Pause.Ended, rec.UpdatedAt = true, rec.UpdatedAt.Add(time.Nanosecond) // the time orders a record and its copies
		if _, err = st.PutRecord(ctx, rec, rev); !fault.Is(err, fault.Conflict) || attempt == MaxRecordWrites {
			return err == nil, err
		}
	}
}

// MaxRecordWrites limits the attempts to write a record that workers write, too.
const MaxRecordWrites = 8

// awaitInherited waits until a change that has just begun has read the record, and reports whether it is paused. The request that follows
// reports errors.
func awaitInherited(ctx context.Context, t client.Client, name string, wait time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		if s, err := UpgradeOf(ctx, t, name, ""); err == nil && (s.Paused || s.Cluster.UID != "") {
			return s.Paused
		}
		if l, err := DescribeRun(ctx, t, name); err != nil || l == nil || !l.Running || !sleep(ctx, PollEvery) {
			return false
		}
	}
}
