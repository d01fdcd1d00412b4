package talosact_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestApplyMachineConfig(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	n := s.Nodes[fixture.Workers[0].Node.Address]
	in := talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0])}
	out, err := fixture.Act(t, u.ApplyMachineConfig, in)
	fixture.WantType(t, err, "")
	if !out.Changed || out.Staged || out.SHA256 != n.Facts.ConfigSHA256 {
		t.Errorf("applied: %+v", out)
	}
	out, err = fixture.Act(t, u.ApplyMachineConfig, in)
	fixture.WantType(t, err, "")
	if out.Changed || s.Count("apply") != 1 {
		t.Errorf("again: %+v, %v", out, s.Calls)
	}
	// Other components change the config, and this node accepts it only staged.
	n.NeedsReboot = true
	in.Components = cluster.Components{Kubelet: "v1.36.0"}
	for range 2 { // as long as it has not booted, staging it again is the same
		out, err = fixture.Act(t, u.ApplyMachineConfig, in)
		fixture.WantType(t, err, "")
		if !out.Changed || !out.Staged || out.BootID != "boot-0" || out.SHA256 == n.Facts.ConfigSHA256 || out.SHA256 != n.Staged {
			t.Errorf("staged: %+v", out)
		}
	}
	n.Boot()
	out, err = fixture.Act(t, u.ApplyMachineConfig, in)
	fixture.WantType(t, err, "")
	if out.Changed || out.Staged {
		t.Errorf("after the boot: %+v", out)
	}
}

// A change was staged, cancelled before the reboot, and taken back. The node differs until the staged config is gone.
func TestStagedConfigIsTakenBack(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	n := s.Nodes[fixture.Workers[0].Node.Address]
	in := talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0])}
	differs := func() bool {
		seen, err := fixture.Act(t, u.ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.Workers[:1]})
		fixture.WantType(t, err, "")
		return seen.Nodes[0].ConfigSHA256 != seen.Nodes[0].WantSHA256
	}
	wanted, err := fixture.Act(t, u.ApplyMachineConfig, in)
	fixture.WantType(t, err, "")
	n.Staged = cluster.Digest([]byte("cancelled"))
	if !differs() {
		t.Error("the staged config is not noticed")
	}
	out, err := fixture.Act(t, u.ApplyMachineConfig, in)
	fixture.WantType(t, err, "")
	if !out.Changed || out.Staged || differs() {
		t.Errorf("%+v after %v", out, s.Calls)
	}
	if n.Boot(); n.Facts.ConfigSHA256 != wanted.SHA256 {
		t.Error("the node has booted with the cancelled config")
	}
}

// A rotation of secrets leaves a node the versions that it has, as an upgrade that is not finished may have changed some.
func TestApplyMachineConfigKeepsVersions(t *testing.T) {
	s := fixture.New()
	n := s.Nodes[fixture.Planes[0].Node.Address]
	n.Facts.APIServer, n.Facts.Kubelet = "registry.example/kube-apiserver:v1.99.1", "registry.example/kubelet:v1.98.0"
	out, err := fixture.Act(t, s.Activities().ApplyMachineConfig,
		talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), KeepVersions: true})
	fixture.WantType(t, err, "")
	same, err := fixture.Act(t, fixture.New().Activities().ApplyMachineConfig, talosact.ApplyConfigInput{
		NodeWorkInput: fixture.WorkOn(fixture.Planes[0]),
		Components: cluster.Components{
			APIServer: "v1.99.1", ControllerManager: activities.TagOf(n.Facts.ControllerManager), Scheduler: activities.TagOf(n.Facts.Scheduler),
			Kubelet: "v1.98.0",
			Proxy:   "v1.98.0",
		},
	})
	fixture.WantType(t, err, "")
	if !out.Changed || out.SHA256 != same.SHA256 {
		t.Errorf("%+v, want the config with the versions of the node %+v", out, same)
	}
}

// A firewall that may block the worker is tried first, and kept when the worker can connect again.
// If the node restores the previous one each time, the error names the ranges.
func TestApplyMachineConfigProvesThatTheWorkerGetsIn(t *testing.T) {
	in := talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0])}
	s := fixture.New()
	s.Rec.Former.Admins = []string{"192.0.2.0/24"}
	out, err := fixture.Act(t, s.Activities().ApplyMachineConfig, in)
	fixture.WantType(t, err, "")
	if !out.Changed || s.Count("try") != 1 || s.Count("apply staged=false") != 2 {
		t.Errorf("%+v after %v", out, s.Calls)
	}
	// An attempt that was killed in between may have left the config on trial.
	out, err = fixture.Act(t, s.Activities().ApplyMachineConfig, in)
	fixture.WantType(t, err, "")
	if out.Changed || s.Count("try") != 1 || s.Count("apply staged=false") != 3 {
		t.Errorf("again: %+v after %v", out, s.Calls)
	}

	s = fixture.New()
	s.Rec.Former.Admins, s.ShutOut = []string{"192.0.2.0/24"}, true
	s.Nodes[fixture.Workers[0].Node.Address].NeedsReboot = true // for the rest of the config
	_, err = fixture.Act(t, s.Activities().ApplyMachineConfig, in)
	fixture.WantType(t, err, fault.Unsafe, "spec.network.adminCIDRs", "rolled them back")
	if s.Count("apply") != 0 {
		t.Errorf("it was made to keep what shuts the worker out: %v", s.Calls)
	}
}

