package source_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/api"
)

var closed = driftplan.Difference{Where: "listener demo-api", What: "does not admit 192.0.2.0/24", Remedy: driftplan.RemedyApply, Correctable: true}

// compares lets an hour pass, and a comparison of cluster a find some differences.
func (w *world) compares(unknown []string, found ...driftplan.Difference) {
	w.t.Helper()
	w.drift = wire.DriftReport{Differences: found, Unknown: unknown}
	w.now = w.now.Add(time.Hour)
	w.pass()
	if !slices.Equal(w.checked, []string{"a"}) || w.followed("a").Drift.Run == "" {
		w.t.Fatalf("after an hour the drift of %v is read; %+v", w.checked, w.followed("a"))
	}
	w.driftErr = fault.New(fault.NotYet, "read", "it runs")
	w.pass()
	w.driftErr = nil
	w.pass()
}

func TestDriftIsTold(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Webhook = "env:HOOK" })
	w.applied(file("a"))
	w.now = w.now.Add(59 * time.Minute)
	if w.pass(); len(w.checked) > 0 {
		t.Error("drift is read all the time")
	}
	w.compares(nil, closed)
	w.compares([]string{"node n: no answer"})
	w.compares(nil)
	w.wants("a", gitops.FollowApplied, "done")
	want := []string{
		"a applied done", "a drifted listener demo-api: does not admit 192.0.2.0/24 (ichor apply -f FILE)", "a applied",
	}
	if !slices.Equal(w.posted, want) {
		t.Errorf("posted %q, want %q", w.posted, want)
	}
}

func TestDriftIsPutRightOnce(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Drift = gitops.DriftCorrect })
	w.applied(file("a"))
	w.record(file("a", largest), cluster.PhaseReady) // by hand, which stays
	w.compares(nil, closed)
	w.wants("a", gitops.FollowApplied, "done", "a")
	if in := w.started[0]; in.Spec.NodeGroups[0].Max != 20 || in.From != file("a", largest).Spec.Digest() || in.Shrink || in.Prune || in.Restore ||
		len(in.RemoveGroups) > 0 || !in.DriftOnly {
		t.Errorf("the run gets %+v", in)
	}
	run := w.followed("a").Drift.Correcting
	w.runs["a"] = source.ClusterRun{ID: run, Current: run, Type: api.TypeApplyCluster, Running: true, Blocked: "the cloud refuses"}
	w.pass()
	if d := w.followed("a").Drift; d.Failure != "the cloud refuses" || len(w.checked) > 0 {
		t.Errorf("while it is put right: %+v", d)
	}
	w.runs["a"] = source.ClusterRun{ID: run}
	w.outcomes[run] = source.RunOutcome{Kind: fault.Quota, Message: "no"}
	w.pass()
	for range 3 { // the same again: told, and not tried
		w.compares(nil, closed)
		w.wants("a", gitops.FollowApplied, "done")
	}
	w.compares([]string{"everything"})
	w.compares(nil, closed)
	w.wants("a", gitops.FollowApplied, "done")
	w.compares(nil)
	w.compares(nil, closed)
	w.wants("a", gitops.FollowApplied, "done", "a")
}

// The cluster was upgraded by hand beyond the file, or a single node beyond the record: nothing is lowered, and nothing is tried.
func TestDriftByUpgradesIsOnlyTold(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Drift = gitops.DriftCorrect })
	w.applied(file("a"))
	w.record(file("a", func(s *cluster.Spec) { s.Kubernetes.Version = "v1.36.4" }), cluster.PhaseReady)
	for range 2 {
		w.compares(nil)
		w.wants("a", gitops.FollowApplied, "done")
		if found := w.followed("a").Drift.Found; len(found) != 1 || !strings.Contains(found[0], `spec.kubernetes.version: "v1.36.4" in the cluster`) {
			t.Errorf("found %q", found)
		}
		w.compares(nil, closed, driftplan.Difference{Where: "node n", What: "Talos v1.14.1 instead of v1.13.5", Blocks: true})
		w.wants("a", gitops.FollowApplied, "done")
	}

	// While a person changes the cluster, nothing is read, and the state stays.
	w.runs["a"] = source.ClusterRun{ID: "by-hand", Type: api.TypeRollingUpgrade, Running: true}
	w.now = w.now.Add(2 * time.Hour)
	w.pass()
	w.wants("a", gitops.FollowApplied, "done")
	if len(w.checked) > 0 {
		t.Error("drift is read during an upgrade")
	}
}

func TestDriftIsPutRightOnEvidenceOnly(t *testing.T) {
	correcting := func() *world {
		w := newWorld(t, func(s *gitops.GitSource) { s.Drift = gitops.DriftCorrect })
		w.applied(file("a"))
		return w
	}
	w := correcting()
	w.compares([]string{"the versions of all nodes: no answer"}, closed)
	w.wants("a", gitops.FollowApplied, "done")

	// The run would finish a removal.
	w.edit(func(r *cluster.Record) { r.GroupWorkflows = []string{cluster.GroupID("a", "left")} })
	w.compares(nil, closed)
	w.wants("a", gitops.FollowApplied, "done")

	w = correcting()
	w.source(gitops.GitSource{Name: "fleet", UID: "u1", Drift: gitops.DriftCorrect, Paused: []string{"a"}})
	w.compares(nil, closed)
	w.wants("a", gitops.FollowApplied, "done")

	for name, since := range map[string]func(*world){
		"an operation": func(w *world) { w.runs["a"] = source.ClusterRun{ID: "by-hand", Type: api.TypeRollbackNode} },
		"another spec": func(w *world) { w.record(file("a", largest), cluster.PhaseReady) },
		"a pause":      func(w *world) { w.ask(gitops.SourceRequest{Retry: true}) },
	} {
		w = correcting()
		w.drift, w.now = wire.DriftReport{Differences: []driftplan.Difference{closed}}, w.now.Add(time.Hour)
		w.pass()
		since(w)
		if w.pass(); len(w.started) > 0 || len(w.checked) != 1 {
			t.Errorf("after %s, %d runs began and %d comparisons, want only a comparison", name, len(w.started), len(w.checked))
		}
	}
}
