package source_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestFailures(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"), file("b"))
	w.pass()
	w.ends(file("a"), source.RunOutcome{Kind: fault.Capacity, Message: "sold out"})
	w.ends(file("b"), source.RunOutcome{Kind: fault.Quota, Message: "too many machines"})
	w.pass()
	w.wants("a", gitops.FollowWaiting, "sold out")
	w.wants("b", gitops.FollowFailed, "too many machines")
	w.now = w.now.Add(59 * time.Second)
	w.pass()
	w.wants("a", gitops.FollowWaiting, "sold out")
	w.now = w.now.Add(time.Second)
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")

	// The other one is tried again for a new commit, or when an operator asks for it.
	w.running("a", "")
	w.push("c2", file("a"), file("b", larger))
	w.pass()
	w.wants("b", gitops.FollowApplying, "", "b")
	w.ends(file("b", larger), source.RunOutcome{Kind: fault.Quota, Message: "too many machines"})
	w.ask(gitops.SourceRequest{Recheck: true})
	w.pass()
	w.ask(gitops.SourceRequest{Recheck: true})
	w.pass()
	w.wants("b", gitops.FollowFailed, "too many machines")
	w.ask(gitops.SourceRequest{Retry: true})
	w.pass()
	w.wants("b", gitops.FollowApplying, "", "b")
}

