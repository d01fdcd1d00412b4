package ops

import (
	"context"
	"fmt"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Owner is the source that follows a cluster, with what it knows of it.
type Owner struct {
	cluster.Owner
	File   string             `json:"file"`
	State  gitops.FollowState `json:"state"`
	Paused bool               `json:"paused,omitempty"`
	// Turn is the cluster's part in a fleet rollout, if it has one. Only ichor status sets it.
	Turn *ClusterTurn `json:"fleet,omitempty"`
	// Actions are those for which the source waits.
	Actions []Action `json:"actions,omitempty"`

	source gitops.GitSource
	// run is that of the source, if its outcome is not known yet.
	run string
	// message explains State. wavesProblem is that of a file of waves which the source has read; only ichor status sets it.
	message, wavesProblem string
}

func (o Owner) String() string {
	text := fmt.Sprintf("%s (%s, %s", o.Owner, o.File, o.State)
	if o.Turn != nil && o.Turn.Wave != "" {
		text += ", wave " + o.Turn.Wave
	}
	if o.Paused {
		text += ", paused"
	}
	return text + ")"
}

// ownerOf returns the source that follows the cluster of a record; nil if there is none, or it has no file for the cluster.
func ownerOf(ctx context.Context, st *store.Store, rec cluster.Record) (*Owner, error) {
	f, followed := st.Sources().Following(ctx, rec)[rec.Ref.Name]
	if !followed || f.Err != nil {
		return nil, f.Err
	}
	c := f.Cluster
	return &Owner{
		Owner: rec.Owner, File: c.File, State: c.State, Paused: f.Source.Pauses(c.Name), Actions: sourceActions(f.Source, c), source: f.Source, run: c.RunID,
		message: c.Message,
	}, nil
}

func knownOwner(ctx context.Context, st *store.Store, name string) *Owner {
	rec, _, _ := st.Record(ctx, name) // it is empty after an error
	o, _ := ownerOf(ctx, st, rec)     // it is nil after an error
	return o
}

func (o *Owner) notice(name, effect string) string {
	if o == nil {
		return ""
	}
	return fmt.Sprintf("Cluster %s syncs from %s. %s", name, phrase.Printable(o.String()), effect)
}

// refusedFiles names the files for which a source does not change its cluster.
func (o *Owner) refusedFiles() (out []Problem) {
	if o == nil {
		return nil
	}
	if o.State == gitops.FollowInvalid {
		out = append(out, Problem{What: "the cluster keeps its last spec until " + o.File + " is corrected: " + o.message})
	}
	if o.wavesProblem != "" {
		out = append(out, Problem{What: "no change starts until the file of waves is corrected: " + o.wavesProblem})
	}
	return out
}
