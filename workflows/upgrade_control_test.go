package workflows

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// A cancellation during the drain leaves the node unchanged. After the reboot the node is finished first.
// The report says which nodes were upgraded.
func TestUpgradeCancel(t *testing.T) {
	for _, at := range []string{"drain", "boot"} {
		t.Run(at, func(t *testing.T) {
			f := newFleet(1, 3, v13, plan.Versions{Talos: v14.Talos, Schematic: "s1", Kubernetes: v13.Kubernetes})
			var env *testsuite.TestWorkflowEnvironment
			f.refuse = func(action, node string, n int) error {
				if action == at && node == "demo-worker-01" && n == 1 {
					env.CancelWorkflow()
					for range 10 { // the loop of the environment takes several turns to cancel the child workflow
						turn := make(chan struct{})
						env.RegisterDelayedCallback(func() { close(turn) }, 0)
						<-turn
					}
				}
				return nil
			}
			_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}, map[time.Duration]act{
				0: func(e *testsuite.TestWorkflowEnvironment) { env = e },
			})
			if !temporal.IsCanceledError(err) {
				t.Fatalf("%v", err)
			}
			if f.nodes[2].Talos == v14.Talos != (at == "boot") || f.nodes[3].Talos != v13.Talos || f.nodes[1].Talos != v14.Talos {
				t.Errorf("%v", f.log)
			}
		})
	}
}

// A cancellation while the run waits for an approval ends it at once.
func TestUpgradeCancelDuringAnApproval(t *testing.T) {
	f := newFleet(1, 2, v13, v14)
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true, Approve: upgradeplan.ApproveNode}},
		map[time.Duration]act{
			time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
			},
			2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				if s := upgradeStatus(t, env); !strings.Contains(s.PendingApproval, "demo-worker-00") {
					t.Errorf("asks %q", s.PendingApproval)
				}
				env.CancelWorkflow()
			},
		})
	if !temporal.IsCanceledError(err) || f.nodes[0].Talos != v14.Talos || f.nodes[1].Talos != v13.Talos {
		t.Errorf("%v, %v", err, f.log)
	}
}

// After the first change, a failure of the whole cluster also blocks the run. It keeps the lock, and resume
// finishes it.
func TestUpgradeBlocksAfterTheFirstChange(t *testing.T) {
	f := newFleet(1, 1, v13, v14)
	f.refuse = func(action, node string, n int) error {
		if action == "pull" && node == "demo-worker-00" && f.nodes[1].Talos == v14.Talos && n == 2 {
			return temporal.NewNonRetryableApplicationError("no such image", string(fault.Invalid), nil)
		}
		return nil
	}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "no such image") || !strings.Contains(s.Blocked, "Kubernetes") {
				t.Errorf("blocked: %q", s.Blocked)
			}
			env.SignalWorkflow(api.SignalResume, nil)
		},
	})
	if err != nil || out.To != v14 || f.counts["reboot demo-worker-00"] != 1 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
}

// With a long history the upgrade continues as new when no node is in progress, and keeps the decisions of
// operators. The length at which Temporal suggests a new run is too short for a rollout.
func TestUpgradeContinuesAsNew(t *testing.T) {
	for _, tc := range []struct {
		name         string
		length, size int
		goesOn       bool // continues in the same run
	}{
		{name: "proposed", length: upgrade.MaxRolloutEvents, size: upgrade.MaxRolloutBytes, goesOn: true},
		{name: "many events", length: upgrade.MaxRolloutEvents + 1},
		{name: "many bytes", size: upgrade.MaxRolloutBytes + 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFleet(1, 6, v13, v14)
			out, err := f.run(t, api.UpgradeInput{
				Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true, Approve: upgradeplan.ApproveStage},
			},
				map[time.Duration]act{
					time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
						env.SignalWorkflow(api.SignalSkipNode, api.UpgradeRequest{Node: "demo-worker-05"})
						env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
						env.SetContinueAsNewSuggested(true)
						env.SetCurrentHistoryLength(tc.length)
						env.SetCurrentHistorySize(tc.size)
					},
					2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
						env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
					},
				})
			if tc.goesOn {
				if err != nil || out.To != v14 || out.Upgraded != 6 {
					t.Errorf("%+v, %v, %v", out, err, f.log)
				}
				return
			}
			var next *workflow.ContinueAsNewError
			if !errors.As(err, &next) {
				t.Fatalf("%v, %v", err, f.log)
			}
			var in api.UpgradeInput
			if err := converter.GetDefaultDataConverter().FromPayloads(next.Input, &in); err != nil {
				t.Fatal(err)
			}
			if in.Problem != "" || in.Cluster != "demo" || in.State == nil || !slices.Contains(in.State.Skipped, "worker05") || len(in.State.Approved) != 1 ||
				in.State.From != v13 {
				t.Errorf("carried: %+v", in)
			}
		})
	}
}

