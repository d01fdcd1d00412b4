package source_test

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/workflows/api"
)

var cancelled = source.RunOutcome{Kind: fault.Unsafe, Message: "its run was cancelled", Stopped: true}

// changing is a world in which the source has begun to change cluster a.
func changing(t *testing.T) *world {
	t.Helper()
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.push("c2", known("a", larger))
	w.pass()
	w.running("a", "")
	return w
}

// fileFlickers lets the file of cluster a be invalid, then missing, then as before.
func (w *world) fileFlickers() {
	w.t.Helper()
	files := w.files
	w.push("broken", source.SpecFile{Path: files[0].Path, Problem: "example.com answers 503"})
	w.pass()
	w.push("gone")
	w.pass()
	w.push("back", files...)
	w.pass()
}

func TestACancelHolds(t *testing.T) {
	for name, end := range map[string]func(*world){
		"resumed":  func(w *world) { w.ask(gitops.SourceRequest{Resume: "a"}) },
		"new file": func(w *world) { w.push("c3", known("a", largest)) },
	} {
		t.Run(name, func(t *testing.T) {
			w := changing(t)
			w.ask(gitops.SourceRequest{Resume: "a"}) // before the cancellation
			w.pass()
			w.ends(file("a", larger), cancelled)
			for _, r := range []gitops.SourceRequest{{}, {Recheck: true}, {Retry: true}, {Resume: "b"}} {
				w.ask(r)
				w.pass()
				w.wants("a", gitops.FollowStopped, "ichor source resume fleet --cluster a")
			}
			w.fileFlickers()
			w.wants("a", gitops.FollowStopped, "cancelled")
			end(w)
			w.pass()
			w.wants("a", gitops.FollowApplying, "", "a")
		})
	}
}

func TestACancelHoldsHoweverTheRunEnds(t *testing.T) {
	for _, forgotten := range []bool{true, false} {
		w := changing(t)
		w.ask(gitops.SourceRequest{Cancelled: w.followed("a").RunID})
		w.ends(file("a", larger), source.RunOutcome{Kind: fault.Unavailable, Message: "no answer"})
		if forgotten { // during a long pause
			clear(w.outcomes)
			clear(w.runs)
		}
		w.ask(gitops.SourceRequest{Retry: true})
		w.pass()
		w.wants("a", gitops.FollowStopped, "--cluster a")
		w.ask(gitops.SourceRequest{Resume: "a"})
		w.pass()
		w.wants("a", gitops.FollowApplying, "", "a")
	}
}

func TestResumeRightAfterACancel(t *testing.T) {
	w := changing(t)
	w.ends(file("a", larger), cancelled)
	w.ask(gitops.SourceRequest{Resume: "a"})
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestAFailureOutlastsABrokenFile(t *testing.T) {
	w := changing(t)
	w.ends(file("a", larger), source.RunOutcome{Kind: fault.Quota, Message: "too many machines"})
	w.pass()
	w.fileFlickers()
	w.wants("a", gitops.FollowFailed, "too many machines")
}

func TestRetriesKeepFixesByHand(t *testing.T) {
	repair := source.ClusterRun{ID: "repair", Type: api.TypeReplaceNode, IsMaintenance: true}
	for name, tc := range map[string]struct {
		latest  source.ClusterRun
		spec    source.SpecFile
		state   gitops.FollowState
		started []string
	}{
		"an operation by hand":   {latest: source.ClusterRun{ID: "by-hand"}, spec: file("a"), state: gitops.FollowStopped},
		"a repair after the fix": {latest: repair, spec: file("a", largest), state: gitops.FollowStopped},
		"only a repair":          {latest: repair, spec: file("a"), state: gitops.FollowApplying, started: []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := changing(t)
			w.ends(file("a", larger), source.RunOutcome{Kind: fault.Capacity, Message: "sold out"})
			w.pass()
			w.record(tc.spec, cluster.PhaseReady)
			w.runs["a"], w.now = tc.latest, w.now.Add(time.Hour)
			w.pass()
			w.wants("a", tc.state, "", tc.started...)
		})
	}
}

func TestCommitsThatMayBeGoneAreNotApplied(t *testing.T) {
	for name, newest := range map[string]func(*world){
		"rewritten": func(w *world) { w.read = source.SourceFiles{Refused: "rewritten", Rewritten: true} },
		"refused":   func(w *world) { w.read = source.SourceFiles{Refused: "too large"} },
		"unread":    func(w *world) { w.readErr = fault.New(fault.Unavailable, "read", "the connection ended") },
	} {
		t.Run(name, func(t *testing.T) {
			w := changing(t)
			w.push("c3", known("a", largest))
			w.pass()
			newest(w)
			w.push("d1", known("a", largest))
			w.running("a", "2 nodes failed")
			if w.pass(); len(w.cancelled) > 0 {
				t.Error("a run was cancelled for it")
			}
			w.ends(file("a", larger), source.RunOutcome{})
			w.pass()
			w.wants("a", gitops.FollowWaiting, "the newest commit has not been synced")
			w.read, w.readErr = source.SourceFiles{}, nil
			w.ask(gitops.SourceRequest{Commit: "d1"})
			w.pass()
			w.wants("a", gitops.FollowApplying, "", "a")
		})
	}
}

