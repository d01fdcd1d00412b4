package controller

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
)

// compares lets an hour pass, and a comparison of the cluster with its record end.
func (w *objectWorld) compares(found wire.DriftReport) {
	w.t.Helper()
	w.now, w.decisions = w.now.Add(time.Hour), 0
	w.driftErr = fault.New(fault.NotYet, "read the drift", "it is being read")
	for range 3 {
		if pause, err := w.reconciler().reconcile(w.t.Context(), "demo"); err != nil || pause != busyPause {
			w.t.Errorf("during the comparison the object is read again after %s, %v", pause, err)
		}
	}
	w.drift, w.driftErr = found, nil
	for range 3 {
		w.follow()
	}
	if w.decisions != 2 {
		w.t.Errorf("FollowSource ran %d times, want once to begin the comparison and once to read it", w.decisions)
	}
}

func (w *objectWorld) wantsDrift(status metav1.ConditionStatus, reason, message string) {
	w.t.Helper()
	c := meta.FindStatusCondition(w.object.Status.Conditions, conditionDrifted)
	if c == nil || c.Status != status || c.Reason != reason || !strings.Contains(c.Message, message) {
		w.t.Errorf("the condition is %+v, want %s, %s, %q", c, status, reason, message)
	}
	w.wants(metav1.ConditionTrue, reasonApplied, "created", 1)
}

func TestDriftOfObjects(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	w.now, w.decisions = w.now.Add(59*time.Minute), 0
	w.follow()
	if c := meta.FindStatusCondition(w.object.Status.Conditions, conditionDrifted); c != nil || w.decisions > 0 {
		t.Errorf("before the first comparison there is %+v, and FollowSource ran %d times", c, w.decisions)
	}
	closed := driftplan.Difference{Where: "listener demo-api", What: "does not admit 192.0.2.0/24", Remedy: driftplan.RemedyApply, Correctable: true}
	w.compares(wire.DriftReport{})
	w.wantsDrift(metav1.ConditionFalse, reasonNoDifference, "")
	w.compares(wire.DriftReport{Differences: []driftplan.Difference{closed}})
	w.wantsDrift(metav1.ConditionTrue, reasonDifferences, "listener demo-api: does not admit 192.0.2.0/24 (ichor apply -f FILE); ")
	if n := strings.Count(strings.Join(w.events, " "), conditionDrifted); n != 1 {
		t.Errorf("of the drift there are %d events: %v", n, w.events)
	}
	w.compares(wire.DriftReport{Unknown: []string{"node n: no answer"}})
	w.wantsDrift(metav1.ConditionUnknown, reasonNotCompared, "node n: no answer")

	// What was found counts for the former spec.
	w.apply(w.spec(largerMax))
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 2)
	if c := meta.FindStatusCondition(w.object.Status.Conditions, conditionDrifted); c != nil {
		t.Errorf("while the cluster is changed there is %+v", c)
	}
}