// Kubelets set taints only when they register, so changes for existing nodes are made through the
// API. Taints that were removed since are not set again.
func TestApplyMachineConfigChangesTaints(t *testing.T) {
	old, now := cluster.Taint{Key: "old", Effect: "NoSchedule"}, cluster.Taint{Key: "now", Effect: "NoSchedule"}
	startup := cluster.Taint{Key: "agent-not-ready", Effect: "NoExecute"} // of a patch
	for _, tc := range []struct {
		name               string
		running, spec, all []cluster.Taint
		target             wire.UpgradeTarget
		kubeErr            error
		want               string
	}{
		{name: "added", spec: []cluster.Taint{now}, all: []cluster.Taint{now, startup}, want: "demo-worker-1 off [] on [{now  NoSchedule}]"},
		{name: "taken away", running: []cluster.Taint{old, startup}, all: []cluster.Taint{startup}, want: "demo-worker-1 off [{old  NoSchedule}] on []"},
		{name: "as before", running: []cluster.Taint{now, startup}, spec: []cluster.Taint{now}, all: []cluster.Taint{now, startup}},
		{name: "only a patch adds one", all: []cluster.Taint{startup}},
		{name: "a control plane", running: []cluster.Taint{old}, target: fixture.Planes[0]},
		{
			name: "no Node object", running: []cluster.Taint{old}, kubeErr: fault.New(fault.NotFound, "read node", "none"),
			want: "demo-worker-1 off [{old  NoSchedule}] on []",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			if tc.target.Role == "" {
				tc.target = fixture.Workers[0]
			}
			s.Rec.Spec.NodeGroups[0].Taints, s.Registers, s.KubeErr = tc.spec, tc.all, tc.kubeErr
			n := s.Nodes[tc.target.Node.Address]
			n.Facts.Taints = tc.running
			out, err := fixture.Act(t, s.Activities().ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(tc.target)})
			fixture.WantType(t, err, "")
			if got := strings.Join(s.Tainted, "; "); got != tc.want || !out.Changed {
				t.Errorf("taints: %s, want %s; %+v", got, tc.want, out)
			}
		})
	}
}

func TestApplyMachineConfigIsLostOrRefused(t *testing.T) {
	in := talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0])}
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster)
		want  fault.Kind
		words []string
	}{
		{name: "answer lost", set: func(s *fixture.Cluster) {
			s.Hook = func(method, _ string, after bool) error {
				if after && strings.HasPrefix(method, "apply") {
					return fault.New(fault.Ambiguous, "apply", "the answer was lost")
				}
				return nil
			}
		}},
		{name: "away after the effect", set: func(s *fixture.Cluster) {
			s.Hook = func(method, _ string, after bool) error {
				if after && strings.HasPrefix(method, "apply") {
					return fault.New(fault.Unavailable, "apply", "the connection broke")
				}
				return nil
			}
		}},
		{name: "refused", want: fault.Invalid, words: []string{"unknown field"}, set: func(s *fixture.Cluster) {
			s.Hook = func(method, _ string, _ bool) error {
				if strings.HasPrefix(method, "apply") {
					return fault.New(fault.Invalid, "apply", "unknown field")
				}
				return nil
			}
		}},
		{name: "lost its state", want: fault.Unsafe, words: []string{"maintenance mode", "replaced"}, set: func(s *fixture.Cluster) {
			s.Nodes[fixture.Workers[0].Node.Address].Facts = live.NodeFacts{Stage: "maintenance"}
		}},
		{name: "bad patch", want: fault.Invalid, words: []string{"spec.talos.patches[0]"}, set: func(s *fixture.Cluster) {
			s.Rec.Spec.Talos.Patches = append(s.Rec.Spec.Talos.Patches, fixture.Source("p", "bad"))
			s.Bodies["p@bad"] = "bad"
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			tc.set(s)
			out, err := fixture.Act(t, s.Activities().ApplyMachineConfig, in)
			fixture.WantType(t, err, tc.want, tc.words...)
			if tc.want == "" && (!out.Changed || s.Count("apply staged=false") != 1) {
				t.Errorf("%+v after %v", out, s.Calls)
			}
		})
	}
}

// A node gets its config and its taints whenever a worker is killed, and never those of another
// change.
func TestApplyMachineConfigAtEveryMoment(t *testing.T) {
	gpu := cluster.Taint{Key: "gpu", Effect: "NoSchedule"}
	in := talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0])}
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s := fixture.New()
		s.Rec.Spec.NodeGroups[0].Taints, s.Registers = []cluster.Taint{gpu}, []cluster.Taint{gpu}
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		_, err := s.Activities().ApplyMachineConfig(ctx, in)
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if got := slices.Compact(slices.Clone(s.Tainted)); !slices.Equal(got, []string{"demo-worker-1 off [] on [{gpu  NoSchedule}]"}) ||
			s.Nodes[fixture.Workers[0].Node.Address].Facts.ConfigSHA256 == "" {
			t.Errorf("tainted %v, its config is %q", got, s.Nodes[fixture.Workers[0].Node.Address].Facts.ConfigSHA256)
		}
	})
}
