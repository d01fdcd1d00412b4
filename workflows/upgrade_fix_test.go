package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// brokenFleet has a bad config on some nodes. Its gate does not hold while one has it, and it stops the etcd of control planes.
func brokenFleet(back upgradeplan.FixKind, bad ...int) (*fakeFleet, api.UpgradeInput) {
	f := newFleet(3, 3, v13, v13)
	f.back = back
	for _, i := range bad {
		f.nodes[i].ConfigSHA256, f.nodes[i].Ready = "bad", false
	}
	isBad := func(n *fakeNode) bool { return n.ConfigSHA256 == "bad" }
	f.problems = []plan.Refusal{{Field: "gate shop", Reason: "does not hold now", Kind: plan.RefusedUnhealthy}}
	f.gates = func(in kubeact.GatesInput) error {
		if len(in.Gates) > 0 && slices.ContainsFunc(f.nodes, isBad) {
			return fault.New(fault.NotYet, "wait for health gates", "gate shop")
		}
		return nil
	}
	f.quorum = func(in etcdact.EtcdGateInput) error {
		spared := slices.ContainsFunc(f.nodes, func(n *fakeNode) bool { return n.Name == in.Leaving && isBad(n) && in.Broken })
		if !spared && slices.ContainsFunc(f.nodes[:3], func(n *fakeNode) bool { return n.Name != in.Leaving && isBad(n) }) {
			return fault.New(fault.NotYet, "wait for etcd", "a member is down")
		}
		return nil
	}
	gate := upgradeplan.Gate{Name: "shop", Resource: "v1/configmaps", Namespace: "default", ObjectName: "shop", Expression: "true"}
	return f, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{Gates: []upgradeplan.Gate{gate}}}
}

// logged returns the entries of the log that begin with one of some words.
func (f *fakeFleet) logged(words ...string) []string {
	return slices.DeleteFunc(slices.Clone(f.log), func(l string) bool { return !slices.Contains(words, strings.Fields(l)[0]) })
}

func cancelAt(at time.Duration) map[time.Duration]act {
	return map[time.Duration]act{at: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }}
}

