package source

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/preview"
)

const (
	// maxRetries is how often a spec is tried again after failures that may pass by themselves: for about four hours.
	maxRetries = 9
	// longestRetry is the longest pause between two attempts. The first is a minute, and each is twice as long as the
	// one before.
	longestRetry = time.Hour
)

// FollowClusterInput names a cluster of a Git source.
type FollowClusterInput struct {
	Source  string `json:"source"`
	Cluster string `json:"cluster"`
}

// FollowClusterResult is the new state of a cluster, and what to apply now, if anything.
type FollowClusterResult struct {
	Cluster gitops.FollowedCluster `json:"cluster"`
	Apply   *SourceChange          `json:"apply,omitempty"`
	// Corrects says that Apply only puts right what has drifted, so that the cluster stays settled.
	Corrects bool `json:"corrects,omitempty"`
	// CheckDrift says to compare the cluster with its record now.
	CheckDrift bool `json:"checkDrift,omitempty"`
}

// SourceChange is a spec to apply.
type SourceChange struct {
	Spec cluster.Cluster `json:"spec"`
	// From is the digest of the recorded spec for which it was decided.
	From string `json:"from,omitempty"`
	// RemoveGroups are the node groups that may be deleted. Removals allows to delete all else that the spec lacks.
	RemoveGroups []string `json:"removeGroups,omitempty"`
	Removals     bool     `json:"removals,omitempty"`
	// Shrink allows to delete machines above the max of ShrinkGroups, and RemoveAddons the objects of these addons.
	Shrink       bool     `json:"shrink,omitempty"`
	ShrinkGroups []string `json:"shrinkGroups,omitempty"`
	RemoveAddons []string `json:"removeAddons,omitempty"`
	// Lose names the local volumes whose loss is approved.
	Lose       live.LossConsent `json:"lose,omitempty"`
	Repository string           `json:"repository"`
	Commit     string           `json:"commit"`
	// Subject is that of Commit, unless the source has read a later one.
	Subject string `json:"subject,omitempty" text:"verbatim"`
}

// FollowCluster decides what comes next for a cluster of a source: it reads the cluster's record and its latest
// operation. It only writes labels and the owner of an adopted cluster into the record, cancels an idle run of this source for an
// earlier commit, and makes and ends the pause of a halt.
func (s *Sources) FollowCluster(ctx context.Context, in FollowClusterInput) (FollowClusterResult, error) {
	defer attempt.Heartbeat(ctx, "comparing cluster "+in.Cluster)()
	var out FollowClusterResult
	src, err := s.Store.Source(ctx, in.Source)
	if err != nil {
		return out, err
	}
	status, err := s.statuses.of(ctx, s.Store, src)
	if err != nil {
		return out, err
	}
	i := slices.IndexFunc(status.Clusters, func(c gitops.FollowedCluster) bool { return c.Name == in.Cluster })
	if i < 0 {
		return out, fault.New(fault.NotFound, "follow cluster "+in.Cluster, "source %s has no such cluster", in.Source)
	}
	out.Cluster = status.Clusters[i]
	rec, rev, err := s.Store.Record(ctx, in.Cluster)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return out, err
	}
	run, err := s.Runs.Latest(ctx, in.Cluster)
	if err != nil {
		return out, err
	}
	f := follower{Sources: s, src: src, fleet: status.Fleet, c: &out.Cluster, rec: rec, rev: rev}
	f.behind = status.Refused != "" || status.Retry.Commit != "" && status.Retry.Commit != status.Head
	if t := out.Cluster.Rollout; status.Unreachable != "" && t.Member() && !t.Expedited { // its turn may come days after the commit
		f.behind = true
	}
	if rec.Phase == cluster.PhaseReleased {
		f.released()
		return out, nil
	}
	if err := cmp.Or(f.nameOwner(ctx), restoreLabels(ctx, &f)); err != nil {
		return out, err
	}
	waveFollower{&f}.findLostRun(run)
	if err := (haltPause{&f}).follow(ctx, run); err != nil {
		return out, err
	}
	err = f.follow(ctx, run, &out)
	if out.Apply != nil && out.Apply.Commit == status.Commit.ID {
		out.Apply.Subject = fault.Clip(status.Commit.Subject, 200) // it goes into a memo
	}
	return out, err
}

