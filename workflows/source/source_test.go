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

func TestClustersAppearAndChange(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"), file("b"))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a", "b")
	if in := w.started[0]; in.Origin == nil || in.Origin.Commit != "c1" || in.Origin.Source != "fleet" || in.Origin.Path == "" || in.From != "" {
		t.Errorf("the run gets %+v", in)
	}
	w.running("a", "")
	w.ends(file("b"), source.RunOutcome{Message: "created"})
	w.pass()
	w.wants("a", gitops.FollowApplying, "")
	w.wants("b", gitops.FollowApplied, "created")
	w.ends(file("a"), source.RunOutcome{})
	w.pass()
	if out := w.pass(); len(out.Clusters) > 0 || out.Commit != "c1" {
		t.Errorf("a pass with nothing to do has followed %v", out)
	}

	w.push("c2", file("a", larger), file("b"))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	if in := w.started[0]; in.From != file("a").Spec.Digest() || len(in.RemoveGroups) > 0 || in.Shrink || in.Prune {
		t.Errorf("the run gets %+v", in)
	}
}

func TestOneBadFileStopsNoOther(t *testing.T) {
	w := newWorld(t, nil)
	bad := source.SpecFile{Path: "clusters/bad.yaml", Problem: "spec.talos.version (line 7): is required"}
	twice := file("c")
	twice.Path = "clusters/copy.yaml"
	w.push("c1", file("a"), bad, file("c"), twice)
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	w.wants("", gitops.FollowInvalid, "line 7", "a")
	w.wants("c", gitops.FollowInvalid, "clusters/c.yaml, clusters/copy.yaml", "a")

	// A file that breaks later changes nothing either, and once it is right again nothing is left to do.
	w.ends(file("a"), source.RunOutcome{})
	w.pass()
	w.push("c2", source.SpecFile{Path: "clusters/a.yaml", Problem: "line 1: no YAML"})
	w.pass()
	w.wants("a", gitops.FollowInvalid, "no YAML")
	w.push("c3", file("a"))
	w.pass()
	w.wants("a", gitops.FollowApplied, "")
}

func TestWhatVanishesDeletesNothing(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Removals = true })
	w.applied(file("a"), file("b"))
	w.push("c2", file("b"))
	w.pass()
	w.wants("a", gitops.FollowMissing, "ichor delete a")
	w.push("c3")
	w.pass()
	w.wants("b", gitops.FollowMissing, "the cluster stays")
	w.push("c4", file("renamed"))
	w.files[0].Path = "clusters/a.yaml"
	w.pass()
	w.wants("a", gitops.FollowMissing, "", "renamed")

	// A cluster that people have deleted is not created again, until its file goes and comes back.
	w.push("c5", file("b"))
	w.files[0].New = false
	w.pass()
	w.wants("b", gitops.FollowApplied, "")
	w.record(file("b"), cluster.PhaseDeleting)
	w.record(file("b"), cluster.PhaseDeleted)
	w.push("c6", file("b", larger))
	w.pass()
	w.wants("b", gitops.FollowDeleted, "")
	w.push("c7")
	w.pass()
	w.push("c8", file("b"))
	w.pass()
	w.wants("b", gitops.FollowApplying, "", "b")

	// The same if it is deleted while it has no file.
	w.ends(file("b"), source.RunOutcome{})
	w.pass()
	w.push("c9")
	w.pass()
	w.wants("b", gitops.FollowMissing, "")
	w.record(file("b"), cluster.PhaseDeleted)
	w.push("c10", file("b"))
	w.pass()
	w.wants("b", gitops.FollowApplying, "", "b")
}

func TestRecoveredClusterIsFollowedAgain(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.record(file("a"), cluster.PhaseDeleted)
	w.push("c2", file("a", larger))
	w.pass()
	w.pass()
	w.wants("a", gitops.FollowDeleted, "")
	w.recovers("a")
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

// recovers brings a deleted cluster back, with its uid.
func (w *world) recovers(name string) {
	w.t.Helper()
	w.edits(name, func(r *cluster.Record) { r.Phase, r.Recovery = cluster.PhaseReady, nil })
}

func (w *world) edits(name string, change func(*cluster.Record)) {
	w.t.Helper()
	rec, rev, err := w.st.Record(w.t.Context(), name)
	if err == nil {
		change(&rec)
		_, err = w.st.PutRecord(w.t.Context(), rec, rev)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// deletes ends an operation that has deleted the cluster, or what its creation has left.
func (w *world) deletes(name, run string) {
	w.runs[name] = source.ClusterRun{ID: run, Current: run, Type: api.TypeDeleteCluster, Deletes: true}
}

// An operator may delete a cluster before it was ever ready.
func TestDeletedCreationsStayDeleted(t *testing.T) {
	w := newWorld(t, nil)
	w.deletes("a", "long ago")
	w.push("c1", file("a"), file("b"))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a", "b")
	w.ends(file("a"), source.RunOutcome{Kind: fault.Capacity, Message: "sold out"})
	w.ends(file("b"), source.RunOutcome{Kind: fault.Unsafe, Message: "its run was cancelled", Stopped: true})
	w.pass()
	w.wants("a", gitops.FollowWaiting, "sold out")
	w.wants("b", gitops.FollowStopped, "cancelled")
	w.deletes("a", "new")
	w.deletes("b", "newer")
	w.now = w.now.Add(time.Hour)
	w.ask(gitops.SourceRequest{Retry: true, Resume: "b"})
	w.pass()
	w.wants("a", gitops.FollowDeleted, "")
	w.wants("b", gitops.FollowDeleted, "")

	// One that an operator then creates is not changed.
	w.record(file("a"), cluster.PhaseReady)
	w.push("c2", file("a", larger), file("b"))
	w.pass()
	w.wants("a", gitops.FollowRefused, "--adopt a")
}

// What a run still writes for a removed source is not that of a new one with its name.
func TestSourceBeginsAnewAfterItsRemoval(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	old, status := w.stored(), w.status()
	if err := w.st.Sources().Delete(t.Context(), "fleet"); err != nil {
		t.Fatal(err)
	}
	if err := w.st.PutSourceStatus(t.Context(), old, status); err != nil {
		t.Fatal(err)
	}
	w.source(gitops.GitSource{Name: "fleet", UID: "u2"})
	w.files[0].New = false
	w.pass()
	if len(w.earlier) > 0 {
		t.Errorf("the commit has to follow %v", w.earlier)
	}
	w.wants("a", gitops.FollowRefused, "--adopt a")
	if err := w.st.Sources().Delete(t.Context(), "fleet"); err != nil {
		t.Fatal(err)
	}
	if keys, err := w.st.List(t.Context(), "sources"); err != nil || len(keys) > 0 {
		t.Errorf("these objects stay: %v, %v", keys, err)
	}
}

func TestRemovedSourceEnds(t *testing.T) {
	w := newWorld(t, nil)
	if err := w.st.Sources().Delete(t.Context(), "fleet"); err != nil {
		t.Fatal(err)
	}
	if out := w.pass(); out.Problem != "the source was removed" {
		t.Errorf("the pass ends with %+v", out)
	}
}
