package manifestact_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

var (
	proxy   = live.WorkloadRef{Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}
	coreDNS = live.WorkloadRef{Kind: "Deployment", Namespace: "kube-system", Name: "coredns"}
)

// Objects that Talos does not render any more, that were deleted in the cluster, or that belong to
// another tool are reported and not changed.
func TestSyncBootstrapManifests(t *testing.T) {
	s := fixture.NewRendering()
	s.Reach(t, fixture.Planes[1], fixture.Planes[2])
	s.Nodes[fixture.Planes[1].Node.Address].Facts.Version = "v1.13.4" // was left out when Talos was upgraded
	s.OnBootstrap = func(manifest string, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
		if !strings.HasPrefix(manifest, "objects by demo-cp-3") || opts.DryRun || opts.Images != nil {
			t.Errorf("applied %q with %+v", manifest, opts)
		}
		return fixture.SomeChanges(), nil
	}
	got, err := fixture.Act(t, s.Activities().SyncBootstrapManifests, manifestact.SyncBootstrapInput{Ref: fixture.Ref, Nodes: fixture.Planes})
	fixture.WantType(t, err, "")
	want := wire.SyncBootstrapResult{
		Node: "demo-cp-3", Created: []string{"Secret kube-system/bootstrap-token"}, Changed: []string{proxy.String()}, Unchanged: 3,
		Kept:   []string{"Deployment kube-system/coredns: spec.replicas: set by kubectl"},
		Absent: []string{"DaemonSet kube-system/kube-flannel"}, Foreign: []string{"Deployment kube-system/dns"}, Left: []string{"ConfigMap kube-system/old"},
		Workloads: []live.WorkloadRef{proxy, coreDNS},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestSyncBootstrapManifestsIsBounded(t *testing.T) {
	s := fixture.NewRendering()
	s.Reach(t, fixture.Planes...)
	s.OnBootstrap = func(string, live.BootstrapOptions) ([]live.ObjectChange, error) {
		var out []live.ObjectChange
		for i := range 1000 {
			out = append(out, live.ObjectChange{Kind: "ConfigMap", Name: fmt.Sprint("c", i), Change: live.ChangeCreated})
		}
		return out, nil
	}
	got, err := fixture.Act(t, s.Activities().SyncBootstrapManifests, manifestact.SyncBootstrapInput{Ref: fixture.Ref, Nodes: fixture.Planes})
	fixture.WantType(t, err, "")
	if len(got.Created) != wire.MostNames+1 || got.Created[wire.MostNames] != "and 950 more" {
		t.Errorf("%d names, the last %q", len(got.Created), got.Created[len(got.Created)-1])
	}
}

func TestSyncBootstrapManifestsThatCannot(t *testing.T) {
	for _, tc := range []struct {
		name  string
		set   func(*testing.T, *fixture.Rendering)
		want  fault.Kind
		words []string
		why   string
	}{
		{
			name: "no node has the record's config", set: func(*testing.T, *fixture.Rendering) {},
			why: "no control plane has the record's config and Talos: demo-cp-1, demo-cp-2, demo-cp-3",
		},
		{
			name: "no answer", set: func(_ *testing.T, s *fixture.Rendering) {
				for _, n := range s.Nodes {
					n.Err = fault.New(fault.Unavailable, "dial", "refused")
				}
			}, want: fault.Unavailable, words: []string{"ask demo-cp-3", "refused"},
		},
		{
			name: "one that could tell does not answer", set: func(_ *testing.T, s *fixture.Rendering) {
				s.Nodes[fixture.Planes[1].Node.Address].Err = fault.New(fault.Unavailable, "dial", "refused")
			}, want: fault.Unavailable, words: []string{"ask demo-cp-2"},
		},
		{
			name: "not rendered yet", set: func(t *testing.T, s *fixture.Rendering) {
				s.Reach(t, fixture.Planes...)
				s.Rendered = ""
			}, want: fault.NotYet, words: []string{"rendered none"},
		},
		{
			name: "refused by the API", set: func(t *testing.T, s *fixture.Rendering) {
				s.Reach(t, fixture.Planes...)
				s.OnBootstrap = func(string, live.BootstrapOptions) ([]live.ObjectChange, error) {
					return fixture.SomeChanges(), fault.New(fault.Invalid, "apply bootstrap manifests", "1 of 9 objects: field is immutable")
				}
			}, want: fault.Invalid, words: []string{"field is immutable"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.NewRendering()
			s.OnBootstrap = func(string, live.BootstrapOptions) ([]live.ObjectChange, error) {
				t.Error("something was applied")
				return nil, nil
			}
			tc.set(t, s)
			got, err := fixture.Act(t, s.Activities().SyncBootstrapManifests, manifestact.SyncBootstrapInput{Ref: fixture.Ref, Nodes: fixture.Planes})
			fixture.WantType(t, err, tc.want, tc.words...)
			if d := cmp.Diff(wire.SyncBootstrapResult{Reason: tc.why}, got); d != "" {
				t.Error(d)
			}
		})
	}
}

func TestWaitRollout(t *testing.T) {
	short := fault.New(fault.NotYet, "wait for it", "1 of 3 pods are available")
	away := fault.New(fault.Unavailable, "wait for it", "refused")
	for _, tc := range []struct {
		name   string
		checks []error
		want   fault.Kind
		words  []string
	}{
		{name: "at once"},
		{name: "after a while", checks: []error{short, away, nil}},
		{
			name: "never", checks: []error{short}, want: fault.NotYet,
			words: []string{"rollout of bootstrap manifests", "DaemonSet kube-system/kube-proxy: 1 of 3 pods are available"},
		},
		{name: "API away", checks: []error{away}, want: fault.Unavailable, words: []string{"refused"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.NewRendering()
			s.Rollouts = map[live.WorkloadRef][]error{proxy: tc.checks}
			err := fixture.Do(t, s.Activities().WaitRollout, manifestact.WaitRolloutInput{Ref: fixture.Ref, Workloads: []live.WorkloadRef{coreDNS, proxy}})
			fixture.WantType(t, err, tc.want, tc.words...)
		})
	}
}

// The endpoints of the API must change after the last new kube-proxy has written its rules.
func TestWaitRolloutTouchesTheEndpointsOfTheAPI(t *testing.T) {
	short, denied := fault.New(fault.NotYet, "wait for it", "1 of 3 pods are available"), fault.New(fault.Invalid, "annotate", "a webhook denies it")
	for name, tc := range map[string]struct {
		workload live.WorkloadRef
		checks   []error
		answer   error
		touches  int
	}{
		"during and after the rollout": {proxy, []error{short, short, nil}, nil, 3 + manifestact.LateTouches},
		"not for other workloads":      {coreDNS, []error{short, nil}, nil, 0},
		"a refusal is no failure":      {proxy, []error{short, nil}, denied, 2},
		"no answer is no refusal":      {proxy, nil, fault.New(fault.Unavailable, "annotate", "no answer"), 1 + manifestact.LateTouches},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := fixture.NewRendering()
			s.Rollouts, s.TouchErr = map[live.WorkloadRef][]error{tc.workload: tc.checks}, tc.answer
			fixture.WantType(t,
				fixture.Do(t, s.Activities().WaitRollout, manifestact.WaitRolloutInput{Ref: fixture.Ref, Workloads: []live.WorkloadRef{tc.workload}}), "")
			if s.Touches != tc.touches {
				t.Errorf("%d changes, want %d", s.Touches, tc.touches)
			}
		})
	}
	t.Run("the time ends after the rollout", func(t *testing.T) {
		t.Parallel()
		u := fixture.NewRendering().Activities()
		u.Manifests.Timing.Poll = 24 * time.Hour // no time for a second check
		fixture.WantType(t, fixture.Do(t, u.WaitRollout, manifestact.WaitRolloutInput{Ref: fixture.Ref, Workloads: []live.WorkloadRef{proxy}}), "")
	})
	t.Run("a refusal is named", func(t *testing.T) {
		t.Parallel()
		s := fixture.NewRendering()
		s.Rollouts, s.TouchErr = map[live.WorkloadRef][]error{proxy: {short}}, denied
		err := fixture.Do(t, s.Activities().WaitRollout, manifestact.WaitRolloutInput{Ref: fixture.Ref, Workloads: []live.WorkloadRef{proxy}})
		fixture.WantType(t, err, fault.NotYet, "a webhook denies it")
	})
}