// follow brings the cluster a step further. run is its latest operation.
func (f *follower) follow(ctx context.Context, run ClusterRun, out *FollowClusterResult) (err error) {
	c, t := f.c, &f.c.Rollout
	drifts := DriftDue(*c, f.Now())
	switch {
	case isUnderway(*c) || c.State == gitops.FollowApplied && c.RunID != "":
		out.Apply, err = waveFollower{f}.nextInTurn(ctx, run)
		drifts = drifts && c.State == gitops.FollowHeld
	case (drifts || t.CheckDue) && f.exists() && !f.src.MayChange(f.rec, *c): // another has its name now, or has adopted it
		f.refuse()
		drifts = false
	}
	if err != nil {
		return err
	}
	t.Busy = t.Busy && (run.Running || t.Permit && !c.State.Settled())
	if t.CheckDue && c.State == gitops.FollowApplied {
		waveFollower{f}.checkAfter(ctx, run)
	}
	waveFollower{f}.checkHeld(ctx, run)
	if t.CheckDue = false; drifts {
		return f.drift(ctx, run, out)
	}
	return nil
}

// next returns what to apply to a cluster that does not have its spec yet, if anything. run is its latest operation.
func (f *follower) next(ctx context.Context, run ClusterRun) (*SourceChange, error) {
	if f.c.Before == "" {
		f.c.Before = cmp.Or(run.ID, "none")
	}
	if run.Running {
		return nil, f.wait(ctx, run)
	}
	if f.c.RunID != "" {
		if err := f.readOutcome(ctx); err != nil {
			return nil, err
		}
	}
	if run.Deletes && run.ID != f.c.Before && f.c.UID == "" && !f.exists() {
		f.c.New, f.c.UID = false, run.ID // no cluster has it, so the source changes none that others create
		f.deleted()
		return nil, nil
	}
	if AsksForSize(*f.c) { // the group may have become smaller
		f.c.State, f.c.Retry = gitops.FollowWaiting, time.Time{}
	}
	if f.c.State != gitops.FollowWaiting || f.Now().Before(f.c.Retry) || f.onHold() {
		return nil, nil
	}
	return f.begin(ctx, run)
}

// follower decides about one cluster.
type follower struct {
	*Sources
	src gitops.GitSource
	// fleet is empty without waves.
	fleet gitops.Fleet
	c     *gitops.FollowedCluster
	rec   cluster.Record
	rev   int64 // of rec
	// behind says that the branch has another commit than the one that is followed, which was refused or could not be read.
	behind bool
}

func (f *follower) set(state gitops.FollowState, format string, args ...any) {
	f.c.State, f.c.Message = state, fmt.Sprintf(format, args...)
}

func (f *follower) deleted() {
	f.set(gitops.FollowDeleted, "the cluster was deleted, and is not created again while its file stays")
}

// released ends the work on a cluster that Ichor no longer manages. The source keeps its uid, and so creates no other when that is forgotten.
func (f *follower) released() {
	if f.owns() {
		f.c.UID, f.c.New = f.rec.Ref.UID, false
	}
	f.c.RunID, f.c.Applying, f.c.Applied, f.c.Removes, f.c.Drift = "", "", "", nil, gitops.FollowedDrift{}
	f.c.Rollout.Busy, f.c.Rollout.Pause = false, ""
	f.set(gitops.FollowRefused, "the cluster is unmanaged, so Ichor no longer changes it; remove its spec from the source")
}

func (f *follower) exists() bool { return f.rec.Ref.Name != "" && f.rec.Phase != cluster.PhaseDeleted }

