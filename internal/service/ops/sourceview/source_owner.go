package sourceview

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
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
	// commit is the short id of the one with the wanted spec; empty for a Cluster object, which an annotation approves.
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
	o := &Owner{File: c.File, State: c.State, Paused: src.Pauses(c.Name), Actions: SourceActions(src, c), GitSource: src, OpenRun: c.RunID}
	_, object := cluster.Owner{Source: src.Name}.Object()
	if !object {
		o.commit = gitops.GitCommit{ID: c.Commit}.Short()
	}
	p := report.Problem{What: strings.Join(phrase.NonEmpty(c.File+" is not applied ("+string(c.State)+")", c.Message), ": ")}
	switch c.State {
	case gitops.FollowWaiting, gitops.FollowHeld, gitops.FollowApplying, gitops.FollowApplied, gitops.FollowDeleted:
	case gitops.FollowMissing:
		o.problems = []report.Problem{{
			What: c.File + " is gone, so no commit changes the cluster", Do: "put the file back, or delete the cluster: " + remedy.Delete(c.Name),
		}}
	case gitops.FollowInvalid, gitops.FollowRefused:
		if c.State == gitops.FollowInvalid && c.UID != "" {
			p.What = "the cluster keeps its last spec until " + c.File + " is corrected: " + c.Message
		}
		o.problems = []report.Problem{p}
	case gitops.FollowApproval, gitops.FollowFailed, gitops.FollowStopped:
		if p.Waits = c.State == gitops.FollowApproval; p.Waits && !object {
			p.What = "commit " + o.commit + " deletes " + strings.Join(c.Removes, ", ") + ", and waits for an approval"
		}
		if !object && !o.Paused { // the status of an object says how it goes on, and a pause comes first
			p.Do, p.Actions = o.Continue(c.Name), o.Actions
		}
		o.problems = []report.Problem{p}
	}
	if o.Paused {
		o.problems = append(o.problems, report.Problem{
			What: "its sync is paused", Do: "resume it with: " + remedy.ResumeSourceCluster(src.Name, c.Name), Actions: o.Actions, Waits: true,
		})
	}
	return o
}

// Continue says how a change of the cluster goes on that has ended early; empty if its source has no say in that. Specs that people apply
// themselves would be undone by the next commit.
func (o *Owner) Continue(name string) remedy.Remedy {
	switch {
	case o == nil:
	case o.Paused || o.State == gitops.FollowStopped || o.State == gitops.FollowFailed:
		return remedy.Remedy("correct or revert "+o.File+" in Git, or continue with the same commit: ") + remedy.ResumeSourceCluster(o.GitSource.Name, name)
	case o.State == gitops.FollowApproval && o.commit != "":
		return remedy.Remedy("revert "+o.File+" in Git, or approve what it deletes: ") + remedy.ApproveCommit(name, o.commit)
	case o.State != gitops.FollowApplied && o.State != gitops.FollowMissing && o.State != gitops.FollowDeleted:
		return "it goes on from Git; see what its source waits for: " + remedy.ShowSource(o.GitSource.Name)
	}
	return ""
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
