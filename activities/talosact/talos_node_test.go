package talosact_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestInstallTalos(t *testing.T) {
	lost, absent := fault.New(fault.Ambiguous, "install", "the stream broke"), fault.New(fault.NotFound, "install", "pull it first")
	for _, tc := range []struct {
		name  string
		errs  []error
		want  fault.Kind
		calls int
	}{
		{name: "installs", calls: 1},
		{
			name: "waits for an earlier attempt", errs: []error{fault.New(fault.Conflict, "install", "busy"), fault.New(fault.Conflict, "install", "busy")},
			calls: 3,
		},
		{name: "image was cleared away", errs: []error{fault.New(fault.NotFound, "install", "pull it first"), nil}, calls: 2},
		{name: "image cannot be had", errs: []error{
			fault.New(fault.NotFound, "install", "pull it first"),
			fault.New(fault.Invalid, "pull", "there is no image"),
		}, want: fault.Invalid, calls: 1},
		{name: "no answer at first", errs: []error{fault.New(fault.Unavailable, "dial", "refused")}, calls: 2},
		{name: "asks again after a lost answer", errs: []error{lost, lost}, calls: 3},
		{name: "a damaged image, twice", errs: []error{lost, absent, nil, lost, absent, nil}, calls: 5},
		{name: "never an exit code", errs: []error{lost, lost, lost}, want: fault.Unsafe, calls: 3},
		{name: "refused for its version", errs: []error{fault.New(fault.Unsafe, "install", "exit code 4")}, want: fault.Unsafe, calls: 1},
		{name: "no such image", errs: []error{fault.New(fault.Invalid, "install", "exit code 2")}, want: fault.Invalid, calls: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			s.Hook = func(method, _ string, after bool) error {
				if after || method == "facts" || len(tc.errs) == 0 {
					return nil
				}
				err := tc.errs[0]
				tc.errs = tc.errs[1:]
				return err
			}
			_, err := fixture.Act(t, s.Activities().InstallTalos, talosact.InstallInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Image: "img"})
			fixture.WantType(t, err, tc.want)
			if got := s.Count("install img"); got != tc.calls {
				t.Errorf("%d calls, want %d", got, tc.calls)
			}
		})
	}
	t.Run("busy for ever", func(t *testing.T) {
		s := fixture.New()
		s.Hook = func(method, _ string, _ bool) error {
			if method == "facts" {
				return nil
			}
			return fault.New(fault.Conflict, "install", "busy")
		}
		_, err := fixture.Act(t, s.Activities().InstallTalos, talosact.InstallInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Image: "img"})
		fixture.WantType(t, err, fault.NotYet, "an installer is already running")
	})
}

func TestPullImages(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	stage := wire.PinnedStage{Spec: s.Rec.Spec, SpecDigest: "x", Pinned: s.Rec.Pinned}
	fixture.WantType(t, fixture.Do(t, u.PullImage, talosact.PullImageInput{
		NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Image: "installer", Space: live.SystemImage,
	}), "")
	fixture.WantType(t, fixture.Do(t, u.PullComponentImages, talosact.PullComponentsInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Stage: stage}),
		"")
	fixture.WantType(t, fixture.Do(t, u.PullComponentImages, talosact.PullComponentsInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Stage: stage}),
		"")
	want := []string{
		"pull installer system 192.0.2.11",
		"pull kubelet:v1.35.1-slim system 192.0.2.11",
		"pull kubelet:v1.35.1-slim system 192.0.2.1",
		"pull api:v1.35.1 kubernetes 192.0.2.1", "pull cm:v1.35.1 kubernetes 192.0.2.1", "pull sched:v1.35.1 kubernetes 192.0.2.1",
	}
	if diff := cmp.Diff(want, s.Calls); diff != "" {
		t.Error(diff)
	}
	s.Hook = func(string, string, bool) error { return fault.New(fault.Invalid, "pull", "there is no image") }
	fixture.WantType(t, fixture.Do(t, u.PullImage, talosact.PullImageInput{
		NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Image: "none", Space: live.SystemImage,
	}), fault.Invalid)
}

