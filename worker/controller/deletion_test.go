package controller

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

func TestDeletedObjects(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.remove()
	w.follow()
	if w.object != nil || w.deleted > 0 {
		t.Fatalf("the object is %+v, and %d clusters were deleted", w.object, w.deleted)
	}
	w.apply(w.spec())
	w.follow()
	w.wants(metav1.ConditionTrue, reasonApplied, "", 1) // the new object goes on with the cluster

	// Consent that was withdrawn does not count, even if the object is being deleted.
	w.apply(w.spec(), deleteCluster+"=demo")
	w.follow()
	w.remove()
	w.object.Annotations = nil
	w.follow()
	if w.object != nil || w.deleted > 0 {
		t.Fatalf("the object is %+v, and %d clusters were deleted", w.object, w.deleted)
	}

	w.apply(w.spec(), deleteCluster+"=demo")
	w.follow()
	w.remove()
	for range 2 {
		w.follow()
	}
	w.wants(metav1.ConditionUnknown, reasonDeleting, "ichor watch demo", 1)
	w.run.Running, w.outcome = false, source.RunOutcome{Kind: fault.Unauthorized, Message: "the token is wrong"}
	for range 2 {
		w.follow()
	}
	w.wants(metav1.ConditionFalse, reasonDeletionFailed, "the token is wrong", 1)
	w.now = w.now.Add(deletionPause)
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonDeleting, "", 1)
	w.record(cluster.PhaseDeleted, cluster.Cluster{})
	w.run.Running = false
	w.follow()
	if w.object != nil || w.deleted != 2 {
		t.Errorf("the object is %+v, and the deletion was begun %d times", w.object, w.deleted)
	}
	w.follow()
	if status, err := w.sources.Store.SourceStatus(t.Context(), gitops.ObjectSource("demo")); err != nil || len(status.Clusters) > 0 {
		t.Errorf("of the object there is still %+v, %v", status, err)
	}

	w.apply(w.spec())
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
}

func TestNothingBeginsForADeletedObject(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.apply(w.spec(), deleteCluster+"=demo")
	w.object.Finalizers = []string{deleteCluster, "example.com/other"}
	w.remove()
	for range 2 {
		w.follow()
	}
	if len(w.applied)+w.deleted > 0 || !slices.Equal(w.object.Finalizers, []string{"example.com/other"}) {
		t.Errorf("%d clusters were created and %d deleted, and the object has the finalizers %v", len(w.applied), w.deleted, w.object.Finalizers)
	}
}

func TestClustersThatPeopleDeleted(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.record(cluster.PhaseDeleted, cluster.Cluster{})
	w.follow()
	w.wants(metav1.ConditionFalse, reasonDeleted, "delete this object and apply it again", 1)
	w.apply(w.spec(largerMax))
	w.follow()
	w.wants(metav1.ConditionFalse, reasonDeleted, "", 1)
	w.remove() // while no worker runs
	w.apply(w.spec(largerMax))
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
}

