package clusterview

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestStatesOfAClusterAndItsOperation(t *testing.T) {
	file := func(state gitops.FollowState, paused ...string) func(*ClusterStatus) {
		return func(s *ClusterStatus) {
			s.Owner = sourceview.OwnerIn(gitops.Following{
				Source: gitops.GitSource{Name: "fleet", Paused: paused}, Cluster: gitops.FollowedCluster{Name: "demo", State: state, Commit: "4be81c0"},
			}, s.record, sourceview.Fleets{})
		}
	}
	for name, tc := range map[string]struct {
		change             func(*ClusterStatus)
		cluster, operation report.State
	}{
		"nothing is wrong":     {file(gitops.FollowApplying), report.Healthy, report.Running},
		"a part is not known":  {func(s *ClusterStatus) { s.Unknown = []string{"backups"} }, report.Unknown, report.Running},
		"it is being created":  {func(s *ClusterStatus) { s.Phase = cluster.PhaseCreating }, report.Creating, report.Running},
		"it asks":              {func(s *ClusterStatus) { s.Upgrade.PendingApproval = "stage 1" }, report.Waiting, report.NeedsApproval},
		"it is paused":         {func(s *ClusterStatus) { s.Upgrade.Paused = true }, report.Waiting, report.Paused},
		"it is blocked":        {func(s *ClusterStatus) { s.Upgrade.Blocked = "no capacity" }, report.Waiting, report.Blocked},
		"no worker runs":       {func(s *ClusterStatus) { s.Workers = "no worker runs" }, report.Troubled, report.Waiting},
		"its file is gone":     {file(gitops.FollowMissing), report.Troubled, report.Running},
		"its sync has stopped": {file(gitops.FollowStopped), report.Troubled, report.Running},
		"its sync is paused":   {file(gitops.FollowApplied, "demo"), report.Waiting, report.Running},
		"its file deletes":     {file(gitops.FollowApproval), report.Waiting, report.Running},
		"a scheduled backup has failed": {
			func(s *ClusterStatus) {
				s.BackupAttempts = []BackupAttempt{{Scheduled: true, Failure: "no such bucket"}}
			}, report.Degraded, report.Running,
		},
	} {
		s := ClusterStatus{
			Cluster: cluster.Ref{Name: "demo"}, Phase: cluster.PhaseReady, Upgrade: &api.UpgradeStatus{},
			Lifecycle: &runs.Lifecycle{Type: api.TypeRollingUpgrade, Running: true},
		}
		tc.change(&s)
		if s.Conclude(opstest.T0); s.State != tc.cluster || s.Lifecycle.State != tc.operation {
			t.Errorf("%s: the cluster is %q and its operation %q, want %q and %q", name, s.State, s.Lifecycle.State, tc.cluster, tc.operation)
		}
		if row := (ListedCluster{}).With(s); row.State != s.State || row.WaitsForPerson != (s.State == report.Waiting) {
			t.Errorf("%s: its row is %q, and waits: %t", name, row.State, row.WaitsForPerson)
		}
	}
}

func talosStage() upgradeplan.UpgradePlan {
	return upgradeplan.UpgradePlan{Stages: []upgradeplan.StagePlan{{Stage: upgradeplan.Stage{
		Kind: upgradeplan.StageTalos, From: plan.Versions{Talos: "v1.13.5", Kubernetes: "v1.36.3"}, To: plan.Versions{Talos: "v1.14.1", Kubernetes: "v1.36.3"},
	}}}}
}

func TestVersionsThatNodesMayLackAreMarked(t *testing.T) {
	for want, s := range map[string]ClusterStatus{
		"v1.14.1, v1.36.3":                         {},
		"v1.13.5 to v1.14.1, v1.36.3":              {Upgrade: &api.UpgradeStatus{Stage: 1, Plan: talosStage()}},
		"v1.14.1 in the spec, v1.36.3 in the spec": {Unfinished: []string{"nodes"}},
	} {
		s.Phase = cluster.PhaseReady
		s.Conclude(opstest.T0)
		if talos, kubernetes := s.Changing.Describe("v1.14.1", "v1.36.3"); talos+", "+kubernetes != want {
			t.Errorf("the versions are %s and %s, want %s", talos, kubernetes, want)
		}
	}
}

func TestApprovalOfTheFirstStageSaysItsEffect(t *testing.T) {
	asks := awaitsOperator(api.UpgradeStatus{PendingApproval: "stage 1", Plan: talosStage()}, "demo")
	if effect := asks[0].Actions[0].Effect; !strings.Contains(effect, "drains and reboots") {
		t.Errorf("its effect is %q", effect)
	}
}

func TestProblemsNameTheirNode(t *testing.T) {
	blocked := api.NodeRoll{RolloutNode: upgradeplan.RolloutNode{Name: "a", State: upgradeplan.RolloutRunning}, Blocked: true}
	applied := api.ApplyResult{Differences: []driftplan.Difference{{Where: "node d"}, {Where: "network"}}}
	s := ClusterStatus{
		NodeWork: []NodeWork{{Node: "b"}}, Upgrade: &api.UpgradeStatus{Blocked: "the drain", Nodes: []api.NodeRoll{blocked}},
		unmet: unmetProblems("demo", applied), Doing: []Work{{Node: "c", Paused: true}},
	}
	var nodes []string
	for _, p := range s.problems(opstest.T0) {
		nodes = append(nodes, p.Node)
	}
	if got := strings.Join(nodes, ","); got != "b,a,d,,c" {
		t.Errorf("the problems name %s", got)
	}
}
