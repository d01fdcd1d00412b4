package kubeact_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestHoldAndReleaseNode(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	work := fixture.WorkOn(fixture.Workers[0])
	fixture.WantType(t, fixture.Do(t, u.HoldNode, kubeact.HoldNodeInput{NodeWorkInput: work, Cordon: true}), "")
	fixture.WantType(t, fixture.Do(t, u.ReleaseNode, work), "")
	want := []string{"hold demo-worker-1 cluster/demo/node/demo-worker-1 true", "release demo-worker-1 cluster/demo/node/demo-worker-1"}
	if diff := cmp.Diff(want, s.Held); diff != "" {
		t.Error(diff)
	}
	s.KubeErr = fault.New(fault.Conflict, "hold", "held by another")
	fixture.WantType(t, fixture.Do(t, u.HoldNode, kubeact.HoldNodeInput{NodeWorkInput: work}), fault.Conflict, "held by another")
}

func TestDrainForWork(t *testing.T) {
	web := live.RemainingPod{Namespace: "apps", Name: "web", Why: "The disruption budget web needs 2 healthy pods and has 2 currently"}
	for _, tc := range []struct {
		name   string
		rounds [][]live.RemainingPod
		err    error
		want   fault.Kind
		words  []string
	}{
		{name: "empties in rounds", rounds: [][]live.RemainingPod{{web, web}, {web}, {}}},
		{
			name: "PDB deadlock", rounds: [][]live.RemainingPod{{web}}, want: fault.NotYet,
			words: []string{"drain node demo-worker-1", "apps/web: The disruption budget web"},
		},
		{name: "options forbid", err: fault.New(fault.Invalid, "drain", "apps/bare has no controller"), want: fault.Invalid, words: []string{"apps/bare"}},
		{name: "node gone", err: fault.New(fault.NotFound, "drain", "no such node")},
		{name: "API away", err: fault.New(fault.Unavailable, "drain", "refused"), want: fault.Unavailable},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			s.Rounds, s.DrainErr = tc.rounds, tc.err
			opts := cluster.DrainOptions{Force: true, GraceSeconds: -1}
			_, err := fixture.Act(t, s.Activities().DrainForWork,
				kubeact.DrainForWorkInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Options: opts})
			fixture.WantType(t, err, tc.want, tc.words...)
			for _, got := range s.Options {
				if !cmp.Equal(got, opts) {
					t.Errorf("drained with %+v", got)
				}
			}
		})
	}
}

func TestWaitComponent(t *testing.T) {
	for _, tc := range []struct {
		name      string
		component string
		set       func(*fixture.Cluster)
		want      fault.Kind
		words     []string
	}{
		{name: "pod", component: "kube-apiserver", set: func(s *fixture.Cluster) {
			s.Pods["demo-cp-1 kube-apiserver"] = live.StaticPod{Version: "v1.36.2", Ready: true}
		}},
		{name: "old pod", component: "kube-apiserver", set: func(s *fixture.Cluster) {
			s.Pods["demo-cp-1 kube-apiserver"] = live.StaticPod{Version: "v1.35.1", Ready: true}
		}, want: fault.NotYet, words: []string{"it runs v1.35.1 instead of v1.36.2"}},
		{
			name: "pod not ready", component: "kube-scheduler",
			set:  func(s *fixture.Cluster) { s.Pods["demo-cp-1 kube-scheduler"] = live.StaticPod{Version: "v1.36.2"} },
			want: fault.NotYet, words: []string{"not ready"},
		},
		{name: "no pod", component: "kube-scheduler", want: fault.NotYet, words: []string{"it has no pod"}},
		{name: "kubelet", component: "kubelet", set: func(s *fixture.Cluster) { s.ObjectsOf["demo-cp-1"].Version = "v1.36.2" }},
		{name: "old kubelet", component: "kubelet", want: fault.NotYet, words: []string{"it runs v1.35.1"}},
		{
			name: "kubelet not Ready", component: "kubelet", set: func(s *fixture.Cluster) {
				*s.ObjectsOf["demo-cp-1"] = live.KubeNode{Version: "v1.36.2", Reason: "no CNI"}
			},
			want: fault.NotYet, words: []string{"not Ready: no CNI"},
		},
		{
			name: "API away", component: "kubelet", set: func(s *fixture.Cluster) { s.KubeErr = fault.New(fault.Unavailable, "read", "refused") },
			want: fault.Unavailable,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			if tc.set != nil {
				tc.set(s)
			}
			err := fixture.Do(t, s.Activities().WaitComponent,
				kubeact.WaitComponentInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Component: tc.component, Version: "v1.36.2"})
			fixture.WantType(t, err, tc.want, tc.words...)
		})
	}
}

