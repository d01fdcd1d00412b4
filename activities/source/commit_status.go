package source

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// statusTimeout limits the requests for one cluster.
	statusTimeout = 10 * time.Second
	// statusesTime is after how long the other clusters are left to the next run, so that the activity ends in time.
	statusesTime = 20 * time.Second
	// longestText is the longest description that GitHub accepts. Other servers accept more.
	longestText = 140
)

// commitStatus returns what the commit should say about a cluster. Success means that the cluster is as its file says, and has not failed in a wave.
func commitStatus(c gitops.FollowedCluster) gitops.CommitStatus {
	// Files whose cluster has no readable name cannot be mistaken for one: they end with .yaml, .yml or .json.
	out := gitops.CommitStatus{Commit: c.Changed, Context: "ichor/" + cmp.Or(c.Name, c.File)}
	switch c.State {
	case gitops.FollowWaiting, gitops.FollowHeld, gitops.FollowApplying, gitops.FollowApproval:
		out.State = gitops.CommitPending
	case gitops.FollowApplied:
		out.State = gitops.CommitSuccess
	case gitops.FollowRefused, gitops.FollowFailed, gitops.FollowStopped, gitops.FollowInvalid, gitops.FollowMissing, gitops.FollowDeleted:
		out.State = gitops.CommitFailure
	}
	text := string(c.State)
	switch {
	case c.State == gitops.FollowHeld: // its message changes with each check, and servers limit the statuses of a commit
		text = strings.TrimSuffix("held in wave "+c.Wave, " in wave ")
		if c.Rollout.Reason == gitops.HoldHalted || c.Rollout.Reason == gitops.HoldSkipped {
			text += ": " + string(c.Rollout.Reason)
		}
	case c.State != gitops.FollowFailed && gitops.FailsCommit(c):
		out.State, text = gitops.CommitFailure, "failed in wave "+c.Wave
	case c.Message != "":
		text += ": " + oneLine(c.Message)
	}
	if r := []rune(text); len(r) > longestText {
		text = string(r[:longestText-1]) + "…"
	}
	out.Text = text
	return out
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// statusDue returns the status that the server should get now, if there is one.
func statusDue(c gitops.FollowedCluster, now time.Time) (gitops.CommitStatus, bool) {
	want := commitStatus(c)
	w := c.Written
	paused := w.Retry.Commit == want.Commit && now.Before(w.Retry.After)
	return want, want.Commit != "" && want != w.Last && !paused
}

func statusesDue(status gitops.SourceStatus, now time.Time) bool {
	return slices.ContainsFunc(status.Clusters, func(c gitops.FollowedCluster) bool {
		_, due := statusDue(c, now)
		return due
	}) || slices.ContainsFunc(status.Ending, func(w gitops.WrittenStatus) bool { return !now.Before(w.Retry.After) })
}

// forgetStatuses forgets what the server of a source has accepted if the source has another one.
func forgetStatuses(src gitops.GitSource, status *gitops.SourceStatus) {
	if src.StatusToken == "" {
		return
	}
	server, _ := src.StatusServer()
	at := server.API + "/" + server.Project
	if status.StatusServer != "" && status.StatusServer != at {
		status.Ending = nil
		for i := range status.Clusters {
			status.Clusters[i].Written = gitops.WrittenStatus{}
		}
	}
	status.StatusServer = at
}

// endStatus is called for a cluster that leaves the status of a source. Its commit does not stay pending.
func endStatus(status *gitops.SourceStatus, c gitops.FollowedCluster) {
	if c.Written.Last.State == gitops.CommitPending {
		status.Ending = append(status.Ending, c.Written)
	}
}

// statusWriter writes the statuses of a source to one server, until the time for that is over.
type statusWriter struct {
	*Sources
	src   gitops.GitSource
	token secrets.Value
	began time.Time
	// problem is why the server accepts no status at all. All have the same token, so the others are not tried.
	problem error
}

// writeStatuses writes the states of clusters to their commits, and notes in the status what the server has accepted.
// It fails only if ctx ends.
func (s *Sources) writeStatuses(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus) error {
	w := &statusWriter{Sources: s, src: src, began: s.Now()}
	w.token, w.problem = s.Secrets.Resolve(ctx, secrets.Ref(src.StatusToken))
	if err := w.writeEnding(ctx, status); err != nil {
		return err
	}
	for i := range status.Clusters {
		c := &status.Clusters[i]
		want, due := statusDue(*c, s.Now())
		if !due {
			if want == c.Written.Last {
				c.Written.Problem, c.Written.Retry = "", gitops.CommitRetry{} // the state is again what the server knows
			}
			continue
		}
		if w.late() {
			return nil
		}
		w.write(ctx, &c.Written, want)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// late reports whether the next run has to write the rest. To note a known problem takes no time.
func (w *statusWriter) late() bool { return w.problem == nil && w.Now().Sub(w.began) > statusesTime }

// write writes a status, and notes in known that the server has it, or why not. It returns false if the server may accept
// the status later.
func (w *statusWriter) write(ctx context.Context, known *gitops.WrittenStatus, want gitops.CommitStatus) bool {
	err := w.problem
	if err == nil {
		err = w.send(ctx, &known.Last, want)
	}
	if err == nil {
		*known = gitops.WrittenStatus{Last: want}
		return true
	}
	if !concernsCommit(err) {
		w.problem = err
	}
	writeLater(known, want.Commit, err, w.Now())
	return concernsCommit(err)
}

// writeEnding ends the statuses of clusters that the source does not have any more.
func (w *statusWriter) writeEnding(ctx context.Context, status *gitops.SourceStatus) error {
	var left []gitops.WrittenStatus
	for _, e := range status.Ending {
		again := slices.ContainsFunc(status.Clusters, func(c gitops.FollowedCluster) bool {
			s := commitStatus(c)
			return s.Commit == e.Last.Commit && s.Context == e.Last.Context
		})
		if again {
			continue // the branch is back at that commit, and the cluster's own status follows
		}
		if w.Now().Before(e.Retry.After) || w.late() {
			left = append(left, e)
			continue
		}
		end := e.Last
		end.State, end.Text = gitops.CommitReplaced, "the file was removed before the cluster was created"
		done := w.write(ctx, &e, end)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !done {
			left = append(left, e)
		}
	}
	status.Ending = left
	return nil
}

// concernsCommit reports whether a server may accept the statuses of other commits.
func concernsCommit(err error) bool { return fault.Is(err, fault.Invalid, fault.NotFound) }

// send sends a status to the server. The commit that had it before does not stay pending: nothing would ever end that.
func (w *statusWriter) send(ctx context.Context, last *gitops.CommitStatus, want gitops.CommitStatus) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if last.State == gitops.CommitPending && (last.Commit != want.Commit || last.Context != want.Context) {
		old := *last
		old.State, old.Text = gitops.CommitReplaced, "replaced by commit "+gitops.GitCommit{ID: want.Commit}.Short()
		// Rewritten history may lack the old commit.
		if err := w.SetStatus(ctx, w.src, w.token, old); err != nil && !concernsCommit(err) {
			return err
		}
		*last = old
	}
	return w.SetStatus(ctx, w.src, w.token, want)
}

// writeLater lets a status be written again after a minute, and after twice as long each time, up to an hour. Another
// commit is tried at once.
func writeLater(w *gitops.WrittenStatus, commit string, err error, now time.Time) {
	if w.Retry.Commit != commit {
		w.Retry = gitops.CommitRetry{Commit: commit}
	}
	w.Problem = err.Error()
	w.Retry.After = now.UTC().Add(max(retryPause(w.Retry.Failures), fault.RetryAfter(err)))
	w.Retry.Failures++
}
