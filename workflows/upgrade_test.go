package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestUpgradeTalosAndKubernetes(t *testing.T) {
	f := newFleet(3, 4, v13, v14)
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{MaxUnavailable: "50%"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range f.nodes {
		if n.Talos != v14.Talos || n.Schematic != v14.Schematic || n.Kubelet != v14.Kubernetes {
			t.Errorf("%s runs %s %s", n.Name, n.Talos, n.Kubelet)
		}
		if c := f.counts["reboot "+n.Name]; c != 1 {
			t.Errorf("%s was rebooted %d times", n.Name, c)
		}
	}
	last := -1
	for _, name := range []string{"demo-cp-01", "demo-cp-02", "demo-cp-00", "demo-worker-00"} {
		at := f.index("reboot " + name)
		if at < last {
			t.Errorf("%s was rebooted too early: %v", name, f.log)
		}
		last = at
	}
	if f.index("commit v1.14.1 v1.35.2") > f.index("reboot demo-cp-01") {
		t.Error("new machines were not born new before the roll")
	}
	if i := f.index("commit v1.14.1 v1.36.3"); i < f.index("wait kube-scheduler demo-cp-02") || i > f.index("wait kubelet demo-cp-00") {
		t.Error("the record did not learn Kubernetes between control planes and kubelets")
	}
	if slices.ContainsFunc(f.log, func(s string) bool { return strings.HasPrefix(s, "SKEW") }) {
		t.Errorf("a kubelet was newer than an API server: %v", f.log)
	}
	// Package plan tests that two nodes start at the same time; here there are never more.
	if f.most > 2 || out.To != v14 || out.From != v13 || !strings.Contains(out.Message, "nodes were upgraded") {
		t.Errorf("%d workers at once, result %+v", f.most, out)
	}
}

// A second upgrade has nothing to do, and its plan is empty.
func TestUpgradeAgainDoesNothing(t *testing.T) {
	f := newFleet(3, 1, v14, v14)
	f.record.SpecDigest = fakeDigest(f.spec(f.to))
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if err != nil || out.Upgraded != 0 || !strings.Contains(out.Message, "nothing was changed") || len(f.log) != 0 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
}

func TestUpgradePlanOnlyChangesNothing(t *testing.T) {
	f := newFleet(3, 2, v13, v14)
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", PlanOnly: true}, nil)
	if err != nil || len(out.Plan.Stages) != 2 || len(f.log) != 0 || len(out.Nodes) != 5 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
}

func TestUpgradePreflightStopsBeforeAnything(t *testing.T) {
	f := newFleet(3, 1, v13, v14)
	f.problems = []plan.Refusal{{Field: "etcd", Reason: "alarm NOSPACE"}, {Field: "demo-worker-00", Reason: "no answer"}}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if err == nil || !strings.Contains(err.Error(), "NOSPACE") || !strings.Contains(err.Error(), "no answer") || len(f.log) != 0 {
		t.Errorf("%v, %v", err, f.log)
	}
}

// Groups that are paused, fail or are blocked are reported with all other problems before anything
// changes.
func TestUpgradePreflightNamesGroups(t *testing.T) {
	for name, tc := range map[string]struct {
		trouble func(*api.GroupReport)
		want    string
	}{
		"paused": {func(r *api.GroupReport) { r.Paused = "maintenance" }, "worker: the group is paused (maintenance)"},
		"failing": {
			func(r *api.GroupReport) { r.Failure = &api.Failure{Kind: fault.Quota, Message: "no more servers"} },
			"worker: the group fails: no more servers (Quota)",
		},
		"blocked": {func(r *api.GroupReport) { r.Blocked = "fix the credentials" }, "worker: the group is blocked: fix the credentials"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(3, 1, v13, v14)
			f.problems = []plan.Refusal{{Field: "certificates", Reason: "end tomorrow"}}
			f.trouble = func(r *api.GroupReport) {
				if r.Group == "worker" {
					tc.trouble(r)
				}
			}
			_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
			if err == nil || !strings.Contains(err.Error(), "2 problems, nothing was changed") || !strings.Contains(err.Error(), tc.want) ||
				!strings.Contains(err.Error(), "end tomorrow") || len(f.log) > 0 {
				t.Errorf("%v, %v", err, f.log)
			}
		})
	}
}

