package controller

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func (w *objectWorld) label(labels map[string]string) {
	w.t.Helper()
	w.object.Labels = labels
	w.changed()
	w.follow()
}

func (w *objectWorld) wantsLabels(want map[string]string) {
	w.t.Helper()
	rec, _, err := w.sources.Record(w.t.Context(), "demo")
	if diff := cmp.Diff(want, rec.Labels); err != nil || diff != "" {
		w.t.Errorf("the labels of the record (%v):\n%s", err, diff)
	}
}

func TestObjectGivesItsLabels(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.apply(w.spec())
	w.label(map[string]string{"env": "test"})
	w.ends(source.RunOutcome{Message: "created"})
	w.follow()
	w.wantsLabels(map[string]string{"env": "test"})
	if labels := w.applied[0].Metadata.Labels; labels != nil {
		t.Errorf("the run got %v, which older workers refuse", labels)
	}

	decisions := w.decisions
	w.label(map[string]string{
		"env": "test", "helm.sh/chart": "fleet-1.2.0", "app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/instance": "fleet",
		"kustomize.toolkit.fluxcd.io/name": "fleet", "argocd.argoproj.io/instance": "fleet", "applyset.kubernetes.io/part-of": "a",
	})
	if w.decisions != decisions {
		t.Error("labels of tools have started a sync")
	}

	w.apply(w.spec(largerMax))
	w.follow()
	w.ends(source.RunOutcome{Kind: fault.Invalid, Message: "no such flavor"})
	w.follow()
	own := map[string]string{"env": "prod", "overwhelm.sh/team": "shop"}
	w.label(own)
	w.wantsLabels(own)
	w.apply(w.spec(largerMax), suspend+"=true")
	w.label(nil)
	w.wantsLabels(nil)
	if len(w.applied) != 2 {
		t.Errorf("the cluster was changed %d times, want 2", len(w.applied))
	}
}

func TestObjectLabelsNoClusterOfOthers(t *testing.T) {
	w := newObjectWorld(t, allowed)
	w.record(cluster.PhaseReady, cluster.Cluster{Spec: w.spec()})
	w.apply(w.spec())
	w.label(map[string]string{"env": "prod"})
	w.wantsLabels(nil)
	w.sources.settings.Adopt = []string{"demo"}
	w.follow()
	w.wants(metav1.ConditionUnknown, reasonApplying, "", 1)
	w.wantsLabels(map[string]string{"env": "prod"})
}
