package ops

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// commitID is a commit's id, or enough of its first digits to identify it.
var commitID = regexp.MustCompile(`^[0-9a-f]{7,64}$`)

var errCommitID = report.BadRequest{Err: errors.New("--commit must be the id of a commit, or at least its first seven digits")}

// DeletionsRequest approves what the file of a cluster deletes. An upgrade that runs gets no approval.
type DeletionsRequest struct {
	ClusterRequest
	// IfAny makes the reply empty, instead of an error, if no source waits or the store cannot be read: those who approve upgrades need none.
	IfAny bool `json:"ifAny,omitempty"`
}

func (r *DeletionsRequest) subject() Subject {
	return ofCluster(&r.ClusterRequest, Part("commit", r.Seen.Commit), Part("digest", phrase.Short(r.Seen.Digest)))
}

func (a sources) ApproveDeletions(ctx context.Context, r DeletionsRequest) (out SourceReply, err error) {
	if err := r.check(); err != nil {
		return out, err
	}
	if r.Seen.Commit != "" && !commitID.MatchString(r.Seen.Commit) {
		return out, errCommitID
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return out, err
	}
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil && r.IfAny {
		out.Tell("Cannot check whether a Git source is waiting for approval: %s", phrase.Printable(err.Error()))
		return out, nil
	}
	if err != nil {
		return out, err
	}
	v, c, err := awaitingApproval(ctx, st, r.Cluster)
	if err != nil || c == nil && r.IfAny {
		return out, err
	}
	if err := cmp.Or(a.checkUID(ctx, r.Cluster, r.Seen), r.checkDeletions(v, c)); err != nil {
		return out, err
	}
	source := v.Source.Name
	out.say(source, "Approved: source %s deletes parts of cluster %s: %s (commit %s)",
		source, c.Name, strings.Join(c.Removes, ", "), gitops.GitCommit{ID: c.Commit}.Short())
	return out, a.request(ctx, t, st, v.Source, gitops.SourceRequest{Cluster: c.Name, Digest: c.Digest, RemoveGroups: c.Removes})
}

// checkDeletions fails unless a source waits for the deletions that were seen.
func (r DeletionsRequest) checkDeletions(v sourceview.SourceView, c *gitops.FollowedCluster) error {
	op, commit := "approve cluster "+r.Cluster, r.Seen.Commit
	switch {
	case c == nil && r.Seen.Digest != "":
		return changedMeanwhile(r.Cluster, "its source does not wait for these deletions any more")
	case c == nil:
		return fault.New(fault.NotFound, op, "no source is waiting for approval; see: %s", remedy.ListSources())
	case !strings.HasPrefix(c.Commit, commit) && !strings.HasPrefix(v.Status.Commit.ID, commit), r.Seen.Digest != "" && r.Seen.Digest != c.Digest:
		return fault.New(fault.Conflict, op,
			"the commit waiting for approval is %s, which deletes %s; this is not the change that you named, so nothing was approved",
			gitops.GitCommit{ID: c.Commit}.Short(), strings.Join(c.Removes, ", "))
	}
	return nil
}

// awaitingApproval returns the source that waits for the approval of a cluster's deletions, and its entry for the cluster; nil if none does.
func awaitingApproval(ctx context.Context, st *store.Store, name string) (sourceview.SourceView, *gitops.FollowedCluster, error) {
	names, err := st.Sources().Names(ctx)
	if err != nil {
		return sourceview.SourceView{}, nil, err
	}
	for _, source := range names {
		v, err := viewSource(ctx, st, source)
		if err != nil && !fault.Is(err, fault.NotFound) { // or it was removed in between
			return v, nil, err
		}
		for _, c := range v.Status.Clusters {
			if c.Name == name && c.State == gitops.FollowApproval {
				return v, &c, nil
			}
		}
	}
	return sourceview.SourceView{}, nil, nil
}
