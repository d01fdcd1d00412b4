package source

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

const (
	// headTimeout limits the question for the newest commit, and fetchTimeout the time to read it. Both are shorter than
	// the activity, so that the status says that the server does not answer.
	headTimeout  = time.Minute
	fetchTimeout = 5 * time.Minute
	// maxWarnings keeps the status of a source small.
	maxWarnings = 20
	// rules is raised by a release that refuses files which earlier ones have misread. Each source then checks its commit once more.
	rules = 1
)

// readBranch reads the newest commit. With again it also reads one that it knows, since the settings may have changed.
func (s *Sources) readBranch(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus, again bool) error {
	head, err := s.head(ctx, src)
	if ctx.Err() != nil {
		return ctx.Err() // this worker stops, which says nothing about the repository
	}
	if err != nil {
		status.Retry.After = time.Time{} // once the server answers again, the commit is read at once
		s.unreachable(status, err)
		return nil
	}
	switch {
	case again:
		status.Retry = gitops.CommitRetry{}
	case head == status.Retry.Commit:
		if s.Now().Before(status.Retry.After) {
			return nil
		}
	case head == status.Head && status.Rules >= rules:
		status.Unreachable, status.Since, status.Retry = "", time.Time{}, gitops.CommitRetry{}
		return s.dropGone(ctx, src, status)
	}
	found, err := s.fetch(ctx, src, status)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		if fault.Is(err, fault.NotYet) { // the read has made progress, so the next run goes on at once
			status.Retry, status.Since = gitops.CommitRetry{}, time.Time{}
		}
		s.readLater(status, head)
		s.unreachable(status, err)
		return nil
	}
	onlyCheck := !again && status.Rules < rules && found.Commit.ID == status.Commit.ID
	status.Unreachable, status.Since = "", time.Time{}
	status.Head, status.Refused, status.Rewritten = cmp.Or(found.Commit.ID, head), found.Refused, found.Rewritten
	if slices.ContainsFunc(found.Files, func(f SpecFile) bool { return f.Unread }) {
		s.readLater(status, found.Commit.ID)
	} else {
		status.Retry, status.Rules = gitops.CommitRetry{}, rules
	}
	if found.Refused != "" {
		return nil
	}
	status.Commit, status.Accepted = found.Commit, ""
	noteWaves(&status.Fleet, found)
	if err := noteChanges(ctx, s.Store, src, status, found.Files); err != nil {
		return err
	}
	before := slices.Clone(status.Clusters)
	if err := s.compareFiles(withCause(ctx, Cause{src.Name, found.Commit, found.Signer}), src, status, found.Files, onlyCheck); err != nil {
		return err
	}
	noteLabelled(status, before)
	noteBases(src, status, found.Files)
	noteWarnings(status, found.Warnings)
	s.recordCommit(ctx, src, *status, found.Signer)
	return nil
}

// noteWarnings notes the waves without clusters, and then the warnings of the files.
func noteWarnings(status *gitops.SourceStatus, ofFiles []string) {
	var labels []map[string]string
	for _, c := range status.Clusters {
		if c.State != gitops.FollowMissing {
			labels = append(labels, c.Labels)
		}
	}
	var all []string
	for _, p := range status.Fleet.Waves.Unmatched(labels) {
		all = append(all, status.Fleet.File+": "+p.String())
	}
	if all = append(all, ofFiles...); len(all) > maxWarnings {
		all = append(all[:maxWarnings], fmt.Sprintf("and %d more", len(all)-maxWarnings))
	}
	status.Warnings = all
}

func (s *Sources) head(ctx context.Context, src gitops.GitSource) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	return s.Git.Head(ctx, src)
}

// fetch reads the newest commit, which has to follow the last one or the one that an operator has accepted.
func (s *Sources) fetch(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus) (SourceFiles, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	var earlier []string
	for _, id := range []string{status.Commit.ID, status.Accepted} {
		if id != "" {
			earlier = append(earlier, id)
		}
	}
	return s.Git.Read(ctx, src, earlier)
}

func (s *Sources) unreachable(status *gitops.SourceStatus, err error) {
	if status.Since.IsZero() {
		status.Since = s.Now().UTC()
	}
	status.Unreachable = err.Error()
}

// readLater lets a commit be read again: first by the next run, then after a minute, and after twice as long each time.
func (s *Sources) readLater(status *gitops.SourceStatus, commit string) {
	if status.Retry.Commit != commit {
		status.Retry = gitops.CommitRetry{Commit: commit}
	}
	r := &status.Retry
	r.After = s.Now().UTC()
	if r.Failures > 0 {
		r.After = r.After.Add(retryPause(r.Failures - 1))
	}
	r.Failures++
}
