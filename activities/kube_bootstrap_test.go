package activities

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

func (c fixtureConfigs) BootstrapImages(config secrets.Value, talos string) (cluster.BootstrapImages, error) {
	v := strings.Fields(strings.SplitN(string(config.Reveal()), "|", 2)[0])[3]
	out := cluster.BootstrapImages{Proxy: "registry:5000/kube-proxy:" + v}
	if talos == "v1.14.1" { // the one release whose defaults are known
		out.CoreDNS, out.Etcd = "registry:5000/coredns:v9", "registry:5000/etcd:v3"
	}
	return out, nil
}

// Only a bootFixture has manifests and workloads.
func (s *clusterFixture) BootstrapManifests(context.Context, secrets.Value, string) (secrets.Value, error) {
	return secrets.Value{}, fault.New(fault.NotYet, "read bootstrap manifests", "it has rendered none yet")
}

func (k fixtureKube) Bootstrap(context.Context, []byte, cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
	return nil, nil
}

func (k fixtureKube) RolledOut(context.Context, cluster.WorkloadRef) error { return nil }

func (k fixtureKube) TouchAPIEndpoints(context.Context) error { return nil }

// bootFixture is a fixture whose control planes render manifests.
type bootFixture struct {
	*clusterFixture
	rendered string
	boot     func(manifest string, opts cluster.BootstrapOptions) ([]cluster.ObjectChange, error)
	rollouts map[cluster.WorkloadRef][]error // what looks at a rollout see; the last one stays
	touches  int
	touchErr error
}

func newBootFixture() *bootFixture {
	return &bootFixture{clusterFixture: newFixture(), rendered: "objects"}
}

func (s *bootFixture) upgrades() *everything {
	u := s.clusterFixture.upgrades()
	u.Manifests.Machines, u.Preflight.Machines = s, s
	u.Clients.Machines, u.Clients.Kube = s, bootKube{fixtureKube: fixtureKube{clusterFixture: s.clusterFixture}, boot: s}
	return u
}

func (s *bootFixture) BootstrapManifests(ctx context.Context, bundle secrets.Value, address string) (out secrets.Value, err error) {
	if s.rendered == "" {
		return s.clusterFixture.BootstrapManifests(ctx, bundle, address)
	}
	err = s.node("bootstrap manifests", address, func(n *fakeNode) error {
		out = secrets.NewValue([]byte(s.rendered + " by " + n.name + " " + canary))
		return nil
	})
	return out, err
}

type bootKube struct {
	fixtureKube
	boot *bootFixture
}

func (k bootKube) Open(context.Context, cluster.Record, secrets.Value, string) (KubeAPI, error) {
	return k, nil
}

func (k bootKube) Bootstrap(_ context.Context, manifest []byte, opts cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
	if k.kubeErr != nil {
		return nil, k.kubeErr
	}
	return k.boot.boot(string(manifest), opts)
}

func (k bootKube) RolledOut(_ context.Context, w cluster.WorkloadRef) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	checks := k.boot.rollouts[w]
	if len(checks) == 0 {
		return nil
	}
	if len(checks) > 1 {
		k.boot.rollouts[w] = checks[1:]
	}
	return checks[0]
}

func (k bootKube) TouchAPIEndpoints(context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.boot.touches++
	return k.boot.touchErr
}

// reach gives the control planes the config of the record.
func (s *bootFixture) reach(t *testing.T, which ...UpgradeTarget) {
	t.Helper()
	for _, p := range which {
		r, _, err := openRenderer(t.Context(), fixtureStore{clusterFixture: s.clusterFixture}, fixtureConfigs{s.clusterFixture}, testRef, nil)
		if err != nil {
			t.Fatal(err)
		}
		config, _, err := r.config(t.Context(), p.Role, p.Group, p.Node.Name, cluster.Components{})
		if err != nil {
			t.Fatal(err)
		}
		s.nodes[p.Node.Address].facts.ConfigSHA256 = cluster.Digest(config.Reveal())
	}
}

var (
	proxy   = cluster.WorkloadRef{Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}
	coreDNS = cluster.WorkloadRef{Kind: "Deployment", Namespace: "kube-system", Name: "coredns"}
)

// someChanges returns one object for each kind of change.
func someChanges() []cluster.ObjectChange {
	object := func(version, kind, name, change string, kept ...string) cluster.ObjectChange {
		return cluster.ObjectChange{APIVersion: version, Kind: kind, Namespace: "kube-system", Name: name, Change: change, Kept: kept}
	}
	return []cluster.ObjectChange{
		object("v1", "ServiceAccount", "coredns", cluster.ChangeUnchanged),
		object("v1", "Secret", "bootstrap-token", cluster.ChangeCreated),
		object("apps/v1", "DaemonSet", "kube-proxy", cluster.ChangeChanged),
		object("apps/v1", "Deployment", "coredns", cluster.ChangeUnchanged, "spec.replicas: set by kubectl"),
		object("apps/v1", "DaemonSet", "kube-flannel", cluster.ChangeAbsent),
		object("apps/v1", "Deployment", "dns", cluster.ChangeForeign),
		object("v1", "ConfigMap", "old", cluster.ChangeLeft),
		object("example.com/v1", "Deployment", "other", cluster.ChangeUnchanged),
	}
}

