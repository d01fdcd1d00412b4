package source_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

func TestRewrittenHistory(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("d1", file("a", larger))
	w.read = source.SourceFiles{Refused: "the history was rewritten", Rewritten: true}
	if out := w.pass(); out.Commit != "c1" || !strings.Contains(out.Problem, "rewritten") {
		t.Errorf("the pass ends with %+v", out)
	}
	w.wants("a", gitops.FollowApplied, "")
	if s := w.status(); !s.Rewritten || s.Head != "d1" || !slices.Equal(w.earlier, []string{"c1"}) {
		t.Errorf("the status is %+v, earlier commits %v", s, w.earlier)
	}
	w.earlier = nil
	w.pass()
	if w.earlier != nil {
		t.Error("a refused commit is read in every pass")
	}
	w.ask(gitops.SourceRequest{Commit: "d1"})
	w.read = source.SourceFiles{}
	w.pass()
	if !slices.Equal(w.earlier, []string{"c1", "d1"}) || w.status().Refused != "" {
		t.Errorf("earlier commits %v, status %+v", w.earlier, w.status())
	}
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestGitAway(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"), file("b"))
	w.pass()
	w.headErr = fault.New(fault.Unavailable, "read", "connection refused")
	w.ends(file("a"), source.RunOutcome{Message: "created"})
	w.running("b", "")
	since := w.now
	for range 2 {
		if out := w.pass(); !strings.Contains(out.Problem, "connection refused") {
			t.Errorf("the pass ends with %+v", out)
		}
		w.now = w.now.Add(time.Minute)
	}
	w.wants("a", gitops.FollowApplied, "created")
	w.wants("b", gitops.FollowApplying, "")
	if s := w.status(); !s.Since.Equal(since) {
		t.Errorf("away since %s, want %s", s.Since, since)
	}
	w.headErr = nil
	w.pass()
	if s := w.status(); s.Unreachable != "" || !s.Since.IsZero() {
		t.Errorf("the status is %+v", s)
	}
}

// wantReads lets time pass, and wants a pass that reads the commit or leaves it.
func (w *world) wantReads(what string, after time.Duration, want int) {
	w.t.Helper()
	w.now, w.reads = w.now.Add(after), 0
	w.pass()
	if w.reads != want {
		w.t.Errorf("%s: the commit was read %d times, want %d", what, w.reads, want)
	}
}

func TestUnreadCommitsAreReadLessOften(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", larger))
	w.readErr = fault.New(fault.Unavailable, "read", "the connection ended")
	w.wantReads("new commit", 0, 1)
	w.wantReads("first failure", 0, 1)
	w.wantReads("second failure", 59*time.Second, 0)
	w.wantReads("a minute later", time.Second, 1)
	w.wantReads("third failure", time.Minute, 0)
	w.wantReads("two minutes later", time.Minute, 1)
	for range 20 {
		w.wantReads("an hour later", time.Hour, 1)
	}
	w.wantReads("not sooner", 59*time.Minute, 0)
	if s := w.status(); !strings.Contains(s.Unreachable, "the connection ended") || s.Commit.ID != "c1" {
		t.Errorf("the status is %+v", s)
	}
	w.push("c3", file("a", larger))
	w.wantReads("newer commit", 0, 1)
	w.wantReads("its first failure", 0, 1)
	w.wantReads("its second failure", 0, 0)
	w.ask(gitops.SourceRequest{Retry: true})
	w.wantReads("an operator's request", 0, 1)
	w.wantReads("first failure after it", 0, 1)
	w.headErr = fault.New(fault.Unavailable, "read", "connection refused")
	w.wantReads("server away", 0, 0)
	w.headErr, w.readErr = nil, nil
	w.wantReads("server back", 0, 1)
	w.wants("a", gitops.FollowApplying, "", "a")
	if s := w.status(); s.Unreachable != "" || s.Retry != (gitops.CommitRetry{}) {
		t.Errorf("the status is %+v", s)
	}

	// The branch returns to the commit that was followed before one that cannot be read.
	w.push("c4")
	w.readErr = fault.New(fault.Unavailable, "read", "the connection ended")
	w.wantReads("new commit", 0, 1)
	w.push("c3", file("a", larger))
	w.wantReads("the commit before", 0, 0)
	if s := w.status(); s.Unreachable != "" {
		t.Errorf("the status is %+v", s)
	}
}

func TestAReadThatMakesProgressGoesOnAtOnce(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"))
	w.readErr = fault.New(fault.NotYet, "read the commit", "1 of 9 specs are read so far")
	for range 4 {
		w.wantReads("an unfinished read", time.Second, 1)
	}
	if s := w.status(); !strings.Contains(s.Unreachable, "1 of 9") || !s.Since.Equal(w.now) { // so no notification is due
		t.Errorf("the status is %+v", s)
	}
	w.readErr = nil
	w.wantReads("its end", time.Second, 1)
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestUnreadDocumentsAreReadLessOften(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"), source.SpecFile{Path: "clusters/b.yaml", Problem: "example.com answers 503", Unread: true})
	w.wantReads("new commit", 0, 1)
	w.wants("a", gitops.FollowApplying, "", "a")
	w.wants("", gitops.FollowInvalid, "503", "a")
	w.running("a", "")
	w.wantReads("first failure", 0, 1)
	w.wantReads("second failure", 0, 0)
	w.push("c1", file("a"), file("b"))
	w.wantReads("a minute later", time.Minute, 1)
	w.wants("b", gitops.FollowApplying, "", "b")
	w.running("b", "")
	w.wantReads("all was read", time.Hour, 0)
}

// A newer release makes another spec of the same file, whose URL is down during the check after the update.
func TestAnUpdateStartsNoChange(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	status := w.status()
	status.Rules = 0
	if err := w.st.PutSourceStatus(t.Context(), w.stored(), status); err != nil {
		t.Fatal(err)
	}
	w.push("c1", source.SpecFile{Path: file("a").Path, Problem: "example.com answers 503", Unread: true})
	w.wantReads("the check", 0, 1)
	w.push("c1", file("a", larger))
	w.wantReads("the URL is back", 0, 1)
	w.wants("a", gitops.FollowApplied, "")
	w.wantReads("all was checked", time.Hour, 0)
}

func TestTooLargeCommitsAreReadOnce(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", larger))
	w.read.Refused = "it is too large"
	w.wantReads("new commit", 0, 1)
	w.wantReads("refused commit", 24*time.Hour, 0)
	if s := w.status(); s.Refused != "it is too large" || s.Rewritten || s.Commit.ID != "c1" {
		t.Errorf("the status is %+v", s)
	}
	w.read.Refused = ""
	w.push("c3", file("a", larger))
	w.wantReads("newer commit", 0, 1)
	w.wants("a", gitops.FollowApplying, "", "a")
}
