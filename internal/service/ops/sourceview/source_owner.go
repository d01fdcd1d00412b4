package sourceview

import (
	"context"
	"fmt"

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
	// Rollout is the cluster's part in a fleet rollout, if it has one. Only ichor status sets it.
	Rollout *ClusterRollout `json:"fleet,omitempty"`
	// Actions are those for which the source waits.
	Actions []report.Action `json:"actions,omitempty"`

	GitSource gitops.GitSource `json:"-"`
	// OpenRun is that of the source, if its outcome is not known yet.
	OpenRun string `json:"-"`
	// message explains State. wavesProblem is that of a file of waves which the source has read; only ichor status sets it.
	message, wavesProblem string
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

// OwnerOf returns the source that follows the cluster of a record; nil if there is none, or it has no file for the cluster.
func OwnerOf(ctx context.Context, st *store.Store, rec cluster.Record) (*Owner, error) {
	f := st.Sources().Following(ctx, rec)[rec.Ref.Name]
	return OwnerIn(f, rec), f.Err
}

// OwnerIn is OwnerOf for a source that has been read.
func OwnerIn(f gitops.Following, rec cluster.Record) *Owner {
	if f.Source.Name == "" || f.Err != nil {
		return nil
	}
	c := f.Cluster
	commit := gitops.GitCommit{ID: c.Commit}.Short()
	if _, object := rec.Owner.Object(); object {
		commit = ""
	}
	return &Owner{
		Owner: rec.Owner, File: c.File, State: c.State, Paused: f.Source.Pauses(c.Name), Actions: SourceActions(f.Source, c), GitSource: f.Source,
		OpenRun: c.RunID, message: c.Message, commit: commit,
	}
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

// KnownOwner returns the source that follows a cluster; nil if there is none, or it cannot be read.
func KnownOwner(ctx context.Context, st *store.Store, name string) *Owner {
	rec, _, _ := st.Record(ctx, name) // it is empty after an error
	o, _ := OwnerOf(ctx, st, rec)     // it is nil after an error
	return o
}

// Notice tells a person who changes the cluster what its source does afterwards.
func (o *Owner) Notice(name, effect string) string {
	if o == nil {
		return ""
	}
	return fmt.Sprintf("Cluster %s syncs from %s. %s", name, phrase.Printable(o.String()), effect)
}

// RefusedFiles names the files for which a source does not change its cluster.
func (o *Owner) RefusedFiles() (out []report.Problem) {
	if o == nil {
		return nil
	}
	if o.State == gitops.FollowInvalid {
		out = append(out, report.Problem{What: "the cluster keeps its last spec until " + o.File + " is corrected: " + o.message})
	}
	if o.wavesProblem != "" {
		out = append(out, report.Problem{What: "no change starts until the file of waves is corrected: " + o.wavesProblem})
	}
	return out
}
