package controller

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// The status of an object says when it was confirmed, and is not ready while it cannot be.
func TestObjectSaysHowOldItsStatusIs(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.now = w.now.Add(idlePause)
	w.follow()
	confirmed := w.now
	w.now = w.now.Add(idlePause)
	away := fault.New(fault.Unavailable, "read the record", "the store is away")
	w.reconciler().reportProblem(t.Context(), w.object, away)
	w.wants(metav1.ConditionTrue, reasonApplied, "created", 1)
	w.now = confirmed.Add(readyLife)
	w.reconciler().reportProblem(t.Context(), w.object, away)
	w.wants(metav1.ConditionUnknown, reasonRetrying, "the store is away", 1)
	if at := w.object.Status.LastCheckTime; !at.Time.Equal(confirmed) {
		t.Errorf("it is said to be confirmed at %s, want %s", at, confirmed)
	}
	w.follow()
	w.wants(metav1.ConditionTrue, reasonApplied, "created", 1)
}
