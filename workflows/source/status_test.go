package source_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

// commits are the statuses that a server has accepted, and the reasons why it refuses, by commit; "" is for all.
type commits struct {
	accepted []string
	refuse   map[string]error
	asked    int
}

func (c *commits) set(_ context.Context, _ gitops.GitSource, _ secrets.Value, s gitops.CommitStatus) error {
	c.asked++
	for _, key := range []string{"", s.Commit} {
		if err := c.refuse[key]; err != nil {
			return err
		}
	}
	c.accepted = append(c.accepted, s.Commit+" "+s.Context+" "+string(s.State))
	return nil
}

// wants compares what the server has accepted since the last call.
func (c *commits) wants(t *testing.T, want ...string) {
	t.Helper()
	if slices.Sort(c.accepted); !slices.Equal(c.accepted, want) {
		t.Errorf("the commits got %q, want %q", c.accepted, want)
	}
	c.accepted = nil
}

func withStatuses(s *gitops.GitSource) { s.StatusToken = "env:STATUS_TOKEN" }

func TestCommitsGetChangesOnce(t *testing.T) {
	w := newWorld(t, withStatuses)
	bad := source.SpecFile{Path: "clusters/bad.yaml", Problem: "line 7"}
	w.push("c1", file("a"), file("b"), bad)
	w.pass()
	w.commits.wants(t, "c1 ichor/a pending", "c1 ichor/b pending", "c1 ichor/clusters/bad.yaml failure")
	w.ends(file("a"), source.RunOutcome{Message: "created"})
	w.ends(file("b"), source.RunOutcome{Kind: fault.Invalid, Message: "no such flavor"})
	for range 3 {
		w.pass()
	}
	w.commits.wants(t, "c1 ichor/a success", "c1 ichor/b failure")

	// A commit gets the states of the clusters whose files it changes, also if it breaks or deletes them.
	w.push("c2", file("a", larger), file("b"), bad)
	w.pass()
	w.commits.wants(t, "c2 ichor/a pending")
	w.running("a", "")
	w.push("c3", source.SpecFile{Path: "clusters/a.yaml", Problem: "line 1"}, file("b"), bad)
	for range 2 {
		w.pass()
	}
	w.commits.wants(t, "c2 ichor/a replaced", "c3 ichor/a failure")
}

func TestRefusedStatusesAreTriedAgain(t *testing.T) {
	w := newWorld(t, withStatuses)
	w.commits.refuse = map[string]error{"": fault.New(fault.Unauthorized, "write", "the token is wrong")}
	w.push("c1", file("a"), file("b"))
	w.pass()
	w.running("a", "")
	w.running("b", "")
	for range 2 {
		w.pass()
	}
	if a, b := w.followed("a").Written, w.followed("b").Written; w.commits.asked != 1 || !strings.Contains(a.Problem, "the token is wrong") || a != b {
		t.Errorf("asked %d times; the status has %+v and %+v", w.commits.asked, a, b)
	}
	// Each pause is longer than the one before.
	for i, want := range []int{2, 2, 3, 3, 3, 3, 4} {
		w.now = w.now.Add(time.Minute)
		if w.pass(); w.commits.asked != want {
			t.Errorf("asked %d times after %d minutes, want %d", w.commits.asked, i+1, want)
		}
	}
	w.commits.refuse = nil
	w.ask(gitops.SourceRequest{Retry: true})
	w.pass()
	w.commits.wants(t, "c1 ichor/a pending", "c1 ichor/b pending")
	if a := w.followed("a").Written; a.Problem != "" || !a.Retry.After.IsZero() {
		t.Errorf("the status still has %+v", a)
	}
}

// A commit that the server does not know stops neither the other clusters nor the next commit.
func TestOneRefusedCommitStopsNoOther(t *testing.T) {
	w := newWorld(t, withStatuses)
	w.applied(file("a"), file("b"))
	w.commits.accepted = nil
	w.commits.refuse = map[string]error{"c2": fault.New(fault.Invalid, "write", "no such commit")}
	w.push("c2", file("a", larger), file("b"))
	w.pass()
	w.running("a", "")
	w.push("c3", file("a", larger), file("b", larger))
	w.pass()
	w.running("b", "")
	w.commits.wants(t, "c3 ichor/b pending")
	w.push("c4", file("a", largest), file("b", larger))
	w.pass()
	w.commits.wants(t, "c4 ichor/a pending")
}

// A file may go before its cluster was created. Its commit does not stay pending.
func TestCommitsOfRemovedFilesEnd(t *testing.T) {
	w := newWorld(t, withStatuses)
	soldOut := source.RunOutcome{Kind: fault.Capacity, Message: "sold out"}
	w.push("c1", file("a"), file("b"))
	w.pass()
	w.ends(file("a"), soldOut)
	w.ends(file("b"), soldOut)
	w.pass()
	w.wants("a", gitops.FollowWaiting, "sold out")
	w.commits.accepted = nil

	w.commits.refuse = map[string]error{"": fault.New(fault.Unavailable, "write", "no answer")}
	w.push("c2")
	w.pass()
	if s := w.status(); len(s.Clusters) > 0 || len(s.Ending) != 2 || s.Ending[0].Problem == "" {
		t.Fatalf("the status is %+v", s)
	}
	// The branch returns to the first commit, in which only one of the files is right.
	w.commits.refuse = nil
	w.push("c1", file("a"))
	w.now = w.now.Add(time.Minute)
	w.pass()
	w.commits.wants(t, "c1 ichor/a pending", "c1 ichor/b replaced")
	w.running("a", "")
	w.pass()
	w.commits.wants(t)
	if s := w.status(); len(s.Ending) > 0 {
		t.Errorf("there are still %+v", s.Ending)
	}

	// A commit that the server has lost is not tried again.
	w.ends(file("a"), soldOut)
	w.pass()
	w.commits.accepted = nil
	w.commits.refuse = map[string]error{"c1": fault.New(fault.NotFound, "write", "no such commit")}
	w.push("c3")
	w.pass()
	if s := w.status(); len(s.Clusters)+len(s.Ending) > 0 {
		t.Errorf("the status is %+v", s)
	}
}

func TestAnotherServerGetsAllStatuses(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) {
		withStatuses(s)
		s.Repository = "https://github.com/example/fleet"
	})
	w.applied(file("a"), file("b"))
	w.commits.accepted = nil
	src := w.stored()
	src.Repository = "https://codeberg.org/example/fleet"
	w.source(src)
	for range 2 {
		w.pass()
	}
	w.commits.wants(t, "c1 ichor/a success", "c1 ichor/b success")
}
