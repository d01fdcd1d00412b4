package workflows

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/workflows/api"
)

// A group shows the holds that its watch has seen until that sees them no more.
func TestGroupShowsLeftHolds(t *testing.T) {
	w := newFakeWorld()
	in := scalable(1, 0, 5)
	in.CloudContext.Timing.Reconcile = 0
	left := []live.LeftHold{{Node: "demo-worker-a", Holder: cluster.RepairID("demo")}}
	next := func(want, then []live.LeftHold) act {
		return func(env *testsuite.TestWorkflowEnvironment) {
			s := status(t, env)
			if diff := cmp.Diff(want, s.Holds); diff != "" || s.HoldsSeen.IsZero() != (want == nil) {
				t.Errorf("seen at %s (-want +got):\n%s", s.HoldsSeen, diff)
			}
			w.change(func() { w.leftHolds = then })
		}
	}
	runGroup(t, w, in, map[time.Duration]act{
		1 * time.Hour: next(nil, left),
		4 * time.Hour: next(left, nil),
		7 * time.Hour: next(nil, nil),
		8 * time.Hour: end(demoRef),
	})
}

// An apply would wait for the Kubernetes API of a cluster that has no control plane.
func TestNoControlPlaneIsRefused(t *testing.T) {
	for name, tc := range map[string]struct {
		planes, failed int
		failure        *api.Failure
		refused        bool
	}{
		"none":                      {refused: true},
		"all have failed":           {planes: 3, failed: 3, refused: true},
		"two have failed":           {planes: 3, failed: 2},
		"the cloud does not answer": {failure: &api.Failure{Message: "no answer"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(tc.planes, 1, v13, v13)
			for _, n := range f.nodes[:tc.failed] {
				n.phase = api.MemberFailed
			}
			f.trouble = func(r *api.GroupReport) { r.Failure = tc.failure }
			_, err := f.apply(t, api.ApplyInput{}, nil)
			if refused := err != nil && strings.Contains(err.Error(), "ichor restore demo"); refused != tc.refused {
				t.Errorf("error %v", err)
			}
		})
	}
}