// Broken nodes go first, and manifests follow the nodes, without which there may be no Kubernetes API.
func TestRevertRepairsAnUnhealthyCluster(t *testing.T) {
	f, in := brokenFleet(upgradeplan.Reverts, 0, 2, 4, 5)
	f.nodes[1].ConfigSHA256, f.nodes[3].ConfigSHA256 = "harmless", "harmless"
	f.wanted = func(s *cluster.Spec) { s.Manifests = []cluster.Manifest{{Name: "shop"}} }
	out, err := f.run(t, in, cancelAt(100*time.Hour))
	if err != nil || len(out.Warnings) != 1 {
		t.Fatalf("%v, %v, %v", err, out.Warnings, f.log)
	}
	want := []string{
		"apply demo-cp-02", "apply demo-cp-00", "apply demo-cp-01", "apply demo-worker-01", "apply demo-worker-02", "apply demo-worker-00",
		"manifest shop",
	}
	if diff := cmp.Diff(want, f.logged("apply", "manifest")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A gate may need more than the nodes of a stage: what is put back after them counts, too.
func TestRevertEndsWithItsGates(t *testing.T) {
	for name, stages := range map[string]int{"a config": 1, "extensions and a config": 2} {
		t.Run(name, func(t *testing.T) {
			f, in := brokenFleet(upgradeplan.Reverts, 4)
			if stages == 2 {
				f.to.Schematic, f.configured = "former", func() bool { return false }
			}
			f.wanted = func(s *cluster.Spec) { s.Manifests = []cluster.Manifest{{Name: "shop"}} }
			f.synced = wire.SyncBootstrapResult{Changed: []string{"kube-proxy"}, Workloads: []live.WorkloadRef{{Name: "kube-proxy"}}}
			f.gates = func(in kubeact.GatesInput) error {
				if len(in.Gates) > 0 && f.index("manifest shop") < 0 {
					return fault.New(fault.NotYet, "wait for health gates", "gate shop")
				}
				return nil
			}
			_, err := f.run(t, in, cancelAt(100*time.Hour))
			want := []string{"apply demo-worker-01", "sync ", "manifest shop", "gates "}
			if diff := cmp.Diff(want, f.logged("apply", "sync", "manifest", "gates")); err != nil || diff != "" {
				t.Errorf("%v, (-want +got):\n%s", err, diff)
			}
		})
	}
}

// A corrective change ends without a node that gives no answer, once that is skipped.
func TestRevertSkipsASilentNode(t *testing.T) {
	f, in := brokenFleet(upgradeplan.Reverts, 4)
	f.out["demo-worker-02"], f.nodes[5].Silent = true, true
	f.problems = append(f.problems, plan.Refusal{Field: "demo-worker-02", Reason: "cannot be reached", Kind: plan.RefusedUnhealthy})
	f.wanted = func(s *cluster.Spec) { s.Manifests = []cluster.Manifest{{Name: "shop"}} }
	acts := cancelAt(100 * time.Hour)
	acts[time.Hour] = func(env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalSkipNode, api.UpgradeRequest{Node: "demo-worker-02"})
	}
	acts[50*time.Hour] = func(env *testsuite.TestWorkflowEnvironment) { t.Errorf("blocked: %s", upgradeStatus(t, env).Blocked) }
	if _, err := f.run(t, in, acts); err != nil || f.index("manifest shop") < 0 {
		t.Errorf("%v, %v", err, f.log)
	}
}

// That Kubernetes had no ready node when the run began says nothing about the day of its window.
func TestBrokenControlPlaneIsDrainedIfKubernetesServesAgain(t *testing.T) {
	for _, again := range []bool{false, true} {
		f, in := brokenFleet(upgradeplan.Reverts, 0)
		f.configsReboot = true
		in.Strategy.Windows = []upgradeplan.Window{{Start: "22:00", Length: cluster.Duration(time.Hour)}}
		serve := func(ready bool) {
			for _, n := range f.nodes[1:] {
				n.NodeReady = ready
			}
		}
		f.nodes[0].NodeReady = false
		serve(false)
		acts := cancelAt(100 * time.Hour)
		acts[time.Hour] = func(*testsuite.TestWorkflowEnvironment) { serve(again) }
		if _, err := f.run(t, in, acts); err != nil || (f.index("drain demo-cp-00") >= 0) != again {
			t.Errorf("it serves again: %t; %v, %v", again, err, f.log)
		}
	}
}

// Settings that no node has had go no further than the first node while a gate does not hold.
func TestCorrectionProvesItself(t *testing.T) {
	f, in := brokenFleet(upgradeplan.Corrects, 4, 5)
	_, err := f.run(t, in, cancelAt(100*time.Hour))
	if got := f.logged("apply"); !temporal.IsCanceledError(err) || !slices.Equal(got, []string{"apply demo-worker-01"}) {
		t.Errorf("%v, %v", err, got)
	}
}

func TestUnhealthyClusterRefusesOtherChanges(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*fakeFleet)
		want   fault.Reason
	}{
		"no way back":     {func(f *fakeFleet) { f.back = "" }, fault.Unhealthy},
		"a newer version": {func(f *fakeFleet) { f.to = v14 }, fault.Unhealthy},
		"another problem": {func(f *fakeFleet) { f.problems = append(f.problems, plan.Refusal{Field: "store", Reason: "is full"}) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, in := brokenFleet(upgradeplan.Reverts, 4)
			tc.change(f)
			_, err := f.run(t, in, nil)
			if runbook.KindOf(err) != fault.Unsafe || runbook.ReasonOf(err) != tc.want || len(f.log) > 0 {
				t.Errorf("%v, reason %q, %v", err, runbook.ReasonOf(err), f.log)
			}
		})
	}
}

