package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestObjectAndItsCluster(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.apply(w.spec())
	for range 3 { // workers, or one after a restart
		w.follow()
	}
	w.wants(metav1.ConditionUnknown, reasonApplying, "step 2 of 2: machines, 1 of 2", 1)
	if o := w.applied[0].Origin; o == nil || o.Path != "Cluster clusters/demo" {
		t.Errorf("the origin is %+v", o)
	}
	w.ends(source.RunOutcome{Message: "created"})
	for range 2 {
		w.follow()
	}
	w.wants(metav1.ConditionTrue, reasonApplied, "created", 1)
	if s := w.object.Status; s.Phase != "ready" || s.Endpoint == "" || s.KubernetesVersion != "v1.36.3" || s.TalosVersion != "v1.13.5" {
		t.Errorf("the status is %+v", s)
	}
	version := w.object.ResourceVersion
	w.follow()
	if w.object.ResourceVersion != version {
		t.Error("a status without news was written")
	}

	w.apply(w.spec(largerMax))
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
	w.ends(source.RunOutcome{Kind: fault.Invalid, Message: "no such flavor"})
	for range 2 {
		w.follow()
	}
	w.wants(metav1.ConditionFalse, reasonFailed, "no such flavor; for the remedy: ichor status demo; to try again: kubectl -n clusters annotate", 2)
	w.apply(w.spec(largerMax), "ichor.dev/retry=1")
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 3)
	if want := []string{"Applying", "Applied", "Applying", "Failed", "Applying"}; !slices.Equal(w.events, want) {
		t.Errorf("the events are %v, want %v", w.events, want)
	}
}

func TestRemovedGroupsNeedConsent(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.apply(w.spec(withoutDB))
	w.follow()
	w.wants(metav1.ConditionFalse, reasonApproval,
		"kubectl -n clusters annotate --overwrite --field-manager=flux-client-side-apply clusters.ichor.dev demo ichor.dev/remove-groups=db", 1)
	w.apply(w.spec(withoutDB), removeGroups+"=general")
	w.follow()
	w.wants(metav1.ConditionFalse, reasonApproval, "", 1)
	w.apply(w.spec(withoutDB), removeGroups+"=db")
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
	if in := w.applied[1]; !slices.Equal(in.RemoveGroups, []string{"db"}) || in.Prune || in.Shrink {
		t.Errorf("the run gets %+v", in)
	}

	w = newObjectWorld(t, allowed)
	w.created()
	w.apply(w.spec(withoutDB), allowRemovals+"=true")
	w.follow()
	if in := w.applied[len(w.applied)-1]; len(w.applied) != 2 || !slices.Equal(in.RemoveGroups, []string{"db"}) || !in.Prune || !in.Shrink {
		t.Errorf("the run gets %+v", in)
	}
}

// The autoscaler may delete the machines before anybody consents.
func TestObjectsNeedNoConsentToNothing(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.sizes = map[string]int{"general": 3}
	w.apply(w.spec(func(s *cluster.Spec) { s.NodeGroups[0].Max = 2 }))
	for range 2 {
		w.follow()
		w.wants(metav1.ConditionFalse, reasonApproval, removeGroups+"=general/max", 1)
	}
	w.sizes["general"] = 2
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
}

func TestObjectsOfOtherClusters(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.record(cluster.PhaseReady, cluster.Cluster{Spec: w.spec()})
	w.apply(w.spec(withoutDB), removeGroups+"=db", deleteCluster+"=demo")
	w.follow()
	w.wants(metav1.ConditionFalse, reasonRefused, "--custom-resources-adopt demo", 0)
	w.remove()
	w.follow()
	if w.object != nil || w.deleted > 0 {
		t.Errorf("the object is %+v, and %d clusters were deleted", w.object, w.deleted)
	}

	w.sources.settings.Adopt = []string{"demo"}
	w.apply(w.spec(withoutDB), removeGroups+"=db")
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 1)

	// The workers' settings change, and the object does not.
	w = newObjectWorld(t, allowed)
	w.record(cluster.PhaseReady, cluster.Cluster{Spec: w.spec()})
	w.apply(w.spec())
	w.follow()
	w.sources.settings.Adopt = []string{"demo"}
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 1)
}

func TestWhatObjectsMayReferTo(t *testing.T) {
	w := newObjectWorld(t, Settings{Namespace: "clusters"})
	w.apply(w.spec(func(s *cluster.Spec) {
		s.Manifests = []cluster.Manifest{{Name: "a", Source: cluster.Source{File: "../secret.yaml"}}}
	}))
	w.follow()
	w.wants(metav1.ConditionFalse, reasonInvalid, "spec.cloud.credentials: names a secret", 0)
	w.wants(metav1.ConditionFalse, reasonInvalid, "ichor spec publish", 0)
	w.sources.settings.Allow = allowed.Allow
	w.apply(w.spec())
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 1)
}

func TestObjectsAfterTheLossOfTheStore(t *testing.T) {
	old := newObjectWorld(t, allowed)
	old.created()
	w := newObjectWorld(t, allowed)
	w.object = old.object
	if _, err := w.reconciler().reconcile(t.Context(), "demo"); !fault.Is(err, fault.Unavailable) || len(w.applied) > 0 {
		t.Errorf("%d clusters were created, %v", len(w.applied), err)
	}
}

func TestObjectsNameNoOtherDatastore(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.apply(w.spec(func(s *cluster.Spec) {
		s.ControlPlane.Patches = []cluster.Source{{Inline: "cluster: {apiServer: {extraArgs: {etcd_servers: 'postgres://kine:s3cr3t@db'}}}"}}
	}))
	w.follow()
	w.wants(metav1.ConditionFalse, reasonInvalid, "spec.controlPlane.patches[0]: sets the flag etcd-servers", 1)
	if shown := fmt.Sprint(w.object.Status); strings.Contains(shown, "s3cr3t") {
		t.Errorf("the status has the password: %s", shown)
	}
}

func TestTheStatusRepeatsNoURLOfADatabase(t *testing.T) {
	for _, url := range []string{"postgres://kine:s3cr3t@db/k8s", "env:postgres://kine:s3cr3t@db/k8s"} {
		w := newObjectWorld(t, allowed)
		w.created()
		w.apply(w.spec(func(s *cluster.Spec) {
			s.Datastore, s.Kine = cluster.DatastoreKine, cluster.Kine{URL: url, Image: "ichor-kine:v1"}
		}))
		w.follow()
		w.wants(metav1.ConditionFalse, reasonInvalid, cluster.KineURLField, 1)
		if shown := fmt.Sprint(w.object.Status, w.events); strings.Contains(shown, "s3cr3t") {
			t.Errorf("the status or an event has the password: %s", shown)
		}
	}
}