func TestWaitGates(t *testing.T) {
	in := kubeact.GatesInput{Ref: fixture.Ref, Gates: []upgradeplan.Gate{{Name: "shop"}, {Name: "site"}}, Node: "demo-worker-1"}
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster)
		want  fault.Kind
		words []string
	}{
		{name: "all hold"},
		{
			name: "one does not", set: func(s *fixture.Cluster) { s.Gates["site"] = fault.New(fault.NotYet, "gate site", "answers 503") }, want: fault.NotYet,
			words: []string{"gate site", "answers 503"},
		},
		{
			name: "cannot be evaluated", set: func(s *fixture.Cluster) { s.Gates["shop"] = fault.New(fault.Invalid, "gate shop", "no such field") },
			want: fault.Invalid,
		},
		{
			name: "node not Ready", set: func(s *fixture.Cluster) { s.ObjectsOf["demo-worker-1"].Ready = false }, want: fault.NotYet,
			words: []string{"demo-worker-1: its node is not Ready"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			if tc.set != nil {
				tc.set(s)
			}
			fixture.WantType(t, fixture.Do(t, s.Activities().WaitGates, in), tc.want, tc.words...)
		})
	}
	fixture.WantType(t, fixture.Do(t, fixture.New().Activities().WaitGates, kubeact.GatesInput{Ref: fixture.Ref}), "")
}

func TestLeaseMember(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	in := activities.LeaseInput{Ref: fixture.Ref, Group: "worker", Machine: "w1", Holder: "h", RequestID: "r"}
	s.Leases = func(got activities.LeaseInput) (activities.LeaseResult, error) {
		if want := in; strings.HasPrefix(got.RequestID, "r-") {
			want.RequestID = got.RequestID
			if got != want {
				t.Errorf("asked %+v", got)
			}
		} else {
			t.Errorf("the request's id is %q", got.RequestID)
		}
		return activities.LeaseResult{Held: true}, nil
	}
	out, err := fixture.Act(t, u.LeaseMember, in)
	fixture.WantType(t, err, "")
	if !out.Held {
		t.Error("not held")
	}
	s.Leases = func(activities.LeaseInput) (activities.LeaseResult, error) {
		return activities.LeaseResult{}, fault.New(fault.NotFound, "lease", "the group's workflow does not run")
	}
	_, err = fixture.Act(t, u.LeaseMember, in)
	fixture.WantType(t, err, fault.NotFound)
	in.Release = true
	_, err = fixture.Act(t, u.LeaseMember, in)
	fixture.WantType(t, err, "")
}

func TestApplyUpgradeManifests(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	before := []cluster.Manifest{s.Rec.Spec.Manifests[0], {Name: "ccm", Source: fixture.Source("m0", "s0")}}
	for range 2 {
		out, err := fixture.Act(t, u.ApplyUpgradeManifests, manifestact.ApplyUpgradeManifestsInput{Ref: fixture.Ref, Before: before})
		fixture.WantType(t, err, "")
		if d := cmp.Diff(manifestact.ApplyUpgradeManifestsResult{Applied: []string{"ccm"}, Skipped: 1}, out); d != "" {
			t.Error(d)
		}
	}
	if d := cmp.Diff([]string{"ccm=ccm", "ccm=ccm"}, s.Applied); d != "" {
		t.Error(d)
	}
	delete(s.Bodies, "m2@s2")
	_, err := fixture.Act(t, u.ApplyUpgradeManifests, manifestact.ApplyUpgradeManifestsInput{Ref: fixture.Ref})
	fixture.WantType(t, err, fault.NotFound, "read manifest ccm")
}

func TestVersionsOfImages(t *testing.T) {
	for image, want := range map[string]string{
		"ghcr.io/siderolabs/kubelet:v1.36.3":         "v1.36.3",
		"ghcr.io/siderolabs/kubelet:v1.36.3-slim":    "v1.36.3",
		"host:5000/kube-apiserver:v1.36.3@sha256:00": "v1.36.3",
		"host:5000/kube-apiserver":                   "host:5000/kube-apiserver",
		"v1.36.3":                                    "v1.36.3",
		"":                                           "",
		"registry.k8s.io/kube-scheduler:v1.37.0-rc.1": "v1.37.0-rc.1",
	} {
		if got := activities.TagOf(image); got != want {
			t.Errorf("TagOf(%q) = %q, want %q", image, got, want)
		}
	}
}
