package source

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// SourceStore has the Git sources in the store. Its methods are described in store.Sources.
type SourceStore interface {
	Record(ctx context.Context, name string) (cluster.Record, int64, error)
	PutRecord(ctx context.Context, rec cluster.Record, expect int64) (int64, error)
	Source(ctx context.Context, name string) (gitops.GitSource, error)
	SourceStatus(ctx context.Context, src gitops.GitSource) (gitops.SourceStatus, error)
	PutSourceStatus(ctx context.Context, src gitops.GitSource, status gitops.SourceStatus) error
	SourceRequests(ctx context.Context, src gitops.GitSource) (map[string]gitops.SourceRequest, error)
	DeleteObject(ctx context.Context, key string) error
	SourceSpec(ctx context.Context, src gitops.GitSource, clusterName string) (cluster.Cluster, error)
	PutSourceSpec(ctx context.Context, src gitops.GitSource, spec cluster.Cluster) error
	StartingSpec(ctx context.Context, src gitops.GitSource, clusterName string) (cluster.Cluster, error)
	PutStartingSpec(ctx context.Context, src gitops.GitSource, spec cluster.Cluster) error
	Body(ctx context.Context, of cluster.Ref, key, sha256 string) (secrets.Value, error)
}

// Repositories reads Git repositories.
type Repositories interface {
	// Head returns the id of the newest commit of the source's branch.
	Head(ctx context.Context, src gitops.GitSource) (string, error)
	// Read returns the specs of the newest commit, which must be one of earlier commits or descend from one, if there
	// are any. NotYet says that the time was over, and that the next call goes on where this one has ended.
	Read(ctx context.Context, src gitops.GitSource, earlier []string) (SourceFiles, error)
}

// SourceFiles are the specs of a commit, sorted by path.
type SourceFiles struct {
	Commit gitops.GitCommit
	// Signer is the key whose signature of the commit was verified.
	Signer string
	// Refused says why the commit must not be followed; there are no files then. Rewritten says that the reason is the
	// history of the branch.
	Refused   string
	Rewritten bool
	Files     []SpecFile
	// Waves are valid, and have their defaults. WavesProblem says why there are none although the source names a file of them.
	Waves        *gitops.Waves
	WavesProblem string
	// Warnings name the files that are not read, and have those of the specs.
	Warnings []string
}

// SpecFile is a file with the spec of a cluster.
type SpecFile struct {
	Path string
	// Spec has references in place of its documents. If there is a Problem, only the name is set, if it is known.
	Spec    cluster.Cluster
	Problem string
	// Unread says that a document behind a URL could not be read, so the Problem may pass.
	Unread bool
	// Warnings are those of a valid spec.
	Warnings input.Problems
	// Bases is a digest of its bases and of the files that these name; empty if it has none.
	Bases string
	// New says that there is no cluster of this name.
	New bool
}

// LifecycleRuns reads and cancels the operations on clusters.
type LifecycleRuns interface {
	// Latest returns the latest operation on a cluster; it is empty if there was none.
	Latest(ctx context.Context, clusterName string) (ClusterRun, error)
	// Outcome returns how an operation has ended. Errors: NotFound when Temporal does not know it any more.
	Outcome(ctx context.Context, clusterName, runID string) (RunOutcome, error)
	// Size returns how many machines count towards the max of a node group; none if its workflow does not run. Errors: NotYet
	// while the group does not know them, Unavailable when it does not answer.
	Size(ctx context.Context, of cluster.Ref, group string) (int, error)
	// Cancel lets an operation end at its next safe point.
	Cancel(ctx context.Context, clusterName, runID string) error
	// Drift returns the result of a run of CheckDrift, which was started under cluster.DriftID. Errors: NotYet while it
	// runs, Unavailable when Temporal does not answer, those of the run.
	Drift(ctx context.Context, clusterName, runID string) (wire.DriftReport, error)
}

// ClusterRun is an operation on a cluster.
type ClusterRun struct {
	// ID is that of its first run, if it continued as new, and Current that of the last one.
	ID, Current, Type string
	Running           bool
	// Parent is the id of the workflow that has started it, if one has.
	Parent string
	// Deletes says that it deletes the cluster.
	Deletes bool
	// IsMaintenance says that it leaves the spec and the versions of nodes as they are, as a repair does.
	IsMaintenance bool
	// Blocked says why it waits for an operator after a failure.
	Blocked string
	// Waits says that no node is in progress, and that none begins before a window, an approval or the end of a pause or a soak.
	Waits bool
	// Paused says that a person has paused it.
	Paused bool
	// Replaces says that it replaces a node on request, and is not to be stopped half-way.
	Replaces bool
}

// Idle reports whether a running operation begins nothing now, so that a newer spec may take its place.
func (r ClusterRun) Idle() bool { return (r.Blocked != "" || r.Waits || r.Paused) && !r.Replaces }

// isRunningFor reports whether it runs, and a source has started it.
func (r ClusterRun) isRunningFor(src gitops.GitSource) bool {
	rest, own := strings.CutPrefix(r.Parent, cluster.GitSourceID(src.Name))
	_, err := time.Parse("-"+time.RFC3339, rest) // a schedule appends the time; anything else continues the name of another source
	return r.Running && own && (rest == "" || err == nil)
}

// RunOutcome is the end of an operation. Kind is empty if it succeeded.
type RunOutcome struct {
	Kind    fault.Kind
	Reason  fault.Reason
	Message string
	// Loses are the local volumes for which it was refused, as NODE=VOLUME.
	Loses []string
	// Stopped says that an operator has cancelled or terminated it.
	Stopped bool
}

