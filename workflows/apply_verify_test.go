package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// settled returns a fleet whose record has the wanted spec.
func settled() *fakeFleet {
	f := newFleet(3, 2, v13, v13)
	f.record.SpecDigest = fakeDigest(f.spec(v13))
	return f
}

func TestApplyComparesAfterwards(t *testing.T) {
	missing := []driftplan.Difference{{Where: "ConfigMap a", What: "is missing"}}
	short := []driftplan.Difference{{Where: "group worker", What: "2 machines, fewer than its min of 3"}}
	scaled := []driftplan.Difference{{Where: "Deployment web", What: "differs in spec.replicas", Tolerated: true, Manifest: "cni"}}
	for name, tc := range map[string]struct {
		prepare func(*fakeFleet, *api.ApplyInput)
		says    string // empty if the spec is met
	}{
		"nothing differs": {prepare: func(*fakeFleet, *api.ApplyInput) {}},
		"an object is missing": {
			func(f *fakeFleet, _ *api.ApplyInput) { f.drift.objects.Differences = missing }, `"demo" does not match its spec: ConfigMap a: is missing`,
		},
		"no answer": {
			func(f *fakeFleet, _ *api.ApplyInput) { f.silent = fault.New(fault.Unavailable, "compare", "no answer") },
			"could not be compared with its spec: not known: the cloud",
		},
		"a node falls silent": {
			func(f *fakeFleet, _ *api.ApplyInput) {
				f.drift.objects.Differences = missing
				f.drift.compared = func() { f.drift.objects.Differences, f.out["demo-worker-01"] = nil, true }
			}, "not known: node demo-worker-01: no answer",
		},
		"a difference passes": {prepare: func(f *fakeFleet, _ *api.ApplyInput) {
			f.drift.objects.Differences, f.drift.compared = missing, func() { f.drift.objects.Differences = nil }
		}},
		"a group grows to its min": {prepare: func(f *fakeFleet, in *api.ApplyInput) {
			in.Spec.NodeGroups[0].Name, in.Spec.NodeGroups[0].Min = "worker", 3
			f.drift.cloud.Differences, f.drift.grows = short, func() { f.drift.cloud.Differences = nil }
		}},
		"a group cannot grow":      {func(f *fakeFleet, _ *api.ApplyInput) { f.drift.cloud.Differences = short }, "fewer than its min"},
		"a controller sets fields": {prepare: func(f *fakeFleet, _ *api.ApplyInput) { f.drift.objects.Differences = scaled }},
		"more of those than are listed": {prepare: func(f *fakeFleet, _ *api.ApplyInput) {
			f.drift.objects.Omitted, f.drift.objects.OmittedTolerated = 2, 2
		}},
		"others are not listed": {func(f *fakeFleet, _ *api.ApplyInput) { f.drift.objects.Omitted = 2 }, "2 more differences"},
		"a changed object is changed back": {
			func(f *fakeFleet, in *api.ApplyInput) {
				in.Spec.Manifests = []cluster.Manifest{{Name: "cni", Source: cluster.Source{Ref: "new", SHA256: strings.Repeat("a", 64)}}}
				f.drift.objects.Differences = scaled
			}, "differs in spec.replicas",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, in := settled(), api.ApplyInput{Cluster: demoSpec()}
			tc.prepare(f, &in)
			out, err := runFleet[api.ApplyResult](t, f, cluster.LifecycleID("demo"), apply.ApplyCluster, in, nil)
			met := tc.says == ""
			if err != nil || out.IsMet() != met || out.Unchanged != met || !strings.Contains(out.Message, tc.says) ||
				strings.Contains(out.Message, "up to date") != met {
				t.Errorf("%q, %+v, %q, %v", out.Message, out.Differences, out.Unknown, err)
			}
		})
	}
}

// A source would try again what completes with differences.
func TestCancelEndsTheComparison(t *testing.T) {
	f := settled()
	f.drift.objects.Differences = []driftplan.Difference{{Where: "ConfigMap a", What: "is missing"}}
	_, err := runFleet[api.ApplyResult](t, f, cluster.LifecycleID("demo"), apply.ApplyCluster, api.ApplyInput{Cluster: demoSpec()},
		map[time.Duration]act{time.Second: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
	if !temporal.IsCanceledError(err) {
		t.Errorf("it ends with %v", err)
	}
}

// A node was rolled back after the comparison that a source acts on.
func TestCorrectionChangesNoNode(t *testing.T) {
	f := settled()
	f.nodes[3].Kubelet = "v1.35.1"
	_, err := f.apply(t, api.ApplyInput{DriftOnly: true}, nil)
	if runbook.KindOf(err) != fault.Conflict || !strings.Contains(runbook.MessageOf(err), "drift correction does not change nodes") || len(f.log) > 0 {
		t.Errorf("%v, %v", err, f.log)
	}
	f = settled()
	f.drift.nodes = []string{"demo-worker-01"}
	if out, err := f.apply(t, api.ApplyInput{DriftOnly: true}, nil); err != nil || !slices.Equal(out.Corrected, []string{"node demo-worker-01"}) {
		t.Errorf("a label: %+v, %v", out, err)
	}
}
