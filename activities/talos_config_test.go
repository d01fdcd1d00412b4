package activities

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

func TestApplyMachineConfig(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	n := s.nodes[workers[0].Node.Address]
	in := ApplyConfigInput{NodeWorkInput: workOn(workers[0])}
	out, err := act(t, u.ApplyMachineConfig, in)
	wantType(t, err, "")
	if !out.Changed || out.Staged || out.SHA256 != n.facts.ConfigSHA256 {
		t.Errorf("applied: %+v", out)
	}
	out, err = act(t, u.ApplyMachineConfig, in)
	wantType(t, err, "")
	if out.Changed || s.count("apply") != 1 {
		t.Errorf("again: %+v, %v", out, s.calls)
	}
	// Other components change the config, and this node accepts it only staged.
	n.needsReboot = true
	in.Components = cluster.Components{Kubelet: "v1.36.0"}
	for range 2 { // as long as it has not booted, staging it again is the same
		out, err = act(t, u.ApplyMachineConfig, in)
		wantType(t, err, "")
		if !out.Changed || !out.Staged || out.BootID != "boot-0" || out.SHA256 == n.facts.ConfigSHA256 || out.SHA256 != n.staged {
			t.Errorf("staged: %+v", out)
		}
	}
	n.boot()
	out, err = act(t, u.ApplyMachineConfig, in)
	wantType(t, err, "")
	if out.Changed || out.Staged {
		t.Errorf("after the boot: %+v", out)
	}
}

// A change was staged, cancelled before the reboot, and taken back. The node differs until the staged config is gone.
func TestStagedConfigIsTakenBack(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	n := s.nodes[workers[0].Node.Address]
	in := ApplyConfigInput{NodeWorkInput: workOn(workers[0])}
	differs := func() bool {
		seen, err := act(t, u.ObserveNodes, ObserveNodesInput{Ref: testRef, Nodes: workers[:1]})
		wantType(t, err, "")
		return seen.Nodes[0].ConfigSHA256 != seen.Nodes[0].WantSHA256
	}
	wanted, err := act(t, u.ApplyMachineConfig, in)
	wantType(t, err, "")
	n.staged = cluster.Digest([]byte("cancelled"))
	if !differs() {
		t.Error("the staged config is not noticed")
	}
	out, err := act(t, u.ApplyMachineConfig, in)
	wantType(t, err, "")
	if !out.Changed || out.Staged || differs() {
		t.Errorf("%+v after %v", out, s.calls)
	}
	if n.boot(); n.facts.ConfigSHA256 != wanted.SHA256 {
		t.Error("the node has booted with the cancelled config")
	}
}

// A rotation of secrets leaves a node the versions that it has, as an upgrade that is not finished may have changed some.
func TestApplyMachineConfigKeepsVersions(t *testing.T) {
	s := newFixture()
	n := s.nodes[planes[0].Node.Address]
	n.facts.APIServer, n.facts.Kubelet = "registry.example/kube-apiserver:v1.99.1", "registry.example/kubelet:v1.98.0"
	out, err := act(t, s.upgrades().ApplyMachineConfig, ApplyConfigInput{NodeWorkInput: workOn(planes[0]), KeepVersions: true})
	wantType(t, err, "")
	same, err := act(t, newFixture().upgrades().ApplyMachineConfig, ApplyConfigInput{
		NodeWorkInput: workOn(planes[0]),
		Components: cluster.Components{
			APIServer: "v1.99.1", ControllerManager: tagOf(n.facts.ControllerManager), Scheduler: tagOf(n.facts.Scheduler), Kubelet: "v1.98.0",
			Proxy: "v1.98.0",
		},
	})
	wantType(t, err, "")
	if !out.Changed || out.SHA256 != same.SHA256 {
		t.Errorf("%+v, want the config with the versions of the node %+v", out, same)
	}
}

