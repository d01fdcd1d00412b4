package upgrade

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The machine of a question says which node waits for an approval, not its text.
func TestApprovalOfAnotherNodeIsRefused(t *testing.T) {
	node := func(id, name string) *rollingNode {
		return &rollingNode{NodeRoll: api.NodeRoll{RolloutNode: upgradeplan.RolloutNode{Machine: id, Name: name}}}
	}
	c := &Control{Scope: &Scope{
		Book:         &runbook.Runbook{Caller: runbook.Caller{Cancelled: func() bool { return false }}},
		PlanProgress: &PlanProgress{nodes: []*rollingNode{node("a", "demo-cp-a"), node("b", "demo-cp-b")}},
	}}
	c.approvalFor = approvalStep{machine: "a", text: "shall the work begin on demo-cp-b"}
	for name, want := range map[string]fault.Kind{"": "", "demo-cp-a": "", "a": "", "demo-cp-b": fault.Conflict, "demo-cp-c": fault.Conflict} {
		if got := runbook.KindOf(c.validate(api.SignalApprove, api.UpgradeRequest{Node: name})); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}

func TestApprovalOfAnotherStepIsRefused(t *testing.T) {
	c := &Control{Scope: &Scope{Book: &runbook.Runbook{Caller: runbook.Caller{Cancelled: func() bool { return false }}}, PlanProgress: &PlanProgress{}}}
	c.approvalFor = approvalStep{text: "Kubernetes"}
	for read, want := range map[string]fault.Kind{"Kubernetes": "", "Talos": fault.Conflict, "": fault.Conflict} {
		if got := runbook.KindOf(c.validate(api.SignalApprove, api.UpgradeRequest{PendingApproval: &read})); got != want {
			t.Errorf("%q: %q, want %q", read, got, want)
		}
	}
}

// The state of running upgrades contains the keys of approvals, so they never change.
func TestKeysOfApprovals(t *testing.T) {
	from, to := plan.Versions{Talos: "v1.13.5", Kubernetes: "v1.35.1"}, plan.Versions{Talos: "v1.14.1", Kubernetes: "v1.36.3"}
	n := &rollingNode{NodeRoll: api.NodeRoll{RolloutNode: upgradeplan.RolloutNode{Machine: "a", Name: "demo-cp-a"}}}
	for want, q := range map[string]approvalStep{
		"Talos v1.13.5 to v1.14.1":            aboutStage(upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: from, To: to}),
		"Talos v1.14.1 with other extensions": aboutStage(upgradeplan.Stage{Kind: upgradeplan.StageTalos, From: to, To: to}),
		"Kubernetes v1.35.1 to v1.36.3":       aboutStage(upgradeplan.Stage{Kind: upgradeplan.StageKubernetes, From: from, To: to}),
		"machine configs":                     aboutStage(upgradeplan.Stage{Kind: upgradeplan.StageConfig, From: from, To: to}),
		"talos on demo-cp-a":                  aboutNode(api.WorkTalos, n),
	} {
		if q.key != want {
			t.Errorf("key %q, want %q", q.key, want)
		}
	}
}
