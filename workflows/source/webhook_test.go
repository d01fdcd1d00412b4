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

func TestWebhookGetsChangesOnce(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Webhook = "env:HOOK" })
	w.postErr = fault.New(fault.Unavailable, "post", "no answer")
	w.push("c1", file("a"), source.SpecFile{Path: "clusters/bad.yaml", Problem: "line 7"})
	w.pass()
	if s := w.status(); !strings.Contains(s.Unreported, "no answer") {
		t.Errorf("the status is %+v", s)
	}
	w.postErr = nil
	w.ends(file("a"), source.RunOutcome{Message: "created"})
	for range 3 {
		w.pass()
	}
	slices.Sort(w.posted)
	if !slices.Equal(w.posted, []string{" invalid line 7", "a applied created"}) || w.status().Unreported != "" {
		t.Errorf("posted %q, status %+v", w.posted, w.status())
	}
}

func TestWebhookKnowsThatGitIsAway(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Webhook = "env:HOOK" })
	w.applied(file("a"))
	w.posted = nil
	for i := range 30 {
		w.headErr = fault.New(fault.Unavailable, "read", "no answer to attempt %d", i)
		w.pass()
		if w.now = w.now.Add(time.Minute); i < 10 && len(w.posted) > 0 {
			t.Fatalf("posted %q after %d minutes", w.posted, i)
		}
	}
	w.headErr = nil
	for range 2 {
		w.pass()
	}
	if !slices.Equal(w.posted, []string{" unreachable read: no answer to attempt 10", " applied"}) {
		t.Errorf("posted %q", w.posted)
	}
}

func TestWebhookGetsEqualOutcomes(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Webhook = "env:HOOK" })
	w.applied(file("a"))
	ends := func(out source.RunOutcome) {
		w.pass()
		w.ends(file("a", larger), out)
		w.pass()
	}
	w.push("c2", known("a", larger))
	ends(source.RunOutcome{Message: "done"})
	w.push("c3", known("a", largest))
	ends(source.RunOutcome{Kind: fault.Quota, Message: "no"})
	w.ask(gitops.SourceRequest{Retry: true})
	ends(source.RunOutcome{Kind: fault.Quota, Message: "no"})
	if want := []string{"a applied done", "a applied done", "a failed no", "a failed no"}; !slices.Equal(w.posted, want) {
		t.Errorf("posted %q, want %q", w.posted, want)
	}
}