// Requests that are not possible now are refused with the reason.
func TestUpgradeRefusesRequests(t *testing.T) {
	f := newFleet(1, 2, v13, v14)
	answers := map[string]string{}
	ask := func(env *testsuite.TestWorkflowEnvironment, op, id string, req api.UpgradeRequest) {
		update(env, t, op, id, req, func(a api.UpgradeAnswer, err error) {
			answers[id] = a.Message
			if err != nil {
				answers[id] = err.Error()
			}
		})
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage, SingleControlPlane: true}},
		map[time.Duration]act{
			time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				ask(env, api.SignalResume, "resume", api.UpgradeRequest{})
				ask(env, api.SignalSkipNode, "skip", api.UpgradeRequest{Node: "other"})
				ask(env, api.SignalPause, "pause", api.UpgradeRequest{By: "ada@laptop", Reason: "lunch"})
				ask(env, api.SignalApprove, "approve", api.UpgradeRequest{})
			},
			2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				ask(env, api.SignalApprove, "again", api.UpgradeRequest{})
				ask(env, api.SignalPause, "pause again", api.UpgradeRequest{})
				if len(f.log) > 2 {
					t.Errorf("a node was begun while paused: %v", f.log)
				}
				if p := upgradeStatus(t, env).State.Pause; p == nil || p.By != "ada@laptop" || p.Reason != "lunch" || p.Since.IsZero() {
					t.Errorf("who paused is not told: %+v", p)
				}
				ask(env, api.SignalResume, "resume now", api.UpgradeRequest{})
			},
			3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
				ask(env, api.SignalApprove, "second", api.UpgradeRequest{})
			},
		})
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]string{
		"resume": "neither paused nor blocked", "skip": "has no node", "pause": "paused:", "approve": "approved: Talos",
		"again": "nothing waits", "pause again": "paused already", "resume now": "resumed", "second": "approved: Kubernetes",
	} {
		if !strings.Contains(answers[id], want) {
			t.Errorf("%s: %q, want %q", id, answers[id], want)
		}
	}
}

// If a node stays outdated after several attempts, the run is blocked and names it. Skipping the node ends
// the run.
func TestUpgradeBlocksAtOutdatedNodes(t *testing.T) {
	f := newFleet(1, 2, v13, plan.Versions{Talos: v14.Talos, Schematic: "s1", Kubernetes: v13.Kubernetes})
	f.refuse = func(action, node string, _ int) error {
		if action == "boot" && node == "demo-worker-01" {
			f.relapse = "demo-worker-01"
		}
		return nil
	}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}, map[time.Duration]act{
		100 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "still outdated after 4 attempts: demo-worker-01") {
				t.Errorf("blocked: %q", s.Blocked)
			}
			env.SignalWorkflow(api.SignalSkipNode, api.UpgradeRequest{Node: "demo-worker-01"})
		},
	})
	if err != nil || !slices.Equal(out.Skipped, []string{"demo-worker-01"}) || out.Upgraded != 3 {
		t.Errorf("%+v, %v, %v", out, err, f.counts)
	}
}

// A run that continues an upgrade after its first change skips the pre-flight, and a failure blocks it.
func TestUpgradeContinuesAfterTheFirstChange(t *testing.T) {
	f := newFleet(1, 2, v13, v14)
	f.problems = []plan.Refusal{{Field: "demo-worker-00", Reason: "is cordoned"}}
	f.refuse = func(action, _ string, n int) error {
		if action == "snapshot" && n == 1 {
			return temporal.NewNonRetryableApplicationError("no such store", string(fault.Invalid), nil)
		}
		return nil
	}
	in := api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}, State: &api.UpgradeState{Begun: true, From: v13}}
	out, err := f.run(t, in, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "no such store") {
				t.Errorf("blocked: %q", s.Blocked)
			}
			env.SignalWorkflow(api.SignalResume, nil)
		},
	})
	if err != nil || out.To != v14 {
		t.Errorf("%+v, %v", out, err)
	}
}
