// Package sourceview reads Git sources and their waves, and says what they wait for.
package sourceview

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// SourceView is a source with what it has found.
type SourceView struct {
	Source   gitops.GitSource    `json:"source"`
	Status   gitops.SourceStatus `json:"status"`
	Schedule Schedule            `json:"schedule"`
	// Conditions are by type.
	Conditions health.Conditions `json:"conditions,omitempty"`
	// State sums all up. Current says that the source is known to read its branch, so that the states of its clusters are those of now.
	State   report.State `json:"state,omitempty"`
	Current bool         `json:"current,omitempty"`
	// Holds are those of the clusters that have some, by name. Only show reads them.
	Holds map[string]Holds `json:"holds,omitempty"`
	// Waits says why the running change of a cluster starts no node, and until when, by name. Only show asks for that.
	Waits map[string]string `json:"waits,omitempty"`
	// Actions are those for which the source and its clusters wait.
	Actions []report.Action `json:"actions,omitempty"`
	report.Warned
}

// Conclude sets the actions for which the source waits, its conditions and its state.
func (v *SourceView) Conclude(now time.Time) {
	v.Actions = v.resume()
	for _, p := range v.WavesNeed(now) {
		v.Actions = append(v.Actions, p.Actions...)
	}
	for _, c := range v.Status.Clusters {
		v.Actions = append(v.Actions, SourceActions(v.Source, c)...)
	}
	v.Judge(now)
}

// ReadHolds reads the pauses and soaks of the clusters. A record that cannot be read has none; the state of its cluster says why.
func (v *SourceView) ReadHolds(ctx context.Context, st *store.Store) {
	v.Holds = map[string]Holds{}
	for _, c := range v.Status.Clusters {
		rec, _, _ := st.Record(ctx, c.Name)
		if h := HoldsOf(rec, time.Now()); h != (Holds{}) {
			v.Holds[c.Name] = h
		}
	}
}

// Trouble says why a source does not follow its branch; empty if it does.
func (v SourceView) Trouble() string {
	switch all := gitops.SyncConditions(v.Source, v.Status, gitops.Syncs{Paused: v.Schedule.Paused, Unknown: v.Schedule.Unknown}); {
	case len(all) == 0:
		return ""
	case all[0].Reason == health.SourcePaused:
		return problemOf(all[0]).String()
	default:
		return all[0].Message
	}
}

// SourceActions are those for which a cluster of a source waits.
func SourceActions(src gitops.GitSource, c gitops.FollowedCluster) []report.Action {
	switch {
	case src.Pauses(c.Name): // such a pause has neither a time nor an author
		return []report.Action{{Kind: report.ActionResumeSource, Source: src.Name, Cluster: c.Name}}
	case c.State == gitops.FollowStopped || c.State == gitops.FollowFailed:
		return []report.Action{{Kind: report.ActionResumeSource, Source: src.Name, Cluster: c.Name, Seen: report.Seen{Pause: &report.SeenPause{}}}}
	case c.State == gitops.FollowApproval:
		return []report.Action{{Kind: report.ActionApproveDeletions, Source: src.Name, Cluster: c.Name, Seen: report.Seen{Commit: c.Commit, Digest: c.Digest}}}
	}
	return nil
}