// The worker's log says when the last annotation has not arrived, since kube-proxy may then lack its rules.
func TestWaitRolloutWarnsOfALostAnnotation(t *testing.T) {
	for name, tc := range map[string]struct {
		answer error
		poll   time.Duration
		warns  bool
	}{
		"arrived":      {},
		"no answer":    {answer: fault.New(fault.Unavailable, "annotate", "no answer"), warns: true},
		"refused":      {answer: fault.New(fault.Invalid, "annotate", "a webhook denies it"), warns: true},
		"time is over": {poll: 24 * time.Hour, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := fixture.NewRendering()
				s.TouchErr = tc.answer
				k := s.Activities().Manifests
				k.Timing.Poll = tc.poll
				var warnings bytes.Buffer
				var suite testsuite.WorkflowTestSuite
				suite.SetLogger(log.NewStructuredLogger(slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))))
				env := suite.NewTestActivityEnvironment()
				env.RegisterActivity(k.WaitRollout)
				_, err := env.ExecuteActivity(k.WaitRollout, manifestact.WaitRolloutInput{Ref: fixture.Ref, Workloads: []live.WorkloadRef{proxy}})
				if err != nil || (warnings.Len() > 0) != tc.warns {
					t.Errorf("%v, with the warnings %q", err, &warnings)
				}
			})
		})
	}
}
