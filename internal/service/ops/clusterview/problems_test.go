package clusterview

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func concluded(s ClusterStatus) ClusterStatus {
	s.Conclude(opstest.T0)
	return s
}

func problemsOfGroup(s api.GroupStatus, now time.Time) []report.Problem {
	return groupview.Cluster{}.Conclude([]api.GroupStatus{s}, now).Problems
}

func TestWhatCountsAsTrouble(t *testing.T) {
	healthy := ClusterStatus{
		Cluster: cluster.Ref{Name: "demo", UID: "u"}, Phase: cluster.PhaseReady, Groups: []api.GroupStatus{opstest.WorkerGroup("demo", "worker", 2)},
		Lifecycle: &runs.Lifecycle{Type: api.TypeProvisionCluster, Status: "completed"},
		Failure:   "an earlier creation failed", // the run after it did not
	}
	if got := concluded(healthy).Problems; len(got) > 0 {
		t.Errorf("troubles of a healthy cluster: %+v", got)
	}
	// A failed creation removes its resources or keeps them, as the spec says.
	failing := ClusterStatus{
		Cluster: cluster.Ref{Name: "demo", UID: "u"}, Lifecycle: &runs.Lifecycle{Type: api.TypeProvisionCluster, Running: true},
		Progress: &api.Progress{Failure: &api.Failure{Kind: fault.Quota, Message: "the account is full"}},
	}
	if diff := cmp.Diff([]report.Problem{{What: "ProvisionCluster has failed and is ending: the account is full (Quota)"}},
		failing.problems(opstest.T0)); diff != "" {
		t.Errorf("a creation that fails (-want +got):\n%s", diff)
	}
	// Groups end during a deletion. Otherwise each of them has to run.
	lost := ClusterStatus{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Phase: cluster.PhaseReady, lost: []string{"cp", "worker"}}
	if got := lost.problems(opstest.T0); len(got) != 1 || !strings.HasSuffix(got[0].What, ": cp, worker") ||
		!strings.Contains(string(got[0].Do), "ichor apply -f FILE") {
		t.Errorf("groups without a workflow: %+v", got)
	}
	lost.Lifecycle = &runs.Lifecycle{Type: api.TypeDeleteCluster, Running: true}
	if got := lost.problems(opstest.T0); len(got) > 0 {
		t.Errorf("groups that end: %+v", got)
	}
	soldOut := ClusterStatus{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Upgrade: &api.UpgradeStatus{Blocked: "flex-8-2 is sold out", Work: api.WorkReplace}}
	if got := soldOut.problems(opstest.T0); len(got) != 1 ||
		!strings.Contains(string(got[0].Do), "keep the previous machines: ichor cancel demo, then ichor apply -f FILE") {
		t.Errorf("a flavor that is sold out: %+v", got)
	}
	gone := opstest.WorkerGroup("demo", "cp", 1)
	gone.Role, gone.Failure = cluster.RoleControlPlane, &api.Failure{Kind: fault.NotFound, Message: "demo-cp-aaaa0: the machine was deleted in the cloud"}
	gone.Members[0].Phase, gone.Members[0].Note = api.MemberFailed, "the machine was deleted in the cloud"
	want := []report.Problem{{
		Group: "cp", Node: "demo-cp-aaaa0", What: "demo-cp-aaaa0: the machine was deleted in the cloud", Do: "replace it: ichor replace demo demo-cp-aaaa0",
		Actions: []report.Action{{Kind: report.ActionReplace, Group: "cp", Node: "demo-cp-aaaa0"}}, Down: gone.Members[0].Since,
	}}
	if diff := cmp.Diff(want, problemsOfGroup(gone, opstest.T0)); diff != "" {
		t.Errorf("a control plane that was deleted in the cloud (-want +got):\n%s", diff)
	}
	kept := opstest.WorkerGroup("demo", "cp", 1)
	kept.Members[0].Kept, kept.Members[0].Note, kept.Members[0].NotReady = true, "the machine was stopped", opstest.T0
	if got := problemsOfGroup(kept, opstest.T0); len(got) > 0 {
		t.Errorf("a machine that is kept until a restored cluster is ready: %+v", got)
	}
}

func TestAdviceForAGroupThatDoesNotGrow(t *testing.T) {
	beyond, full := &api.Failure{Kind: fault.Quota, Reason: fault.BeyondMax}, &api.Failure{Kind: fault.Quota}
	for name, tc := range map[string]struct {
		why    *api.Failure
		change func(*api.GroupStatus)
		want   string
	}{
		"beyond max":             {beyond, func(*api.GroupStatus) {}, "raise its max"},
		"the back-off has ended": {full, func(*api.GroupStatus) {}, "ask the cloud for a higher quota"},
		"no longer wanted":       {full, func(s *api.GroupStatus) { s.Target = 1 }, "show its machines"},
		"being deleted":          {full, func(s *api.GroupStatus) { s.Ending = true }, "show its machines"},
		"no worker reads nodes":  {beyond, func(s *api.GroupStatus) { s.Read, s.ReadLife = opstest.T0, time.Second }, "check the workers"},
		"the store is away": {full, func(s *api.GroupStatus) {
			s.Backoff, s.Silent, s.Store = &api.BackoffStatus{Until: opstest.T0}, opstest.T0, "connection refused"
		}, string(health.StoreRemedy)},
	} {
		s := opstest.WorkerGroup("demo", "worker", 1)
		s.Target, s.Members = 2, append(s.Members, opstest.Member("demo-worker-bbbbb", api.MemberFailed, tc.why))
		tc.change(&s)
		if got := problemsOfGroup(s, opstest.At(100)); len(got) != 1+min(len(s.Store), 1) || !strings.HasPrefix(string(got[0].Do), tc.want) {
			t.Errorf("%s: %q, want the advice %q", name, got, tc.want)
		}
	}
}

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
		if got := unblockAdvice("demo", s, false); strings.Contains(string(got), "skip-node demo a;") != tc.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestAClusterWithoutIsolationIsAProblem(t *testing.T) {
	onCloud, onPool := cluster.Spec{}, cluster.Spec{Cloud: cluster.Cloud{Provider: "machines", Pool: cluster.Source{File: "pool.yaml"}}}
	var declined cluster.Spec
	declined.Network.PodMetadata, declined.ControlPlane.Namespaces = cluster.PodMetadataAllow, cluster.NamespacesAll
	for name, tc := range map[string]struct {
		spec         cluster.Spec
		source, want string
	}{
		"on a cloud":        {spec: onCloud, want: `podMetadata.*namespaces.*ichor apply -f FILE$`},
		"on a pool":         {spec: onPool, want: `can run on control planes.*ichor apply -f FILE$`},
		"from a source":     {spec: onCloud, source: "fleet", want: `its source "fleet" next applies its spec$`},
		"with the defaults": {spec: onCloud.WithIsolation(), want: `^$`},
		"by choice":         {spec: declined, want: `^$`},
	} {
		s := ClusterStatus{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Phase: cluster.PhaseReady}
		s.record.Phase, s.record.Spec, s.record.Owner.Source = s.Phase, tc.spec, tc.source
		got := ""
		for _, p := range s.problems(opstest.T0) {
			got += p.String()
		}
		if !regexp.MustCompile(tc.want).MatchString(got) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
