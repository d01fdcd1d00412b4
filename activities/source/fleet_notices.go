package source

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// noticeStates are the states in the webhook's messages about waves, and noticeEnds what it is told when these are over.
var (
	noticeStates = map[cluster.NoticeType]gitops.FollowState{
		cluster.NoticeFleetHalted: "halted", cluster.NoticeFleetSilent: "unanswered", cluster.NoticeFleetWaves: gitops.FollowInvalid,
		cluster.NoticeApproval: gitops.FollowApproval, cluster.NoticeFleetFailed: gitops.FollowFailed,
	}
	noticeEnds = map[cluster.NoticeType]string{
		cluster.NoticeFleetHalted: "the halt has ended", cluster.NoticeFleetSilent: "no gate is without an answer any more",
		cluster.NoticeFleetWaves: "its waves can be used again", cluster.NoticeApproval: "no wave waits for an approval any more",
		cluster.NoticeFleetFailed: "has recovered, or is tried again",
	}
)

// noticeChange is a notice that has begun, or that takes the place of another of its type, or the end of one.
type noticeChange struct {
	// was is empty for the first, and is for an end.
	was gitops.SentNotice
	is  gitops.FleetNotice
}

// noticeChanges compares the standing notices with those that were told.
func noticeChanges(standing []gitops.FleetNotice, told []gitops.SentNotice) []noticeChange {
	var out []noticeChange
	for _, t := range told {
		if !slices.ContainsFunc(standing, func(n gitops.FleetNotice) bool { return n.Replaces(t) }) {
			out = append(out, noticeChange{was: t})
		}
	}
	for _, n := range standing {
		change := noticeChange{is: n}
		if i := slices.IndexFunc(told, n.Replaces); i >= 0 {
			change.was = told[i]
		}
		if change.was.ID != n.ID {
			out = append(out, change)
		}
	}
	return out
}

// toldAfter returns what has been told with this change.
func (c noticeChange) toldAfter(told []gitops.SentNotice) []gitops.SentNotice {
	told = slices.DeleteFunc(slices.Clone(told), func(t gitops.SentNotice) bool { return t == c.was })
	if c.is.Type != "" {
		told = append(told, gitops.SentNotice{Type: c.is.Type, ID: c.is.ID, Cluster: c.is.Cluster})
	}
	return told
}

// fleetNews returns what the webhook does not know about the waves of a source.
func fleetNews(src gitops.GitSource, status gitops.SourceStatus, now time.Time) []unsentMessage {
	var out []unsentMessage
	for _, c := range noticeChanges(gitops.FleetNotices(src.Name, status, now), status.Fleet.Posted) {
		m := SourceMessage{Source: src.Name, Repository: src.Repository, Commit: status.Commit.ID, Notice: c.is.Type, State: noticeStates[c.is.Type]}
		m.Message, m.Text = c.is.What, strings.TrimSpace(c.is.What+"\n"+c.is.Impact)
		if c.is.Do != "" {
			m.Text += "\n→ " + string(c.is.Do)
		}
		if cmp.Or(c.is.Type, c.was.Type) == cluster.NoticeFleetFailed {
			m.Cluster = cmp.Or(c.is.Cluster, c.was.Cluster)
		}
		if c.is.Type == "" {
			m.Notice, m.State, m.Text = c.was.Type, "resolved", fmt.Sprintf("Source %s: %s", src.Name, strings.TrimSpace(m.Cluster+" "+noticeEnds[c.was.Type]))
		}
		out = append(out, unsentMessage{m, func(s *gitops.SourceStatus) { s.Fleet.Posted = c.toldAfter(s.Fleet.Posted) }})
	}
	return out
}

// unpublished returns what the receivers of clusters do not know about the waves of a source.
func unpublished(src gitops.GitSource, status gitops.SourceStatus, now time.Time) []noticeChange {
	standing := slices.DeleteFunc(gitops.FleetNotices(src.Name, status, now), func(n gitops.FleetNotice) bool { return n.Cluster == "" })
	return noticeChanges(standing, status.Fleet.Published)
}

// publish gives that to the receivers, and notes it in the status. They recognise a notice that they get twice.
func (s *Sources) publish(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus) error {
	for _, c := range unpublished(src, *status, s.Now()) {
		if c.was.Cluster != "" && c.was.Cluster != c.is.Cluster {
			if err := s.Publish(ctx, gitops.EndOfFleetNotice(src.Name, c.was, s.Now())); err != nil {
				return err
			}
		}
		if c.is.Cluster != "" {
			if err := s.Publish(ctx, c.is.Update(src.Name, s.Now())); err != nil {
				return err
			}
		}
		status.Fleet.Published = c.toldAfter(status.Fleet.Published)
	}
	return nil
}