func TestObjectsFollowARecoveredCluster(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.record(cluster.PhaseDeleted, cluster.Cluster{Metadata: cluster.Metadata{Name: "demo"}, Spec: w.spec()})
	w.follow()
	w.apply(w.spec(largerMax))
	w.follow()
	w.wants(metav1.ConditionFalse, reasonDeleted, "", 1)
	rec, rev, err := w.sources.Record(t.Context(), "demo")
	if err == nil {
		rec.Phase = cluster.PhaseReady // a recovery keeps the uid
		_, err = w.sources.PutRecord(t.Context(), rec, rev)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
}

func TestDeletedNamespacesDeleteNoCluster(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created(deleteCluster + "=demo")
	w.ending = true
	w.wantsClusterToStay()

	w.ending = false
	w.apply(w.spec(largerMax), deleteCluster+"=demo")
	w.follow()
	w.ending = true
	if w.wantsClusterToStay(); !w.run.Running {
		t.Error("the change of the cluster was cancelled")
	}
}

func TestDeletedDefinitionsDeleteNoCluster(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created(deleteCluster + "=demo")
	w.remove()
	w.object.DeletionTimestamp.Time = w.now // discovery does not show it yet
	if pause, err := w.reconciler().reconcile(t.Context(), "demo"); pause != discoveryLag || err != nil {
		t.Errorf("the object is read again after %v: %v", pause, err)
	}
	w.now, w.undefined = w.now.Add(discoveryLag), true
	w.follow()
	if w.object != nil || w.deleted > 0 {
		t.Errorf("the object is %+v, and %d clusters were deleted", w.object, w.deleted)
	}
}

// An object whose cluster could not be created does not own one that an operator has created since.
func TestFailedObjectsOwnNoCluster(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.apply(w.spec(), deleteCluster+"=demo")
	w.follow()
	w.run.Running, w.outcome = false, source.RunOutcome{Kind: fault.Invalid, Message: "rolled back"}
	w.follow()
	w.wants(metav1.ConditionFalse, reasonFailed, "rolled back", 1)
	w.record(cluster.PhaseReady, cluster.Cluster{Spec: w.spec(largerMax)})
	w.apply(w.spec(), deleteCluster+"=demo", "ichor.dev/retry=1")
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "--custom-resources-adopt demo", 1)
	w.wantsClusterToStay()

	// The same if the other cluster is there before the outcome of the run is known.
	w = newObjectWorld(t, allowed)
	w.apply(w.spec(), deleteCluster+"=demo")
	w.follow()
	w.ends(source.RunOutcome{Kind: fault.Invalid, Message: "rolled back"})
	w.record(cluster.PhaseReady, cluster.Cluster{Spec: w.spec(largerMax)})
	w.wantsClusterToStay()
}

// wantsClusterToStay deletes the object, which has to go without its cluster.
func (w *objectWorld) wantsClusterToStay() {
	w.t.Helper()
	w.remove()
	w.follow()
	if w.object != nil || w.deleted > 0 {
		w.t.Errorf("the object is %+v, and %d clusters were deleted", w.object, w.deleted)
	}
}

func TestAdoptionByObjectsCanBeTakenBack(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.sources.settings.Adopt = []string{"demo"}
	w.record(cluster.PhaseReady, cluster.Cluster{Spec: w.spec()})
	w.created()
	w.wantsClusterToStay()
	w.sources.settings = allowed
	w.apply(w.spec(largerMax), deleteCluster+"=demo")
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "--custom-resources-adopt demo", 1)
	w.wantsClusterToStay()
}

func TestObjectsTakeAClusterOnce(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.sources.settings.Adopt = []string{"demo"}
	w.recordFor("fleet", cluster.PhaseReady, cluster.Cluster{Spec: w.spec()})
	w.created()
	rec, rev, err := w.sources.Record(t.Context(), "demo")
	if err == nil {
		rec.Owner = cluster.Owner{Source: "fleet", Adopted: true, Adoptions: rec.Owner.Adoptions + 1}
		_, err = w.sources.PutRecord(t.Context(), rec, rev)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "belongs to source fleet", 1)
	w.apply(w.spec(largerMax), "ichor.dev/retry=1")
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "must remove demo from the worker's --custom-resources-adopt", 1)

	w.sources.settings.Adopt = nil
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "--custom-resources-adopt demo", 1)
	w.sources.settings.Adopt = []string{"demo"}
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
}

func TestObjectsAreNotReadyByTheClusterOfAnother(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.record(cluster.PhaseDeleted, cluster.Cluster{})
	w.record(cluster.PhaseReady, w.applied[0].Cluster)
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "this object has not created it", 1)
}

func TestObjectsLeaveAReleasedClusterAlone(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	rec, rev, err := w.sources.Record(t.Context(), "demo")
	if err == nil {
		rec.Phase = cluster.PhaseReleased
		_, err = w.sources.PutRecord(t.Context(), rec, rev)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "is unmanaged", 1)
	w.apply(w.spec(largerMax), deleteCluster+"=demo")
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "is unmanaged", 1)
	w.wantsClusterToStay()
}
