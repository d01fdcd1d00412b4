package controller

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
)

// Flux removes the annotations that people have set with kubectl.
func TestOnlyANewValueRetries(t *testing.T) {
	for reason, out := range map[string]source.RunOutcome{
		reasonStopped: {Kind: fault.Unsafe, Stopped: true}, reasonFailed: {Kind: fault.Quota},
	} {
		w := newObjectWorld(t, allowed)
		w.created()
		w.apply(w.spec(largerMax), retry+"=1")
		w.follow()
		w.ends(out)
		w.follow()
		for _, annotations := range [][]string{nil, {retry + "=1"}, {removeGroups + "=db"}} {
			w.apply(w.spec(largerMax), annotations...)
			w.follow()
			w.wants(metav1.ConditionFalse, reason, "demo ichor.dev/retry=2", 2)
		}
		w.apply(w.spec(largerMax), retry+"=2")
		w.follow()
		w.wants(metav1.ConditionUnknown, reasonApplying, "", 3)
	}
}

// Earlier releases do not store the value.
func TestOtherSettingsRepeatNoOldRetry(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.apply(w.spec(largerMax), retry+"=1")
	w.follow()
	w.ends(source.RunOutcome{Kind: fault.Unsafe, Stopped: true})
	w.follow()
	src := w.sources.sourceOf(w.object)
	status, err := w.sources.SourceStatus(t.Context(), src)
	if status.Retried = ""; err == nil {
		err = w.sources.PutSourceStatus(t.Context(), src, status)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.sources.settings.Adopt = []string{"other"}
	w.follow()
	w.wants(metav1.ConditionFalse, reasonStopped, "", 2)
}

func TestSuspendedObjects(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.apply(w.spec(largerMax), suspend+"=true")
	w.follow()
	w.decisions = 0
	if w.follow(); w.decisions > 0 {
		t.Error("FollowSource runs for a suspended object")
	}
	w.wants(metav1.ConditionFalse, reasonSuspended, "demo ichor.dev/suspend-", 1)
	w.apply(w.spec(largerMax))
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
	w.ends(source.RunOutcome{})

	w.apply(w.spec(largerMax), suspend+"=true", deleteCluster+"=demo")
	w.follow()
	w.remove()
	w.follow()
	w.wants(metav1.ConditionFalse, reasonSuspended, "is deleted once", 2)
	delete(w.object.Annotations, suspend)
	if w.follow(); w.deleted != 1 {
		t.Errorf("the deletion was begun %d times", w.deleted)
	}
}

func TestObjectsSupersedeRunsThatWait(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.apply(w.spec(largerMax))
	w.follow()
	w.apply(w.spec())
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonWaiting, "", 2)
	w.run.Waits = true
	for range 2 {
		w.follow()
	}
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 3)
}
