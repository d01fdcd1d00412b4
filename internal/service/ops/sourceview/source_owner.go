package sourceview

import (
	"context"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// Owner is the source that follows a cluster, with what it knows of it.
type Owner struct {
	cluster.Owner
	File   string             `json:"file"`
	State  gitops.FollowState `json:"state"`
	Paused bool               `json:"paused,omitempty"`
	// Rollout is the cluster's part in a fleet rollout, if it has one.
	Rollout *ClusterRollout `json:"fleet,omitempty"`
	// Actions are those for which the source waits.
	Actions []report.Action `json:"actions,omitempty"`

	GitSource gitops.GitSource `json:"-"`
	// OpenRun is that of the source, if its outcome is not known yet.
	OpenRun string `json:"-"`
	// problems say why commits do not reach the cluster.
	problems []report.Problem
	// commit is the one with the wanted spec.
	commit string
}

func (o Owner) String() string {
	text := fmt.Sprintf("%s (%s, %s", o.Owner, o.File, o.State)
	if o.Rollout != nil && o.Rollout.Wave != "" {
		text += ", wave " + o.Rollout.Wave
	}
	if o.Paused {
		text += ", paused"
	}
	return text + ")"
}

// OwnerOf returns the source that follows the cluster of a record; nil if there is none.
func OwnerOf(ctx context.Context, st *store.Store, rec cluster.Record) (*Owner, error) {
	f := st.Sources().Following(ctx, rec)[rec.Ref.Name]
	return OwnerIn(f, rec, Fleets{}), f.Err
}

// Fleets keeps the fleets of sources by name, so that a list makes each once and not for each of its clusters.
type Fleets map[string]FleetView

// OwnerIn is OwnerOf for a source that has been read.
func OwnerIn(f gitops.Following, rec cluster.Record, fleets Fleets) *Owner {
	if f.Source.Name == "" || f.Err != nil {
		return nil
	}
	o := ownerOf(f.Source, f.Cluster)
	o.Owner = rec.Owner
	if why := (SourceView{Source: f.Source, Status: f.Status}).Trouble(); why != "" {
		o.problems = append(o.problems, report.Problem{What: "source " + f.Source.Name + " does not sync: " + why})
	}
	if f.Source.Waves == "" {
		return o
	}
	if _, made := fleets[f.Source.Name]; !made {
		fleets[f.Source.Name] = SourceView{Source: f.Source, Status: f.Status}.Fleet(time.Now())
	}
	o.Rollout = fleets[f.Source.Name].RolloutOf(rec.Ref.Name)
	if why := f.Status.Fleet.Problem; why != "" && f.Status.Head != "" {
		o.problems = append(o.problems, report.Problem{What: "no change starts until the file of waves is corrected: " + why})
	}
	return o
}

// ownerOf has what a source knows of one file, with the problems of that.
func ownerOf(src gitops.GitSource, c gitops.FollowedCluster) *Owner {
	o := &Owner{File: c.File, State: c.State, Paused: src.Pauses(c.Name), Actions: SourceActions(src, c), GitSource: src, OpenRun: c.RunID, commit: c.Commit}
	for _, found := range gitops.FileConditions(src, c) {
		p := problemOf(found)
		if p.Waits = found.Reason == health.FileNeedsApproval || found.Reason == health.ClusterPaused; p.Do != "" && found.Reason != health.FileMissing {
			p.Actions = o.Actions
		}
		o.problems = append(o.problems, p)
	}
	return o
}

// Continue is gitops.Continue; empty for a cluster without an owner.
func (o *Owner) Continue(name string) remedy.Remedy {
	if o == nil {
		return ""
	}
	return gitops.Continue(o.GitSource.Name, gitops.FollowedCluster{Name: name, File: o.File, State: o.State, Commit: o.commit}, o.Paused)
}

// KnownOwner returns the source that follows a cluster; nil if there is none, it has no file for the cluster, or it cannot be read.
func KnownOwner(ctx context.Context, st *store.Store, name string) *Owner {
	rec, _, _ := st.Record(ctx, name) // it is empty after an error
	if o, _ := OwnerOf(ctx, st, rec); o != nil && o.State != gitops.FollowMissing {
		return o
	}
	return nil
}

// Notice tells a person who changes the cluster what its source does afterwards.
func (o *Owner) Notice(name, effect string) string {
	if o == nil {
		return ""
	}
	return fmt.Sprintf("Cluster %s syncs from %s. %s", name, phrase.Printable(o.String()), effect)
}

// Problems say why commits do not reach the cluster.
func (o *Owner) Problems() []report.Problem {
	if o == nil {
		return nil
	}
	return o.problems
}
