package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// Change is the spec that a source has for a cluster, compared with the cluster's record.
type Change struct {
	Cluster cluster.Ref
	// Source is empty if none follows the cluster. Commit has its author and subject only if it is the source's latest.
	Source, File string
	Commit       gitops.GitCommit
	State        gitops.FollowState
	Message      string
	Digest       string
	// Removes is what the source deletes only after an approval, and Approved what has got that.
	Removes, Approved []string
	Effects
	// Diffs are set only with askNodes.
	Diffs Diffs
	// Repository is the source's.
	Repository string
	// Actions are those for which the source waits. They are bound to Digest.
	Actions []report.Action

	// effectsOf names the record and the spec that were compared for Effects, at the time compared.
	effectsOf string
	compared  time.Time
}

// Diffs is what changes inside documents. Values that may be secrets are masked.
type Diffs struct {
	Configs []live.GroupConfig
	preview.Contents
	// Unread is why Contents is incomplete.
	Unread string
}

// keepEffects is how long the effects of one spec on one record are used again. Computing them asks all groups, and may dial nodes.
const keepEffects = 30 * time.Second

// Change compares a cluster with its file. With askNodes it says what ichor plan does; without, a patch may seem to replace machines that have
// its settings already. last is the previous answer to the same question, if there is one. Errors: NotFound for the cluster, and Conflict while
// the source reads a newer commit.
func (s *Service) Change(ctx context.Context, name string, askNodes bool, last Change) (Change, error) {
	st, rec, err := runs.RecordOf(ctx, s.queue.Installation, name)
	if err != nil {
		return Change{}, err
	}
	out := Change{Cluster: rec.Ref}
	f, followed := st.Sources().Following(ctx, rec)[name]
	if !followed || f.Err != nil {
		return out, f.Err
	}
	c := f.Cluster
	out.Source, out.File, out.State, out.Message, out.Digest = f.Source.Name, c.File, c.State, c.Message, c.Digest
	out.Repository, out.Approved = f.Source.Repository, c.Approved
	out.Commit.ID, out.Removes, out.Actions = c.CommitOfState(), c.Removes, sourceview.SourceActions(f.Source, c)
	for i := range out.Actions {
		out.Actions[i].Seen.UID = rec.Ref.UID
	}
	if f.Status.Commit.ID == out.Commit.ID {
		out.Commit = f.Status.Commit
	}
	if c.State == gitops.FollowInvalid || c.State == gitops.FollowMissing {
		out.Digest = "" // it and the stored spec are those of an earlier commit
		return out, nil
	}
	spec, err := st.Sources().Spec(ctx, f.Source, name)
	switch {
	case fault.Is(err, fault.NotFound) && c.State == gitops.FollowRefused:
		return out, nil
	case err != nil:
		return out, err
	case spec.Digest() != c.Digest:
		return out, fault.New(fault.Conflict, "read the spec of "+name, "the source is reading a newer commit")
	}
	out.effectsOf, out.compared = fmt.Sprint(rec.Ref.UID, rec.Phase, rec.SpecDigest, c.Digest), time.Now()
	if last.effectsOf == out.effectsOf && time.Since(last.compared) < keepEffects {
		out.Effects, out.Diffs, out.compared = last.Effects, last.Diffs, last.compared
		return out, nil
	}
	var seen preview.Observed
	if t, err := s.queue.Installation.Temporal(ctx); err == nil {
		seen, _ = groupview.NewGroupReader(s.queue).Observe(ctx, t, rec) // the texts leave out the numbers that are not known
	}
	var configs []live.GroupConfig
	if out.Effects, configs = effectsOf(ctx, s.queue, rec, spec, seen, askNodes); askNodes && rec.Phase == cluster.PhaseReady {
		out.Diffs.Configs = configs
		if out.Diffs.Contents, err = s.queue.Installation.Contents(ctx, rec, spec.Spec); err != nil {
			out.Diffs.Unread = err.Error()
		}
	}
	return out, nil
}

// Left says what a change that has begun has yet to do; nil if none has begun.
func (c Change) Left(s clusterview.ClusterStatus) []string {
	if s.Phase != cluster.PhaseReady || s.Upgrade == nil && len(s.Unfinished) == 0 {
		return nil
	}
	out := slices.Clone(s.Unfinished)
	if u := s.Upgrade; u != nil {
		out = clusterview.StagesLeft(*u)
	}
	for _, f := range c.Changes {
		if f.Effect == plan.EffectDelete {
			out = append(out, f.Field+": "+preview.EffectText(f))
		}
	}
	for _, name := range preview.ParseRemovals(c.Approved).Names(preview.Addon) {
		out = append(out, "addon "+name+": deletes its objects")
	}
	return out
}

// Effects is what the spec of a source does to a cluster.
type Effects struct {
	Changes []plan.FieldChange `json:"changes,omitempty"`
	// Configs say what changed patches do to the nodes of each group, or why that is not known. They have no values of machine configs.
	Configs []string `json:"configs,omitempty"`
}

func effectsOf(
	ctx context.Context, q *runs.TaskQueue, rec cluster.Record, spec cluster.Cluster, seen preview.Observed, askNodes bool,
) (Effects, []live.GroupConfig) {
	var out Effects
	var err error
	switch {
	case rec.Phase != cluster.PhaseReady:
	case askNodes:
		seen.Documents, err = q.Installation.Compare(ctx, rec, spec.Spec, seen.Addresses)
	default:
		key := fmt.Sprint(rec.Ref.UID, rec.SpecDigest, rec.GroupWorkflows, rec.Pinned.TalosVersion, spec.Digest())
		seen.Documents, err = q.Compared.Of(rec.Ref.Name, key, func() (preview.Documents, error) { return q.Installation.Compare(ctx, rec, spec.Spec, nil) })
	}
	if err != nil {
		out.Configs = []string{"The machine configs were not compared: " + err.Error()}
	}
	p := preview.Of(rec, spec.Spec, seen)
	if out.Changes = p.Changes; !askNodes {
		out.Changes = p.Fields()
	}
	for _, g := range p.Configs {
		title, _ := preview.ConfigTitle(g, spec.Spec.Updates)
		if !askNodes && (g.Replaces.Any() || len(live.RefusedConfigs([]live.GroupConfig{g})) > 0) {
			title += ", unless its nodes run these settings already"
		}
		out.Configs = append(out.Configs, title)
	}
	return out, p.Configs
}