// A firewall that may block the worker is tried first, and kept when the worker can connect again.
// If the node restores the previous one each time, the error names the ranges.
func TestApplyMachineConfigProvesThatTheWorkerGetsIn(t *testing.T) {
	in := ApplyConfigInput{NodeWorkInput: workOn(workers[0])}
	s := newFixture()
	s.rec.FormerAdmins = []string{"192.0.2.0/24"}
	out, err := act(t, s.upgrades().ApplyMachineConfig, in)
	wantType(t, err, "")
	if !out.Changed || s.count("try") != 1 || s.count("apply staged=false") != 2 {
		t.Errorf("%+v after %v", out, s.calls)
	}
	// An attempt that was killed in between may have left the config on trial.
	out, err = act(t, s.upgrades().ApplyMachineConfig, in)
	wantType(t, err, "")
	if out.Changed || s.count("try") != 1 || s.count("apply staged=false") != 3 {
		t.Errorf("again: %+v after %v", out, s.calls)
	}

	s = newFixture()
	s.rec.FormerAdmins, s.shutOut = []string{"192.0.2.0/24"}, true
	s.nodes[workers[0].Node.Address].needsReboot = true // for the rest of the config
	_, err = act(t, s.upgrades().ApplyMachineConfig, in)
	wantType(t, err, fault.Unsafe, "spec.network.adminCIDRs", "restored the previous rules")
	if s.count("apply") != 0 {
		t.Errorf("it was made to keep what shuts the worker out: %v", s.calls)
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
		target             UpgradeTarget
		kubeErr            error
		want               string
	}{
		{name: "added", spec: []cluster.Taint{now}, all: []cluster.Taint{now, startup}, want: "demo-worker-1 off [] on [{now  NoSchedule}]"},
		{name: "taken away", running: []cluster.Taint{old, startup}, all: []cluster.Taint{startup}, want: "demo-worker-1 off [{old  NoSchedule}] on []"},
		{name: "as before", running: []cluster.Taint{now, startup}, spec: []cluster.Taint{now}, all: []cluster.Taint{now, startup}},
		{name: "only a patch adds one", all: []cluster.Taint{startup}},
		{name: "a control plane", running: []cluster.Taint{old}, target: planes[0]},
		{
			name: "no Node object", running: []cluster.Taint{old}, kubeErr: fault.New(fault.NotFound, "read node", "none"),
			want: "demo-worker-1 off [{old  NoSchedule}] on []",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newFixture()
			if tc.target.Role == "" {
				tc.target = workers[0]
			}
			s.rec.Spec.NodeGroups[0].Taints, s.registers, s.kubeErr = tc.spec, tc.all, tc.kubeErr
			n := s.nodes[tc.target.Node.Address]
			n.facts.Taints = tc.running
			out, err := act(t, s.upgrades().ApplyMachineConfig, ApplyConfigInput{NodeWorkInput: workOn(tc.target)})
			wantType(t, err, "")
			if got := strings.Join(s.tainted, "; "); got != tc.want || !out.Changed {
				t.Errorf("taints: %s, want %s; %+v", got, tc.want, out)
			}
		})
	}
}

func TestApplyMachineConfigIsLostOrRefused(t *testing.T) {
	in := ApplyConfigInput{NodeWorkInput: workOn(workers[0])}
	for _, tc := range []struct {
		name  string
		set   func(*clusterFixture)
		want  fault.Kind
		words []string
	}{
		{name: "answer lost", set: func(s *clusterFixture) {
			s.hook = func(method, _ string, after bool) error {
				if after && strings.HasPrefix(method, "apply") {
					return fault.New(fault.Ambiguous, "apply", "the answer was lost")
				}
				return nil
			}
		}},
		{name: "away after the effect", set: func(s *clusterFixture) {
			s.hook = func(method, _ string, after bool) error {
				if after && strings.HasPrefix(method, "apply") {
					return fault.New(fault.Unavailable, "apply", "the connection broke")
				}
				return nil
			}
		}},
		{name: "refused", want: fault.Invalid, words: []string{"unknown field"}, set: func(s *clusterFixture) {
			s.hook = func(method, _ string, _ bool) error {
				if strings.HasPrefix(method, "apply") {
					return fault.New(fault.Invalid, "apply", "unknown field")
				}
				return nil
			}
		}},
		{name: "lost its state", want: fault.Unsafe, words: []string{"maintenance mode", "replaced"}, set: func(s *clusterFixture) {
			s.nodes[workers[0].Node.Address].facts = cluster.NodeFacts{Stage: "maintenance"}
		}},
		{name: "bad patch", want: fault.Invalid, words: []string{"spec.talos.patches[0]"}, set: func(s *clusterFixture) {
			s.rec.Spec.Talos.Patches = append(s.rec.Spec.Talos.Patches, source("p", "bad"))
			s.bodies["p@bad"] = "bad"
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newFixture()
			tc.set(s)
			out, err := act(t, s.upgrades().ApplyMachineConfig, in)
			wantType(t, err, tc.want, tc.words...)
			if tc.want == "" && (!out.Changed || s.count("apply staged=false") != 1) {
				t.Errorf("%+v after %v", out, s.calls)
			}
		})
	}
}

// A node gets its config and its taints whenever a worker is killed, and never those of another
// change.
func TestApplyMachineConfigAtEveryMoment(t *testing.T) {
	gpu := cluster.Taint{Key: "gpu", Effect: "NoSchedule"}
	in := ApplyConfigInput{NodeWorkInput: workOn(workers[0])}
	everyMoment(t, func() *clusterFixture {
		s := newFixture()
		s.rec.Spec.NodeGroups[0].Taints, s.registers = []cluster.Taint{gpu}, []cluster.Taint{gpu}
		return s
	}, func(ctx context.Context, s *clusterFixture) error {
		_, err := s.upgrades().ApplyMachineConfig(ctx, in)
		return err
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		if got := slices.Compact(slices.Clone(s.tainted)); !slices.Equal(got, []string{"demo-worker-1 off [] on [{gpu  NoSchedule}]"}) ||
			s.nodes[workers[0].Node.Address].facts.ConfigSHA256 == "" {
			t.Errorf("tainted %v, its config is %q", got, s.nodes[workers[0].Node.Address].facts.ConfigSHA256)
		}
	})
}