func TestTriggersEndNoPause(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.paused = true
	w.push("c2", known("a", larger))
	if out := w.pass(); out.Problem != "the source is paused" || out.Commit != "c1" {
		t.Errorf("the pass ends with %+v", out)
	}
	w.wants("a", gitops.FollowApplied, "")
	w.paused = false
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestPausedClusters(t *testing.T) {
	w := changing(t)
	w.source(gitops.GitSource{Name: "fleet", UID: "u1", Paused: []string{"a"}})
	w.running("a", "2 nodes failed")
	w.push("c3", known("a", largest), file("b"))
	w.pass()
	w.wants("a", gitops.FollowWaiting, "paused; to go on: ichor source resume fleet --cluster a", "b")
	w.running("b", "")
	w.ends(file("a", larger), source.RunOutcome{})
	w.ask(gitops.SourceRequest{Retry: true})
	w.pass()
	w.wants("a", gitops.FollowWaiting, "paused")
	if len(w.cancelled) > 0 {
		t.Errorf("cancelled %v", w.cancelled)
	}
	w.source(gitops.GitSource{Name: "fleet", UID: "u1"})
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestRunsThatOnlyWaitAreSuperseded(t *testing.T) {
	w := changing(t)
	run := w.runs["a"]
	run.Waits = true
	w.runs["a"] = run
	if w.pass(); len(w.cancelled) > 0 {
		t.Error("the run for the newest commit was cancelled")
	}
	w.push("c3", known("a"))
	w.pass()
	w.wants("a", gitops.FollowWaiting, "the run for an earlier commit waits, and ends")
	if len(w.cancelled) != 1 {
		t.Errorf("cancelled %v", w.cancelled)
	}

	// The revert is reverted before the run has ended. What the source has cancelled is not stopped.
	w.push("c4", known("a", larger))
	w.ends(file("a", larger), cancelled)
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestCreationsCanBeCorrected(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"))
	w.pass()
	w.recordFor("fleet", file("a"), cluster.PhaseCreating)
	w.running("a", "the token is wrong")
	w.push("c2", known("a", larger))
	w.pass()
	w.wants("a", gitops.FollowWaiting, "is blocked: the token is wrong; to give it up for the newer spec: ichor cancel a")

	// The spec says to keep the resources.
	w.ends(file("a"), cancelled)
	w.record(file("a"), cluster.PhaseFailed)
	w.pass()
	w.wants("a", gitops.FollowRefused, "first run: ichor delete a; to go on: ichor source resume fleet --cluster a")
	w.record(file("a"), cluster.PhaseDeleted)
	w.deletes("a", "deletion")
	w.pass()
	w.wants("a", gitops.FollowRefused, "")
	w.ask(gitops.SourceRequest{Resume: "a"})
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

// The source is resumed after a pause, or for another cluster.
func TestResumingTheSourceKeepsFixesByHand(t *testing.T) {
	for _, kind := range []fault.Kind{fault.Capacity, fault.Quota} {
		for _, end := range []func(*world){
			func(w *world) { w.ask(gitops.SourceRequest{Resume: "a"}) },
			func(w *world) { w.push("c3", known("a", largest)) },
		} {
			w := changing(t)
			w.ends(file("a", larger), source.RunOutcome{Kind: kind})
			w.pass()
			w.record(file("a", withoutDB), cluster.PhaseReady)
			w.runs["a"] = source.ClusterRun{ID: "by-hand"}
			w.ask(gitops.SourceRequest{Retry: true})
			w.pass()
			w.wants("a", gitops.FollowStopped, "changed by hand")
			end(w)
			w.pass()
			w.wants("a", gitops.FollowApplying, "", "a")
		}
	}
}

func TestResumeWhileACancelledRunEnds(t *testing.T) {
	w := changing(t)
	w.ask(gitops.SourceRequest{Cancelled: w.followed("a").RunID})
	w.ask(gitops.SourceRequest{Resume: "a"})
	w.pass()
	w.ends(file("a", larger), cancelled)
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestACancelHoldsAfterThatOfTheSource(t *testing.T) {
	w := changing(t)
	w.running("a", "2 nodes failed")
	w.push("c3", known("a"))
	w.pass()
	w.push("c4", known("a", larger))
	w.pass()
	w.ask(gitops.SourceRequest{Cancelled: w.followed("a").RunID})
	w.ends(file("a", larger), cancelled)
	w.pass()
	w.wants("a", gitops.FollowStopped, "--cluster a")
}
