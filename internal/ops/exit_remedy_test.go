package ops

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestOnlyNodesThatMayBeSkippedAreAdvised(t *testing.T) {
	stages := []upgradeplan.StagePlan{{Stage: upgradeplan.Stage{Kind: upgradeplan.StageTalos}}, {Stage: upgradeplan.Stage{Kind: upgradeplan.StageKubernetes}}}
	for name, tc := range map[string]struct {
		role  cluster.Role
		stage int
		work  api.NodeWork
		want  bool
	}{
		"a worker node":                     {cluster.RoleWorker, 1, "", true},
		"a control plane before Kubernetes": {cluster.RoleControlPlane, 1, "", false},
		"its kubelet":                       {cluster.RoleControlPlane, 2, api.WorkKubelet, true},
	} {
		s := api.UpgradeStatus{Stage: tc.stage, Work: tc.work, Plan: upgradeplan.UpgradePlan{Stages: stages}}
		s.Nodes = []api.NodeRoll{{RolloutNode: upgradeplan.RolloutNode{Name: "a", Role: tc.role, State: upgradeplan.RolloutRunning}, Blocked: true}}
		if got := unblockAdvice("demo", s); strings.Contains(string(got), "skip-node demo a;") != tc.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestControlPlanesAreReplacedOnlyWithQuorum(t *testing.T) {
	for name, tc := range map[string]struct {
		planes, stopped int
		want            string
	}{
		"one of three is stopped":      {3, 1, "replace"},
		"two of three are stopped":     {3, 2, "restore"},
		"two of five are stopped":      {5, 2, "replace"},
		"the only one is stopped":      {1, 1, "restore"},
		"the only one is not Ready":    {1, 0, ""},
		"three run, and none is Ready": {3, 0, "replace"},
	} {
		g := workerGroup("demo", "cp", tc.planes)
		g.Role = cluster.RoleControlPlane
		for i := range g.Members {
			if g.Members[i].NotReady = t0; i < tc.stopped {
				g.Members[i].CloudState = cloud.MachineStopped
			}
		}
		got := recoveryAdvice(g, g.Members[0])
		_, command, _ := strings.Cut(string(got), ": ")
		if remedy.Remedy(command).Subcommand() != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