// Sources follows Git repositories with cluster specs. Only one run of FollowSource works on a source at a time.
type Sources struct {
	Store   SourceStore
	Git     Repositories
	Runs    LifecycleRuns
	Secrets secrets.Resolver
	Post    notify.Post
	// SetStatus writes the status of a commit. Invalid and NotFound concern this commit only. Safe to repeat.
	SetStatus func(ctx context.Context, src gitops.GitSource, token secrets.Value, status gitops.CommitStatus) error
	// Paused reports whether the schedule of a source is paused. It may be nil where sources have none.
	Paused func(ctx context.Context, source string) (bool, error)
	Now    func() time.Time
	// Trail may be nil.
	Trail Trail

	// Gates asks the built-in gate of a cluster and some others, once. It and the next three are needed for waves only.
	Gates func(ctx context.Context, of cluster.Ref, gates []cluster.Gate) cluster.GateVerdict
	// Addons returns a condition for each addon of a record.
	Addons func(ctx context.Context, rec cluster.Record) health.Conditions
	// SetPaused asks a running upgrade to pause, or to end the pause that the same requester has made. Any other run refuses that.
	SetPaused func(ctx context.Context, clusterName, runID string, paused bool, by, reason string) error
	// Publish is notify.Notices.PublishNotices.
	Publish func(ctx context.Context, u plan.NoticesUpdate) error

	statuses statuses
}

// SourceInput names a Git source.
type SourceInput struct {
	Source string `json:"source"`
}

// ReadSourceResult says what is left to do for a source.
type ReadSourceResult struct {
	// Commit is the one that is followed, and Problem why that is not the newest one.
	Commit  string `json:"commit,omitempty"`
	Problem string `json:"problem,omitempty"`
	// Clusters have something in progress.
	Clusters []string `json:"clusters,omitempty"`
	// Report says that the webhook or the commits do not have everything yet.
	Report bool `json:"report,omitempty"`
}

// ReadSource compares the branch of a source with the last commit that was followed, and reads the specs of a newer
// one. A repository that cannot be read is no error: the clusters stay as they are, and the source's status says why.
// With waves it stores which clusters may begin, before any does.
func (s *Sources) ReadSource(ctx context.Context, in SourceInput) (ReadSourceResult, error) {
	defer attempt.Heartbeat(ctx, "reading the branch")()
	var out ReadSourceResult
	src, err := s.Store.Source(ctx, in.Source)
	if fault.Is(err, fault.NotFound) {
		out.Problem = "the source was removed"
		return out, nil
	}
	if err != nil {
		return out, err
	}
	status, err := s.Store.SourceStatus(ctx, src)
	if err != nil {
		return out, err
	}
	if s.Paused != nil { // Temporal starts a run for a trigger, also during a pause
		if paused, err := s.Paused(ctx, src.Name); paused || err != nil {
			return ReadSourceResult{Commit: status.Commit.ID, Problem: "the source is paused"}, err
		}
	}
	requests, err := s.Store.SourceRequests(ctx, src)
	if err != nil {
		return out, err
	}
	next := copyStatus(status)
	if err := s.advance(ctx, src, &next, requests); err != nil {
		return out, err
	}
	if err := s.save(ctx, src, status, next); err != nil {
		return out, err
	}
	for key := range requests {
		if err := s.Store.DeleteObject(ctx, key); err != nil {
			return out, err
		}
	}
	return s.leftToDo(src, next), nil
}

// advance brings a status up to the settings of its source, its requests and its branch, and decides whose turn it is.
func (s *Sources) advance(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus, requests map[string]gitops.SourceRequest) error {
	forgetStatuses(src, status)
	noteWavesSetting(src, status)
	requests = grantFleet(status, requests, s.Now().UTC())
	for _, r := range inOrder(requests) {
		if err := s.grant(ctx, status, r); err != nil {
			return err
		}
	}
	if err := findRecovered(ctx, s.Store, src, status, s.Now().UTC()); err != nil {
		return err
	}
	before := slices.Clone(status.Clusters)
	if err := s.readBranch(ctx, src, status, len(requests) > 0); err != nil {
		return err
	}
	if src.Waves != "" {
		gitops.NoteFleetChanges(status, before, s.Now().UTC())
	}
	gitops.AdvanceFleet(src.Name, status, s.Now().UTC())
	return s.noteAdoption(ctx, src, status)
}

// leftToDo says what a status demands of this run.
func (s *Sources) leftToDo(src gitops.GitSource, next gitops.SourceStatus) ReadSourceResult {
	out := ReadSourceResult{Commit: next.Commit.ID, Problem: cmp.Or(next.Unreachable, next.Refused)}
	for _, c := range next.Clusters {
		if isDue(next.Fleet, c, s.Now()) {
			out.Clusters = append(out.Clusters, c.Name)
		}
	}
	out.Report = src.Webhook != "" && len(unreported(src, next, s.Now())) > 0 || src.StatusToken != "" && statusesDue(next, s.Now()) ||
		len(unpublished(src, next, s.Now())) > 0
	return out
}

func copyStatus(s gitops.SourceStatus) gitops.SourceStatus {
	s.Clusters, s.Ending = slices.Clone(s.Clusters), slices.Clone(s.Ending)
	return s
}

// save writes a status if it has changed.
func (s *Sources) save(ctx context.Context, src gitops.GitSource, was, is gitops.SourceStatus) error {
	before, err := json.Marshal(was)
	if err != nil {
		return fault.Wrap(fault.Internal, "compare the status", err)
	}
	after, err := json.Marshal(is)
	if err != nil {
		return fault.Wrap(fault.Internal, "compare the status", err)
	}
	if bytes.Equal(before, after) {
		return nil
	}
	return s.Store.PutSourceStatus(ctx, src, is)
}