// A drain that a PodDisruptionBudget prevents blocks the node. After resume the node is rebooted, and skip
// leaves it unchanged.
func TestUpgradeBlockedDrain(t *testing.T) {
	for _, decision := range []string{api.SignalResume, api.SignalSkipNode} {
		t.Run(decision, func(t *testing.T) {
			f := newFleet(1, 2, v13, plan.Versions{Talos: v14.Talos, Schematic: "s1", Kubernetes: v13.Kubernetes})
			f.refuse = func(action, node string, n int) error {
				if action == "drain" && node == "demo-worker-00" && (n == 1 || decision == api.SignalSkipNode) {
					return temporal.NewNonRetryableApplicationError("pdb web allows no disruption", string(fault.NotYet), nil)
				}
				return nil
			}
			out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}, map[time.Duration]act{
				time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					s := upgradeStatus(t, env)
					if !strings.Contains(s.Blocked, "pdb web") || !f.nodes[1].Cordoned {
						t.Errorf("status: %+v", s)
					}
					update(env, t, decision, "u1", api.UpgradeRequest{Node: "demo-worker-00"}, func(a api.UpgradeAnswer, err error) {
						if err != nil || a.Message == "" {
							t.Errorf("%s: %+v, %v", decision, a, err)
						}
					})
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			want := 1
			if decision == api.SignalSkipNode {
				want = 0
				if len(out.Skipped) != 1 || out.Skipped[0] != "demo-worker-00" {
					t.Errorf("skipped: %v", out.Skipped)
				}
			}
			if f.counts["reboot demo-worker-00"] != want || f.counts["reboot demo-worker-01"] != 1 {
				t.Errorf("%v", f.log)
			}
		})
	}
}

// If a node boots its old system again, the rollout stops and names it. The next attempt finishes the node.
func TestUpgradeSilentRollback(t *testing.T) {
	f := newFleet(3, 2, v13, plan.Versions{Talos: v14.Talos, Schematic: "s1", Kubernetes: v13.Kubernetes})
	f.refuse = func(action, node string, n int) error {
		if action == "boot" && node == "demo-cp-01" && n == 1 {
			f.nodes[1].installed = plan.Versions{}
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			s := upgradeStatus(t, env)
			if !strings.Contains(s.Blocked, "booted the old slot") || f.counts["reboot demo-cp-02"] != 0 {
				t.Errorf("status: %+v, %v", s.Blocked, f.log)
			}
			env.SignalWorkflow(api.SignalResume, nil)
		},
	})
	if err != nil || f.counts["install demo-cp-01"] != 2 || f.nodes[1].Talos != v14.Talos {
		t.Errorf("%v, %v", err, f.log)
	}
}

func TestUpgradeOldPath(t *testing.T) {
	v12 := plan.Versions{Talos: "v1.12.8", Schematic: "s1", Kubernetes: "v1.34.1"}
	f := newFleet(3, 1, v12, plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.34.1"})
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	if f.counts["pull demo-cp-00"] != 0 || f.counts["reboot demo-cp-00"] != 1 || f.nodes[3].Talos != "v1.13.9" {
		t.Errorf("%v", f.log)
	}
}

// A machine may be deleted outside of Ichor during the rollout. The lease is returned, so that its group can
// replace it, and resume continues without the machine.
func TestUpgradeWithADeletedMachine(t *testing.T) {
	f := newFleet(1, 2, v13, plan.Versions{Talos: v14.Talos, Schematic: "s1", Kubernetes: v13.Kubernetes})
	f.refuse = func(action, node string, _ int) error {
		if action == "boot" && node == "demo-cp-00" {
			f.out["demo-worker-00"] = true
		}
		return nil
	}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "demo-worker-00 does not answer") {
				t.Errorf("blocked: %q", s.Blocked)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.nodes[1].leased != "" {
				t.Error("its group cannot replace it")
			}
			f.nodes = slices.Delete(f.nodes, 1, 2)
			env.SignalWorkflow(api.SignalResume, nil)
		},
	})
	if err != nil || out.Upgraded != 2 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
}