// What the cluster refuses blocks the run within minutes. The run goes on by itself if the cause passes.
func TestRefusedObjectsBlock(t *testing.T) {
	for name, wanted := range map[string]func(*cluster.Spec){
		"manifest": func(s *cluster.Spec) { s.Manifests = []cluster.Manifest{{Name: "shop"}} },
		"addon":    func(s *cluster.Spec) { s.Addons = []cluster.Addon{testAddon("shop", "1")} },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(1, 1, v13, v13)
			f.wanted, f.stuck = wanted, "shop has no kind Widget"
			// The fake addon is stuck at once, and the environment repeats an activity for two minutes only.
			blocked, at := "", map[string]time.Duration{"manifest": 3 * time.Minute, "addon": time.Minute}[name]
			_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{
				at: func(env *testsuite.TestWorkflowEnvironment) {
					f.mu.Lock()
					defer f.mu.Unlock()
					blocked, f.stuck = upgradeStatus(t, env).Blocked, ""
				},
			})
			if err != nil || !strings.Contains(blocked, "shop has no kind Widget") || f.index(name+" shop") < 0 {
				t.Errorf("%v, blocked: %q, %v", err, blocked, f.log)
			}
		})
	}
}

// A cancelled run waits neither for a node that never gets healthy, nor for credentials.
func TestCancelEndsInTime(t *testing.T) {
	for name, tc := range map[string]struct {
		action string
		kind   fault.Kind
	}{
		"not ready":   {"boot", fault.NotYet},
		"credentials": {"boot", fault.Unauthorized},
		"gate":        {"", fault.NotYet},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(1, 2, v13, v13)
			f.nodes[1].ConfigSHA256 = "former"
			never := fault.New(tc.kind, "wait", "it does not work")
			f.gates = func(kubeact.GatesInput) error { return never }
			f.refuse = func(action, _ string, _ int) error {
				if action == tc.action {
					return never
				}
				return nil
			}
			acts := cancelAt(time.Minute)
			acts[2*time.Minute+runbook.CancelGrace] = func(*testsuite.TestWorkflowEnvironment) { t.Error("it still runs") }
			if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, acts); !temporal.IsCanceledError(err) {
				t.Errorf("%v, %v", err, f.log)
			}
		})
	}
}

// New machines get nothing while the first node waits for its turn.
func TestNothingIsRecordedBeforeItsTurn(t *testing.T) {
	talos := plan.Versions{Talos: v14.Talos, Schematic: v13.Schematic, Kubernetes: v13.Kubernetes}
	for wait, strategy := range map[string]upgradeplan.UpgradeStrategy{
		"window":   {Windows: []upgradeplan.Window{{Start: "22:00", Length: cluster.Duration(time.Hour)}}},
		"approval": {Approve: upgradeplan.ApproveNode},
	} {
		for change, to := range map[string]plan.Versions{"Talos": talos, "config": v13} {
			t.Run(change+" waits for its "+wait, func(t *testing.T) {
				f := newFleet(1, 0, v13, to)
				f.nodes[0].ConfigSHA256 = map[string]string{"Talos": "same", "config": "former"}[change]
				_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: strategy}, map[time.Duration]act{
					time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
						if got := f.logged("commit"); len(got)+len(f.told) > 0 {
							t.Errorf("%v, groups were told %v", got, f.told)
						}
						s := upgradeStatus(t, env)
						if allows, _ := s.AllowsRepairs(); !allows {
							t.Errorf("no node is repaired: %+v", s)
						}
						env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
					},
				})
				if got := f.logged("commit", "apply", "install"); err != nil || len(got) != 2 || !strings.HasPrefix(got[0], "commit") {
					t.Errorf("%v, %v", err, f.log)
				}
			})
		}
	}
}

// New machines get other administrators once a node has kept them.
func TestAdministratorsAreProvenFirst(t *testing.T) {
	former, wanted := []string{"192.0.2.0/24"}, []string{"198.51.100.0/24"}
	f := newFleet(1, 1, v13, v13)
	f.record.Spec.Network.AdminCIDRs, f.wanted = former, func(s *cluster.Spec) { s.Network.AdminCIDRs = wanted }
	f.nodes[0].ConfigSHA256, f.nodes[1].ConfigSHA256 = "former", "former"
	var recorded [][]string
	f.refuse = func(action, _ string, _ int) error {
		if action == "apply" {
			recorded = append(recorded, f.record.Spec.Network.AdminCIDRs)
		}
		return nil
	}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([][]string{former, wanted}, recorded); diff != "" {
		t.Errorf("recorded at the turn of each node (-want +got):\n%s", diff)
	}
}
