package sourceview

import (
	"fmt"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// Holds are the pause and the soak of a cluster's record, which bind every run. Each is nil if there is none.
type Holds struct {
	Pause *cluster.Pause `json:"pause,omitempty"`
	Soak  *cluster.Soak  `json:"soak,omitempty"`
}

// HoldsOf returns what the record of a cluster says holds its changes back.
func HoldsOf(rec cluster.Record, now time.Time) (h Holds) {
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
func (h Holds) PauseProblem(name string) []report.Problem {
	if h.Pause == nil {
		return nil
	}
	return []report.Problem{{
		What:    fmt.Sprintf("changes are paused%s: no change starts on a node, also after a new commit, apply or upgrade", api.PauseOf(*h.Pause)),
		Do:      WithHaltAdvice(h.Pause.By, "resume them with: "+remedy.EndPause(name)),
		Actions: report.Actions(report.ActionResume),
	}}
}

// WithHaltAdvice puts the end of a halt before the advice for one cluster, if by, the author of its pause, is a halted source.
func WithHaltAdvice(by string, own remedy.Remedy) remedy.Remedy {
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
