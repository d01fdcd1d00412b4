package source

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// reportAfter is how long a repository cannot be read before the webhook is told. Short failures are common.
	reportAfter = 10 * time.Minute
	// unreachable is the state in messages about a repository that cannot be read.
	unreachable gitops.FollowState = "unreachable"
)

// ReportSourceInput has new states of clusters of a Git source.
type ReportSourceInput struct {
	Source   string                   `json:"source"`
	Clusters []gitops.FollowedCluster `json:"clusters,omitempty"`
}

// SourceMessage is posted to the webhook of a source. Chats show the field text.
type SourceMessage struct {
	Text       string             `json:"text"`
	Source     string             `json:"source"`
	Repository string             `json:"repository"`
	Commit     string             `json:"commit,omitempty"`
	Cluster    string             `json:"cluster,omitempty"`
	File       string             `json:"file,omitempty"`
	State      gitops.FollowState `json:"state"`
	Message    string             `json:"message,omitempty"`
	// Notice is set in messages about the waves of the source.
	Notice cluster.NoticeType `json:"notice,omitempty"`
}

// ReportSource stores new states of clusters, posts to the webhook what that does not know yet, and writes the states
// to the commits. A server that does not accept them is no error: a later run tries again, and the source's status
// says why.
func (s *Sources) ReportSource(ctx context.Context, in ReportSourceInput) error {
	defer attempt.Heartbeat(ctx, "reporting changes")()
	s.statuses.forget(in.Source)
	src, err := s.Store.Source(ctx, in.Source)
	if fault.Is(err, fault.NotFound) {
		return nil // removed in between
	}
	if err != nil {
		return err
	}
	status, err := s.Store.SourceStatus(ctx, src)
	if err != nil {
		return err
	}
	next := copyStatus(status)
	var started []StartedRun
	for _, c := range in.Clusters {
		if i := slices.IndexFunc(next.Clusters, func(o gitops.FollowedCluster) bool { return o.Name == c.Name }); i >= 0 {
			started = append(started, startedRuns(next.Clusters[i], c)...)
			next.Clusters[i] = c
		}
	}
	s.recordRuns(ctx, src, started) // first, since a repetition finds no new runs in a saved status
	if err := s.save(ctx, src, status, next); err != nil {
		return err
	}
	status = copyStatus(next)
	if err := s.publish(ctx, src, &next); err != nil {
		activity.GetLogger(ctx).Warn("a notice about the waves is left to the next run", "source", src.Name, "error", err)
	}
	if err := s.save(ctx, src, status, next); err != nil {
		return err
	}
	if src.Webhook != "" {
		status = copyStatus(next)
		next.Unreported = ""
		if err := s.post(ctx, src, &next); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			next.Unreported = err.Error()
		}
		if err := s.save(ctx, src, status, next); err != nil {
			return err
		}
	}
	if src.StatusToken == "" {
		return nil
	}
	status = copyStatus(next)
	if err := s.writeStatuses(ctx, src, &next); err != nil {
		return err
	}
	return s.save(ctx, src, status, next)
}

// unsentMessage is a message that the webhook does not know, and the note that it does.
type unsentMessage struct {
	SourceMessage
	reported func(*gitops.SourceStatus)
}

// unreported returns what the webhook of a source does not know yet.
func unreported(src gitops.GitSource, status gitops.SourceStatus, now time.Time) []unsentMessage {
	out := append(sourceNews(src, status, now), fleetNews(src, status, now)...)
	for i, c := range status.Clusters {
		if m, found, unknown := driftNews(src, c); unknown {
			out = append(out, unsentMessage{m, func(s *gitops.SourceStatus) { s.Clusters[i].Drift.Reported = found }})
		}
		text := string(c.State) + ": " + c.Message
		// That a cluster waits for its turn is no news, and that it is being changed only if the run is blocked.
		if c.Reported == text || c.State == gitops.FollowWaiting || c.State == gitops.FollowHeld || c.State == gitops.FollowApplying && c.Message == "" {
			continue
		}
		m := SourceMessage{
			Source: src.Name, Repository: src.Repository, Commit: c.Commit, Cluster: c.Name, File: c.File, State: c.State, Message: c.Message,
		}
		m.Text = fmt.Sprintf("%s (%s) %s", c.File, src.Name, text)
		out = append(out, unsentMessage{m, func(s *gitops.SourceStatus) { s.Clusters[i].Reported = text }})
	}
	return out
}

// sourceNews returns what the webhook does not know about the source itself.
func sourceNews(src gitops.GitSource, status gitops.SourceStatus, now time.Time) []unsentMessage {
	m := SourceMessage{Source: src.Name, Repository: src.Repository, Commit: status.Head, State: gitops.FollowRefused, Message: status.Refused}
	m.Text = fmt.Sprintf("Source %s cannot be synced: %s", src.Name, status.Refused)
	problem := status.Refused
	switch {
	case status.Unreachable != "" && now.Sub(status.Since) < reportAfter:
		return nil // it may pass
	case status.Unreachable != "":
		since := status.Since.UTC().Format(time.RFC3339)
		problem = "unreachable since " + since // without the reason, which may differ each time
		m.State, m.Message = unreachable, status.Unreachable
		m.Text = fmt.Sprintf("Source %s cannot be read since %s: %s", src.Name, since, status.Unreachable)
	case problem == "":
		m.State, m.Text = gitops.FollowApplied, fmt.Sprintf("Source %s is syncing again", src.Name)
	}
	if problem == status.Reported {
		return nil
	}
	return []unsentMessage{{m, func(s *gitops.SourceStatus) { s.Reported = problem }}}
}

func (s *Sources) post(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus) error {
	all := unreported(src, *status, s.Now())
	if len(all) == 0 {
		return nil
	}
	url, err := secrets.ResolveOptional(ctx, s.Secrets, src.Webhook)
	if err != nil {
		return err
	}
	for _, n := range all {
		body, err := json.Marshal(n.SourceMessage)
		if err != nil {
			return fault.Wrap(fault.Internal, "build a notification", err)
		}
		if err := s.Post.Send(ctx, notify.PostRequest{URL: url, Body: body}); err != nil {
			return err
		}
		n.reported(status)
	}
	return nil
}