// readOutcome reads how the last run of this source has ended.
func (f *follower) readOutcome(ctx context.Context) error {
	c := f.c
	out, err := f.Runs.Outcome(ctx, c.Name, c.RunID)
	lost := fault.Is(err, fault.NotFound) // with Temporal's database, or its retention is over
	if err != nil && !lost {
		return err
	}
	if c.Cancelled && (lost || out.Kind != "") {
		out, lost = RunOutcome{Kind: fault.Unsafe, Message: cmp.Or(out.Message, "its run was cancelled"), Stopped: true}, false
	}
	run, applied, again := c.RunID, c.Applying, c.Again
	if f.owns() {
		c.UID, c.New = f.rec.Ref.UID, false
	}
	c.LastRun, c.Left = "", ""
	c.RunID, c.Applying, c.Again, c.Cancelled = "", "", false, false
	if out.Kind == "" && !lost {
		c.Applied = applied
	}
	switch {
	case lost, applied != c.Digest, again && out.Kind != "": // it is applied again, or a newer commit counts
		f.set(gitops.FollowWaiting, "")
	case out.Kind == "":
		c.Failures, c.Retry, c.Approved = 0, time.Time{}, nil
		c.Drift = gitops.FollowedDrift{Next: f.Now().UTC().Add(driftEvery), Reported: c.Drift.Reported}
		f.set(gitops.FollowApplied, "%s", out.Message)
	case out.Stopped:
		f.set(gitops.FollowStopped, "%s%s", out.Message, f.resume())
	case len(f.unapproved(out.Loses)) > 0: // begin asks for the approval
		c.Loses = out.Loses
		f.set(gitops.FollowWaiting, "")
	case passes(out) && c.Failures < maxRetries:
		c.Retry = f.Now().UTC().Add(retryPause(c.Failures))
		c.Failures, c.LastRun, c.Left = c.Failures+1, run, f.rec.SpecDigest
		f.set(gitops.FollowWaiting, "failed, and is tried again at %s: %s", c.Retry.Format(time.TimeOnly), out.Message)
	default:
		c.Failures, c.LastRun, c.Left = c.Failures+1, run, f.rec.SpecDigest
		f.set(gitops.FollowFailed, "%s", out.Message)
	}
	return nil
}

// retryPause is the time before the next attempt after some failures.
func retryPause(failures int) time.Duration { return min(time.Minute<<min(failures, 10), longestRetry) }

// passes reports whether a failure of a run may pass by itself.
func passes(o RunOutcome) bool {
	return o.Kind.Retryable() || o.Kind == fault.Capacity || o.Reason == fault.Unhealthy
}

// begin returns what to apply, or sets the state that says why nothing is applied.
func (f *follower) begin(ctx context.Context, latest ClusterRun) (*SourceChange, error) {
	c := f.c
	c.Removes = nil
	if !f.exists() {
		if c.UID != "" {
			f.deleted()
			return nil, nil
		}
		return f.change(ctx, nil)
	}
	if ok, err := f.claim(ctx); !ok {
		return nil, err
	}
	c.UID, c.New = f.rec.Ref.UID, false
	switch {
	case f.rec.Phase == cluster.PhaseDeleting:
		c.Retry = f.Now().UTC().Add(retryPause(0))
		f.set(gitops.FollowWaiting, "the cluster is being deleted")
		return nil, nil
	case f.overtaken(latest):
		f.set(gitops.FollowStopped, "it has failed, and is not tried again, since the cluster was changed by hand%s", f.resume())
		return nil, nil
	case f.rec.Phase == cluster.PhaseReady:
	case f.rec.Recovery != nil || f.rec.SpecDigest == c.Digest:
		return f.change(ctx, nil)
	case !f.rec.TakesCorrection():
		f.needsDeletion("a creation with another spec has not finished, and has left its resources; first run")
		return nil, nil
	}
	// A record with this spec does not prove that all nodes have it: a run may have failed after it wrote the record.
	// ApplyCluster finds out, and finishes what is left.
	removed, ok, err := f.permitted(ctx)
	if err == nil && c.State == gitops.FollowRefused && f.rec.TakesCorrection() {
		f.needsDeletion(c.Message + "; or, since its creation has not finished, first run")
	}
	if err != nil || !ok {
		return nil, err
	}
	return f.change(ctx, removed)
}