// TestSilentRollback checks that a return of the boot loader to the old system is an error, though
// the node is ready.
func TestSilentRollback(t *testing.T) {
	want := plan.Versions{Talos: "v1.14.1", Schematic: fixture.SchematicB}
	in := talosact.WaitBootedInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: "boot-0", Want: want}
	for _, tc := range []struct {
		name  string
		facts func(*live.NodeFacts)
		want  fault.Kind
		words []string
	}{
		{name: "as wanted", facts: func(f *live.NodeFacts) { f.Version, f.Schematic = want.Talos, want.Schematic }},
		{
			name: "old version", facts: func(*live.NodeFacts) {}, want: fault.Unsafe,
			words: []string{"demo-worker-1", "booted the old slot: runs v1.13.5 with schematic aaaaaaaaaaaa, wanted v1.14.1 with schematic bbbbbbbbbbbb"},
		},
		{name: "old schematic", facts: func(f *live.NodeFacts) { f.Version = want.Talos }, want: fault.Unsafe, words: []string{"booted the old slot"}},
		{name: "the same boot", facts: func(f *live.NodeFacts) { f.BootID = "boot-0" }, want: fault.NotYet, words: []string{"has not rebooted"}},
		{
			name: "old and not ready", facts: func(f *live.NodeFacts) { f.Ready, f.Unmet = false, []string{"services: kubelet"} }, want: fault.NotYet,
			words: []string{"not ready: services: kubelet"},
		},
		{
			name: "schematic not told", facts: func(f *live.NodeFacts) { f.Version, f.Schematic = want.Talos, "" }, want: fault.NotYet,
			words: []string{"does not report its schematic"},
		},
		{
			name: "lost its state", facts: func(f *live.NodeFacts) { *f = live.NodeFacts{Stage: "maintenance"} }, want: fault.NotYet,
			words: []string{"maintenance mode"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			n := s.Nodes[fixture.Workers[0].Node.Address]
			n.Facts.BootID = "boot-1"
			tc.facts(&n.Facts)
			out, err := fixture.Act(t, s.Activities().WaitBooted, in)
			fixture.WantType(t, err, tc.want, tc.words...)
			if tc.want == "" && (out.Talos != want.Talos || !out.NodeReady || out.BootID != "boot-1" || out.Kubelet != "v1.35.1") {
				t.Errorf("got %+v", out)
			}
		})
	}
	t.Run("no boot was needed", func(t *testing.T) {
		in := in
		in.BootID = ""
		_, err := fixture.Act(t, fixture.New().Activities().WaitBooted, in)
		fixture.WantType(t, err, fault.NotYet, "it runs v1.13.5")
	})
}

func TestWaitBootedWaitsForTheNode(t *testing.T) {
	in := talosact.WaitBootedInput{
		NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: "boot-0", Want: plan.Versions{Talos: "v1.13.5"}, Stable: 10 * time.Millisecond,
	}
	away := fault.New(fault.Unavailable, "dial", "refused")
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster)
		want  fault.Kind
		words []string
	}{
		{name: "comes back", set: func(s *fixture.Cluster) {
			checks := 0
			s.Hook = func(string, string, bool) error {
				if checks++; checks < 5 {
					return away
				}
				return nil
			}
		}},
		{
			name: "never back", set: func(s *fixture.Cluster) { s.Hook = func(string, string, bool) error { return away } }, want: fault.Unavailable,
			words: []string{"its machine API does not answer"},
		},
		{
			name: "no Node object", set: func(s *fixture.Cluster) { delete(s.ObjectsOf, "demo-worker-1") }, want: fault.NotYet,
			words: []string{"has no Node object"},
		},
		{name: "node not Ready", set: func(s *fixture.Cluster) {
			s.ObjectsOf["demo-worker-1"].Ready, s.ObjectsOf["demo-worker-1"].Reason = false, "no CNI"
		}, want: fault.NotYet, words: []string{"not Ready: no CNI"}},
		{
			name: "Kubernetes away", set: func(s *fixture.Cluster) { s.KubeErr = fault.New(fault.Unavailable, "read node", "refused") },
			want:  fault.Unavailable,
			words: []string{activities.APISilent},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			s.Nodes[fixture.Workers[0].Node.Address].Facts.BootID = "boot-1"
			tc.set(s)
			_, err := fixture.Act(t, s.Activities().WaitBooted, in)
			fixture.WantType(t, err, tc.want, tc.words...)
		})
	}
}

// TestStable checks that the time starts again after an interruption.
func TestStable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := attempt.Stable{Need: 10 * time.Second}
		check := func(want bool) {
			t.Helper()
			if done, saw := s.Holds(); done != want {
				t.Errorf("done is %v: %s", done, saw)
			}
		}
		check(false)
		time.Sleep(9 * time.Second)
		check(false)
		s.Broken()
		time.Sleep(9 * time.Second)
		check(false)
		time.Sleep(10 * time.Second)
		check(true)
	})
	if done, _ := (&attempt.Stable{}).Holds(); !done {
		t.Error("nothing to hold for is not enough")
	}
}

func TestWaitBootedUntilItIsStable(t *testing.T) {
	s := fixture.New()
	s.Nodes[fixture.Workers[0].Node.Address].Facts.BootID = "boot-1"
	_, err := fixture.Act(t, s.Activities().WaitBooted,
		talosact.WaitBootedInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: "boot-0", Stable: time.Hour})
	fixture.WantType(t, err, fault.NotYet, "healthy for", "of 1h0m0s")
}

// A control plane pulls the etcd image of its next Talos version before it boots that.
func TestPullImageWithEtcd(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	for _, target := range []wire.UpgradeTarget{fixture.Planes[0], fixture.Workers[0]} {
		fixture.WantType(t, fixture.Do(t, u.PullImage, talosact.PullImageInput{
			NodeWorkInput: fixture.WorkOn(target), Image: "factory/installer:v1.14.1", Space: live.SystemImage,
		}), "")
	}
	fixture.WantType(t, fixture.Do(t, u.PullImage, talosact.PullImageInput{
		NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), Image: "factory/installer:v1.14.0", Space: live.SystemImage,
	}), "")
	if s.Count("pull") != 4 || s.Count("pull registry:5000/etcd:v3 system 192.0.2.1") != 1 {
		t.Errorf("pulled %v", s.Calls)
	}
}