// Objects that Talos does not render any more, that were deleted in the cluster, or that belong to
// another tool are reported and not changed.
func TestSyncBootstrapManifests(t *testing.T) {
	s := newBootFixture()
	s.reach(t, planes[1], planes[2])
	s.nodes[planes[1].Node.Address].facts.Version = "v1.13.4" // was left out when Talos was upgraded
	s.boot = func(manifest string, opts cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
		if !strings.HasPrefix(manifest, "objects by demo-cp-3") || opts.DryRun || opts.Images != nil {
			t.Errorf("applied %q with %+v", manifest, opts)
		}
		return someChanges(), nil
	}
	got, err := act(t, s.upgrades().SyncBootstrapManifests, SyncBootstrapInput{Ref: testRef, Nodes: planes})
	wantType(t, err, "")
	want := SyncBootstrapResult{
		Node: "demo-cp-3", Created: []string{"Secret kube-system/bootstrap-token"}, Changed: []string{proxy.String()}, Unchanged: 3,
		Kept:   []string{"Deployment kube-system/coredns: spec.replicas: set by kubectl"},
		Absent: []string{"DaemonSet kube-system/kube-flannel"}, Foreign: []string{"Deployment kube-system/dns"}, Left: []string{"ConfigMap kube-system/old"},
		Workloads: []cluster.WorkloadRef{proxy, coreDNS},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestSyncBootstrapManifestsIsBounded(t *testing.T) {
	s := newBootFixture()
	s.reach(t, planes...)
	s.boot = func(string, cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
		var out []cluster.ObjectChange
		for i := range 1000 {
			out = append(out, cluster.ObjectChange{Kind: "ConfigMap", Name: fmt.Sprint("c", i), Change: cluster.ChangeCreated})
		}
		return out, nil
	}
	got, err := act(t, s.upgrades().SyncBootstrapManifests, SyncBootstrapInput{Ref: testRef, Nodes: planes})
	wantType(t, err, "")
	if len(got.Created) != mostNames+1 || got.Created[mostNames] != "and 950 more" {
		t.Errorf("%d names, the last %q", len(got.Created), got.Created[len(got.Created)-1])
	}
}

func TestSyncBootstrapManifestsThatCannot(t *testing.T) {
	for _, tc := range []struct {
		name  string
		set   func(*testing.T, *bootFixture)
		want  fault.Kind
		words []string
		why   string
	}{
		{
			name: "no node has the record's config", set: func(*testing.T, *bootFixture) {},
			why: "no control plane has the record's config and Talos: demo-cp-1, demo-cp-2, demo-cp-3",
		},
		{
			name: "no answer", set: func(_ *testing.T, s *bootFixture) {
				for _, n := range s.nodes {
					n.err = fault.New(fault.Unavailable, "dial", "refused")
				}
			}, want: fault.Unavailable, words: []string{"ask demo-cp-3", "refused"},
		},
		{
			name: "one that could tell does not answer", set: func(_ *testing.T, s *bootFixture) {
				s.nodes[planes[1].Node.Address].err = fault.New(fault.Unavailable, "dial", "refused")
			}, want: fault.Unavailable, words: []string{"ask demo-cp-2"},
		},
		{
			name: "not rendered yet", set: func(t *testing.T, s *bootFixture) {
				s.reach(t, planes...)
				s.rendered = ""
			}, want: fault.NotYet, words: []string{"rendered none"},
		},
		{
			name: "refused by the API", set: func(t *testing.T, s *bootFixture) {
				s.reach(t, planes...)
				s.boot = func(string, cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
					return someChanges(), fault.New(fault.Invalid, "apply bootstrap manifests", "1 of 9 objects: field is immutable")
				}
			}, want: fault.Invalid, words: []string{"field is immutable"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newBootFixture()
			s.boot = func(string, cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
				t.Error("something was applied")
				return nil, nil
			}
			tc.set(t, s)
			got, err := act(t, s.upgrades().SyncBootstrapManifests, SyncBootstrapInput{Ref: testRef, Nodes: planes})
			wantType(t, err, tc.want, tc.words...)
			if d := cmp.Diff(SyncBootstrapResult{Reason: tc.why}, got); d != "" {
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
			s := newBootFixture()
			s.rollouts = map[cluster.WorkloadRef][]error{proxy: tc.checks}
			err := do(t, s.upgrades().WaitRollout, WaitRolloutInput{Ref: testRef, Workloads: []cluster.WorkloadRef{coreDNS, proxy}})
			wantType(t, err, tc.want, tc.words...)
		})
	}
}

// The endpoints of the API must change after the last new kube-proxy has written its rules.
func TestWaitRolloutTouchesTheEndpointsOfTheAPI(t *testing.T) {
	short, denied := fault.New(fault.NotYet, "wait for it", "1 of 3 pods are available"), fault.New(fault.Invalid, "annotate", "a webhook denies it")
	for name, tc := range map[string]struct {
		workload cluster.WorkloadRef
		checks   []error
		answer   error
		touches  int
	}{
		"during and after the rollout": {proxy, []error{short, short, nil}, nil, 3 + lateTouches},
		"not for other workloads":      {coreDNS, []error{short, nil}, nil, 0},
		"a refusal is no failure":      {proxy, []error{short, nil}, denied, 2},
		"no answer is no refusal":      {proxy, nil, fault.New(fault.Unavailable, "annotate", "no answer"), 1 + lateTouches},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newBootFixture()
			s.rollouts, s.touchErr = map[cluster.WorkloadRef][]error{tc.workload: tc.checks}, tc.answer
			wantType(t, do(t, s.upgrades().WaitRollout, WaitRolloutInput{Ref: testRef, Workloads: []cluster.WorkloadRef{tc.workload}}), "")
			if s.touches != tc.touches {
				t.Errorf("%d changes, want %d", s.touches, tc.touches)
			}
		})
	}
	t.Run("the time ends after the rollout", func(t *testing.T) {
		t.Parallel()
		u := newBootFixture().upgrades()
		u.Manifests.Timing.Poll = 24 * time.Hour // no time for a second check
		wantType(t, do(t, u.WaitRollout, WaitRolloutInput{Ref: testRef, Workloads: []cluster.WorkloadRef{proxy}}), "")
	})
	t.Run("a refusal is named", func(t *testing.T) {
		t.Parallel()
		s := newBootFixture()
		s.rollouts, s.touchErr = map[cluster.WorkloadRef][]error{proxy: {short}}, denied
		err := do(t, s.upgrades().WaitRollout, WaitRolloutInput{Ref: testRef, Workloads: []cluster.WorkloadRef{proxy}})
		wantType(t, err, fault.NotYet, "a webhook denies it")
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
				s := newBootFixture()
				s.touchErr = tc.answer
				k := s.upgrades().Manifests
				k.Timing.Poll = tc.poll
				var warnings bytes.Buffer
				var suite testsuite.WorkflowTestSuite
				suite.SetLogger(log.NewStructuredLogger(slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))))
				env := suite.NewTestActivityEnvironment()
				env.RegisterActivity(k.WaitRollout)
				_, err := env.ExecuteActivity(k.WaitRollout, WaitRolloutInput{Ref: testRef, Workloads: []cluster.WorkloadRef{proxy}})
				if err != nil || (warnings.Len() > 0) != tc.warns {
					t.Errorf("%v, with the warnings %q", err, &warnings)
				}
			})
		})
	}
}