// needsDeletion refuses a spec that an unfinished creation cannot take.
func (f *follower) needsDeletion(why string) {
	f.c.New, f.c.UID, f.c.Before = true, "", "" // so that its deletion does not keep the source from creating it
	f.set(gitops.FollowRefused, "%s: %s%s", why, remedy.Delete(f.c.Name), f.resume())
}

// overtaken reports whether people have changed the cluster since the failed run that is to be repeated. What they did may be
// the fix, and stays until the file changes or an operator resumes this cluster.
func (f *follower) overtaken(latest ClusterRun) bool {
	c := f.c
	other := latest.ID != "" && latest.ID != c.LastRun && !latest.IsMaintenance
	return c.LastRun != "" && (other || f.rec.SpecDigest != c.Left)
}

// permitted reports whether the cluster may get the wanted spec, and returns its deletions. If not, it sets the state that
// says why.
func (f *follower) permitted(ctx context.Context) (removed preview.Removals, ok bool, err error) {
	c := f.c
	spec, err := f.spec(ctx)
	if err != nil {
		return nil, false, err
	}
	sizes, unknown := f.sizes(ctx, spec.Spec)
	p := preview.Of(f.rec, spec.Spec, preview.Observed{Sizes: sizes})
	var refused []string
	for _, d := range p.Refused() {
		refused = append(refused, d.String()+": "+d.Note)
	}
	ask := f.unapproved(c.Loses) // no setting of the source names them
	if !f.src.Removals {
		ask = append(p.Removals.Without(c.Approved).Strings(), ask...)
	}
	switch {
	case len(refused) > 0:
		f.set(gitops.FollowRefused, "%s", strings.Join(refused, "; "))
		return nil, false, nil
	case unknown != nil:
		f.set(gitops.FollowWaiting, "it is not known yet whether the file deletes machines: %s", unknown)
		return nil, false, nil
	case len(ask) > 0:
		c.Removes = append(p.Removals.Strings(), f.approvedLosses().With(c.Loses)...)
		f.set(gitops.FollowApproval, "the file deletes parts of the cluster: %s; to approve that: %s",
			describeRemovals(ask), remedy.ApproveCommit(c.Name, gitops.GitCommit{ID: c.Commit}.Short()))
		return nil, false, nil
	}
	return p.Removals, true, nil
}

// spec reads the wanted spec. Its digest differs while a newer one is being written.
func (f *follower) spec(ctx context.Context) (cluster.Cluster, error) {
	spec, err := f.Store.SourceSpec(ctx, f.src, f.c.Name)
	if err == nil && spec.Digest() != f.c.Digest {
		err = fault.New(fault.NotYet, "read the spec of "+f.c.Name, "another one is being written")
	}
	return spec, err
}

func (f *follower) change(ctx context.Context, remove preview.Removals) (*SourceChange, error) {
	spec, err := f.spec(ctx)
	if err != nil {
		return nil, err
	}
	approved := preview.ParseRemovals(slices.DeleteFunc(slices.Clone(f.c.Approved), live.IsLossOn))
	out := &SourceChange{
		Spec: spec, RemoveGroups: remove.Names(preview.Group), RemoveAddons: approved.Names(preview.Addon), Removals: f.src.Removals,
		Repository: f.src.Repository, Commit: f.c.Commit, Lose: f.approvedLosses(),
	}
	if !f.src.Removals {
		out.Shrink, out.ShrinkGroups = approved.Has(preview.AboveMax), approved.Names(preview.AboveMax)
	}
	if f.rec.Phase == cluster.PhaseReady || f.rec.TakesCorrection() && f.rec.SpecDigest != f.c.Digest {
		out.From = f.rec.SpecDigest
	}
	return out, nil
}