// A run that fails after it has written the record leaves nodes as they were. So the record does not count.
func TestRecordIsNoProof(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", larger))
	w.pass()
	w.ends(file("a", larger), source.RunOutcome{Kind: fault.Unavailable, Message: "no answer"})
	w.record(file("a", larger), cluster.PhaseReady)
	w.pass()
	w.now = w.now.Add(time.Minute)
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")

	// The same when the file returns to what was applied before.
	w.ends(file("a", larger), source.RunOutcome{Kind: fault.Quota, Message: "too many machines"})
	w.pass()
	w.wants("a", gitops.FollowFailed, "too many machines")
	w.push("c3", file("a"))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")

	// And when Temporal has lost the run.
	clear(w.outcomes)
	w.runs["a"] = source.ClusterRun{}
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

// A revert gets through although the start of the run that it takes back was not stored.
func TestRevertAfterALostReport(t *testing.T) {
	for _, ended := range []bool{false, true} {
		w := newWorld(t, nil)
		w.applied(file("a"))
		first := w.followed("a").Digest
		w.push("c2", file("a", larger))
		w.pass()
		lost := w.status()
		c := &lost.Clusters[0]
		c.State, c.RunID, c.Applying, c.Applied = gitops.FollowWaiting, "", "", first
		if err := w.st.PutSourceStatus(t.Context(), w.stored(), lost); err != nil {
			t.Fatal(err)
		}
		w.push("c3", file("a"))
		if !ended {
			w.runs["a"] = source.ClusterRun{ID: "lost", Current: "lost", Type: api.TypeApplyCluster, Running: true, Parent: scheduledRun}
			w.pass()
		}
		w.runs["a"] = source.ClusterRun{ID: "lost", Current: "lost", Type: api.TypeApplyCluster}
		w.recordFor("fleet", file("a", larger), cluster.PhaseReady)
		w.pass()
		w.wants("a", gitops.FollowApplying, "", "a")
	}
}

// FollowSource may end after it has started ApplyCluster and before it has stored that. The cluster is applied once
// more, which finds nothing to do.
func TestLostReport(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"))
	w.pass()
	run, lost := w.followed("a").RunID, w.status()
	c := &lost.Clusters[0]
	c.State, c.RunID, c.Applying = gitops.FollowWaiting, "", ""
	if err := w.st.PutSourceStatus(t.Context(), w.stored(), lost); err != nil {
		t.Fatal(err)
	}
	w.runs["a"] = source.ClusterRun{ID: run, Current: run, Type: api.TypeApplyCluster, Running: true}
	w.pass()
	w.wants("a", gitops.FollowWaiting, "ApplyCluster is changing the cluster")
	w.runs["a"] = source.ClusterRun{ID: run, Current: run, Type: api.TypeApplyCluster}
	w.recordFor("fleet", file("a"), cluster.PhaseReady)
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	w.ends(file("a"), source.RunOutcome{Message: "nothing to do"})
	w.pass()
	w.wants("a", gitops.FollowApplied, "nothing to do")
}

func TestRetriesEnd(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"))
	attempts := 0
	for w.pass(); w.followed("a").State != gitops.FollowFailed; w.pass() {
		if attempts += len(w.started); attempts > 50 {
			t.Fatal("it is tried for ever")
		}
		if w.followed("a").State == gitops.FollowApplying {
			w.ends(file("a"), source.RunOutcome{Kind: fault.Unavailable, Message: "no answer"})
		}
		w.now = w.now.Add(time.Hour)
	}
	if attempts != 10 {
		t.Errorf("%d attempts, want 10", attempts)
	}
}

func TestNewerCommits(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", larger))
	w.pass()
	w.running("a", "")
	w.push("c3", file("a", largest))
	w.pass()
	w.wants("a", gitops.FollowWaiting, "an earlier commit is being applied")
	if len(w.cancelled) > 0 {
		t.Error("a run that goes on was cancelled")
	}
	w.running("a", "2 nodes failed")
	w.pass()
	w.wants("a", gitops.FollowWaiting, "ends at its next safe point")
	if !slices.Equal(w.cancelled, []string{"a"}) {
		t.Errorf("cancelled %v", w.cancelled)
	}
	w.ends(file("a", larger), source.RunOutcome{Kind: fault.Unsafe, Stopped: true})
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; in.Spec.NodeGroups[0].Max != 20 || in.Origin.Commit != "c3" {
		t.Errorf("the run gets %+v", in)
	}

	// Reverted to what the cluster had before: the run in between has changed it, so it is applied again.
	w.running("a", "")
	w.push("c4", file("a"))
	w.pass()
	w.ends(file("a", largest), source.RunOutcome{})
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

// A blocked run is not cancelled for a spec that cannot follow it.
func TestBlockedRunsStayForRefusedSpecs(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", file("a", larger))
	w.pass()
	w.running("a", "2 nodes failed")
	w.push("c3", file("a", func(s *cluster.Spec) { s.Kubernetes.Version = "v1.36.1" }))
	w.pass()
	w.wants("a", gitops.FollowWaiting, "the newer one cannot be applied: ")
	w.push("c4", file("a", withoutDB))
	w.pass()
	w.wants("a", gitops.FollowApproval, "db")
	if len(w.cancelled) > 0 {
		t.Errorf("cancelled %v", w.cancelled)
	}
	w.approve("a")
	w.pass()
	w.wants("a", gitops.FollowWaiting, "ends at its next safe point")
	if !slices.Equal(w.cancelled, []string{"a"}) {
		t.Errorf("cancelled %v", w.cancelled)
	}
}

func TestOperationsByHand(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.runs["a"] = source.ClusterRun{ID: "by-hand", Type: api.TypeRollingUpgrade, Running: true}
	w.push("c2", file("a", larger))
	w.pass()
	w.wants("a", gitops.FollowWaiting, "RollingUpgrade is changing the cluster")

	// An operator has upgraded beyond the file: no downgrade, and no attempt in every pass.
	newer := file("a", func(s *cluster.Spec) { s.Kubernetes.Version = "v1.36.4" })
	w.record(newer, cluster.PhaseReady)
	w.runs["a"] = source.ClusterRun{ID: "by-hand", Type: api.TypeRollingUpgrade}
	w.pass()
	w.wants("a", gitops.FollowRefused, "kubernetes.version")
	w.pass()
	w.wants("a", gitops.FollowRefused, "")

	// A commit that leaves the file as it is does not undo what people have changed.
	w = newWorld(t, nil)
	w.applied(file("a"))
	w.record(file("a", largest), cluster.PhaseReady)
	w.push("c2", file("a"), file("b"))
	w.pass()
	w.wants("a", gitops.FollowApplied, "", "b")
}