// stage is the fixture's cluster after an upgrade.
func (s *bootFixture) stage(talos, kubernetes string) PinnedStage {
	stage := PinnedStage{Spec: s.rec.Spec, SpecDigest: "new", Pinned: s.rec.Pinned}
	stage.Pinned.TalosVersion, stage.Pinned.KubernetesVersion = talos, kubernetes
	s.objects["base-cp"] = canary + " base-cp " + talos + " " + kubernetes
	return stage
}

func TestDiffUpgradeManifests(t *testing.T) {
	s := newBootFixture()
	s.nodes[planes[0].Node.Address].err = fault.New(fault.Unavailable, "dial", "refused")
	var images map[string]string
	s.boot = func(manifest string, opts cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
		if !strings.HasPrefix(manifest, "objects by demo-cp-2") || !opts.DryRun {
			t.Errorf("applied %q with %+v", manifest, opts)
		}
		images = opts.Images
		return someChanges(), nil
	}
	in := DiffUpgradeManifestsInput{
		Ref: testRef, Stage: s.stage("v1.14.1", "v1.36.3"), Nodes: planes, ConfigChanged: true,
		Before: []cluster.Manifest{s.rec.Spec.Manifests[0], {Name: "ccm", Source: source("m0", "s0")}},
	}
	got, err := act(t, s.upgrades().DiffUpgradeManifests, in)
	wantType(t, err, "")
	changes := slices.DeleteFunc(someChanges(), func(c cluster.ObjectChange) bool { return c.Change == cluster.ChangeUnchanged && c.Kept == nil })
	want := DiffUpgradeManifestsResult{
		Changes:   []cluster.ObjectChange{{Kind: "DaemonSet", Name: "ccm", Change: cluster.ChangeChanged, Fields: []string{"spec.ccm"}}},
		Bootstrap: changes, Unchanged: 2,
		Notes: []string{
			"The manifests of Talos are those of demo-cp-2, which runs Talos v1.13.5, with the images of kube-proxy, CoreDNS after this upgrade.",
			"Other changes in the manifests of Talos v1.14.1 are shown only when a control plane runs it.",
			"The changed machine configs may change more in the manifests of Talos; that is not compared.",
		},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff(map[string]string{"registry:5000/kube-proxy": "registry:5000/kube-proxy:v1.36.3", "registry:5000/coredns": "registry:5000/coredns:v9"},
		images); d != "" {
		t.Error(d)
	}
	if len(s.applied) != 0 {
		t.Errorf("applied %v", s.applied)
	}
}

// The notes of a diff name its limits.
func TestDiffUpgradeManifestsSaysWhatItCannotTell(t *testing.T) {
	none := func(string, cluster.BootstrapOptions) ([]cluster.ObjectChange, error) { return nil, nil }
	for _, tc := range []struct {
		name  string
		set   func(*bootFixture, *DiffUpgradeManifestsInput)
		want  fault.Kind
		words []string
	}{
		{
			name: "defaults of an unknown release",
			set:  func(s *bootFixture, in *DiffUpgradeManifestsInput) { in.Stage = s.stage("v1.15.0", "v1.36.3") },
			words: []string{
				"the images of kube-proxy after", "Other changes in the manifests of Talos v1.15.0",
				"including the versions of CoreDNS and flannel",
			},
		},
		{
			name: "no control plane tells", set: func(s *bootFixture, _ *DiffUpgradeManifestsInput) { s.rendered = "" },
			words: []string{"the manifests of Talos are not compared", "rendered none yet"},
		},
		{
			name: "the API refuses an object", set: func(s *bootFixture, _ *DiffUpgradeManifestsInput) {
				s.boot = func(string, cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
					return someChanges()[:1], fault.New(fault.Invalid, "apply bootstrap manifests", "1 of 2 objects: field is immutable")
				}
			}, words: []string{"not all manifests of Talos are compared", "field is immutable"},
		},
		{
			name: "the API is away", set: func(s *bootFixture, _ *DiffUpgradeManifestsInput) {
				s.kubeErr = fault.New(fault.Unavailable, "apply", "refused")
			}, want: fault.Unavailable,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newBootFixture()
			s.boot = none
			in := DiffUpgradeManifestsInput{Ref: testRef, Stage: s.stage("v1.13.5", "v1.35.1"), Before: s.rec.Spec.Manifests, Nodes: planes}
			tc.set(s, &in)
			got, err := act(t, s.upgrades().DiffUpgradeManifests, in)
			wantType(t, err, tc.want)
			for _, w := range tc.words {
				if text := strings.Join(got.Notes, "\n"); !strings.Contains(text, w) {
					t.Errorf("%q is not in:\n%s", w, text)
				}
			}
		})
	}
}

