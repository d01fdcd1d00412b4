package source_test

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// known is a file of a cluster that exists.
func known(name string, change ...func(*cluster.Spec)) source.SpecFile {
	f := file(name, change...)
	f.New = false
	return f
}

func (w *world) wantsOwner(want cluster.Owner) {
	w.t.Helper()
	if got := w.edit(func(*cluster.Record) {}).Owner; got != want {
		w.t.Errorf("the owner is %#v, want %#v", got, want)
	}
}

func TestAFileReservesNoName(t *testing.T) {
	for creator, want := range map[string]string{"": "this source has not created it", "other": "belongs to source other"} {
		for _, outcomeRead := range []bool{true, false} {
			w := newWorld(t, nil)
			w.push("c1", file("a"))
			w.pass()
			w.ends(file("a"), source.RunOutcome{Kind: fault.Invalid, Message: "rolled back"})
			if outcomeRead {
				w.pass()
			}
			w.recordFor(creator, file("a", largest), cluster.PhaseReady)
			w.push("c2", known("a", larger))
			w.pass()
			w.wants("a", gitops.FollowRefused, want)
			w.wantsOwner(cluster.Owner{Source: creator})
		}
	}
}

func TestAdoptionCanBeTakenBack(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Adopt = []string{"a"} })
	w.recordFor("other", file("a"), cluster.PhaseReady)
	w.applied(known("a"))
	w.wantsOwner(cluster.Owner{Source: "fleet", Adopted: true, Adoptions: 1})
	w.source(gitops.GitSource{Name: "fleet", UID: "u1"})
	w.push("c2", known("a", larger))
	w.pass()
	w.wants("a", gitops.FollowRefused, "--adopt a")
}

// Earlier releases do not store from whom a source may take a cluster.
func TestAdoptionOfAnEarlierReleaseTakesAClusterOnce(t *testing.T) {
	w := newWorld(t, func(s *gitops.GitSource) { s.Adopt = []string{"a"} })
	w.recordFor("other", file("a"), cluster.PhaseReady)
	w.applied(known("a"))
	later := cluster.Owner{Source: "later", Adopted: true, Adoptions: 2}
	w.edit(func(r *cluster.Record) { r.Owner = later })
	w.now = w.now.Add(time.Hour)
	w.pass()
	w.wants("a", gitops.FollowRefused, "belongs to source later")
	w.push("c2", known("a", larger))
	w.pass()
	w.wants("a", gitops.FollowRefused, "ichor source add fleet --adopt= && ichor source add fleet --adopt=a")
	w.wantsOwner(later)
}

func TestAdoptedClustersLeaveTheirCreator(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.edit(func(r *cluster.Record) {
		r.Owner = cluster.Owner{Source: gitops.ObjectSource("a").Name, Adopted: true}
	})
	w.push("c2", known("a", larger))
	w.pass()
	w.wants("a", gitops.FollowRefused, "belongs to custom resource a")
}

// Earlier releases write no owner.
func TestClustersOfEarlierReleasesAreFollowed(t *testing.T) {
	for _, adopt := range [][]string{nil, {"a"}} {
		w := newWorld(t, func(s *gitops.GitSource) { s.Adopt = adopt })
		w.applied(file("a"))
		w.edit(func(r *cluster.Record) { r.Owner = cluster.Owner{} })
		w.now = w.now.Add(time.Hour)
		w.pass()
		w.wantsOwner(cluster.Owner{Source: "fleet", Adopted: adopt != nil})
		w.push("c2", known("a", larger))
		w.pass()
		w.wants("a", gitops.FollowApplying, "", "a")
	}

	// The creation has begun before the update.
	w := newWorld(t, nil)
	w.push("c1", file("a"))
	w.pass()
	rec := cluster.Record{Ref: cluster.Ref{Name: "a", UID: cluster.UIDOf("a", w.followed("a").RunID)}, Phase: cluster.PhaseCreating}
	if _, err := w.st.PutRecord(t.Context(), rec, 0); err != nil {
		t.Fatal(err)
	}
	w.ends(file("a"), source.RunOutcome{})
	w.push("c2", known("a", larger))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
	w.wantsOwner(cluster.Owner{Source: "fleet"})
}

// The cluster was created by a removed source of the same name, or an earlier object, and was deleted when the file came.
func TestAFileReservesNoRecoveredCluster(t *testing.T) {
	w := newWorld(t, nil)
	w.push("c1", file("a"))
	w.pass()
	w.ends(file("a"), source.RunOutcome{Kind: fault.Invalid, Message: "rolled back"})
	w.pass()
	w.recordFor("fleet", file("a"), cluster.PhaseReady)
	w.edit(func(r *cluster.Record) { r.Owner.Recovered = true })
	w.push("c2", known("a", larger))
	w.pass()
	w.wants("a", gitops.FollowRefused, "--adopt a")

	// Its own stays its own.
	w = newWorld(t, nil)
	w.applied(file("a"))
	w.edit(func(r *cluster.Record) { r.Owner.Recovered = true })
	w.push("c2", known("a", larger))
	w.pass()
	w.wants("a", gitops.FollowApplying, "", "a")
}

func TestANameThatIsUsedAgain(t *testing.T) {
	w := newWorld(t, nil)
	w.applied(file("a"))
	w.record(file("a"), cluster.PhaseDeleted)
	w.recordFor("other", file("a", largest), cluster.PhaseReady)
	w.now = w.now.Add(time.Hour)
	if w.pass(); len(w.checked) > 0 {
		t.Error("the cluster of another is compared")
	}
	w.wants("a", gitops.FollowRefused, "belongs to source other")

	// Nothing advises to delete it.
	w.push("c2")
	if w.pass(); len(w.status().Clusters) > 0 {
		t.Errorf("without its file there is %+v", w.status().Clusters)
	}
}
