package controller

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/health"
)

func TestObjectsHaveTheConditionsOfTheirClusters(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.created()
	since := w.now.Add(time.Minute).Truncate(time.Second)
	later := func(all ...health.Condition) *metav1.Condition {
		w.now, w.conditions = w.now.Add(idlePause), all
		w.follow()
		w.wants(metav1.ConditionTrue, reasonApplied, "created", 1)
		return meta.FindStatusCondition(w.object.Status.Conditions, string(health.VolumesReady))
	}
	failed := health.Condition{
		Type: health.VolumesReady, Status: health.False, Reason: health.VolumeFailed, Message: "it is gone", Remedy: "mend it", Since: since,
	}
	if c := later(failed); c == nil || c.Status != metav1.ConditionFalse || c.Reason != "VolumeFailed" || c.Message != "it is gone; mend it" ||
		!c.LastTransitionTime.Time.Equal(since) {
		t.Errorf("with a fault: %+v", c)
	}
	if c := later(health.Condition{Type: health.VolumesReady, Status: health.True, Reason: health.AsExpected}); c == nil || c.Status != metav1.ConditionTrue {
		t.Errorf("after its end: %+v", c)
	}
	if c := later(health.OfCluster(nil, false)...); c != nil {
		t.Errorf("without an answer of the groups: %+v", c)
	}
}