func TestDiffUpgradeManifestsIsBounded(t *testing.T) {
	s := newBootFixture()
	s.boot = func(string, cluster.BootstrapOptions) ([]cluster.ObjectChange, error) {
		var out []cluster.ObjectChange
		for i := range 300 {
			c := cluster.ObjectChange{Kind: "ConfigMap", Name: fmt.Sprint("c", i), Change: cluster.ChangeChanged}
			for j := range 50 {
				c.Fields = append(c.Fields, fmt.Sprintf("data.%d.%s", j, strings.Repeat("é", 1000)))
			}
			out = append(out, c)
		}
		return out, nil
	}
	got, err := act(t, s.upgrades().DiffUpgradeManifests, DiffUpgradeManifestsInput{
		Ref: testRef, Stage: s.stage("v1.13.5", "v1.35.1"), Before: s.rec.Spec.Manifests, Nodes: planes,
	})
	wantType(t, err, "")
	if len(got.Bootstrap) != mostObjects || got.Omitted != 300-mostObjects {
		t.Errorf("%d objects, %d left out", len(got.Bootstrap), got.Omitted)
	}
	fields := got.Bootstrap[0].Fields
	if len(fields) != mostFields+1 || fields[mostFields] != "and 30 more" || len([]rune(fields[0])) != mostRunes+1 {
		t.Errorf("%d fields, the first of %d runes, the last %q", len(fields), len([]rune(fields[0])), fields[len(fields)-1])
	}
}
