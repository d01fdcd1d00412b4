package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// noticedGroup has some ready members.
func noticedGroup(role cluster.Role, ready int) GroupStatus {
	s := GroupStatus{GroupFacts: GroupFacts{Cluster: cluster.Ref{Name: "demo"}, Group: "general", Role: role}, Target: ready}
	for i := range ready {
		s.Members = append(s.Members, GroupMember{MemberStatus: MemberStatus{Name: fmt.Sprintf("demo-%d", i), Phase: MemberReady}})
	}
	return s
}

func TestGroupNotices(t *testing.T) {
	since := time.Date(2026, 11, 1, 3, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		role   cluster.Role
		change func(*GroupStatus)
		// want has the type of each notice, and words of it.
		want []string
	}{
		"healthy": {cluster.RoleWorker, func(*GroupStatus) {}, nil},
		"a node is down, and RepairNodes knows it": {cluster.RoleWorker, func(s *GroupStatus) { s.Members[1].NotReady = since }, nil},
		"a node of another tool's cluster is down": {cluster.RoleWorker, func(s *GroupStatus) { s.Standalone, s.Members[1].NotReady = true, since }, []string{
			"NodesNotReady: 1 of 3 nodes of group general are not ready: demo-1 → ichor group demo/general",
		}},
		"it cannot grow": {cluster.RoleWorker, func(s *GroupStatus) {
			s.Target, s.Backoff, s.Failure = 5, &BackoffStatus{Since: since, Until: since.Add(time.Minute)},
				&Failure{Kind: fault.Quota, Message: "the account is full"}
		}, []string{"NodeGroupCannotGrow: node group general cannot create its machines: the account is full (Quota) → " +
			"ask the cloud for a higher quota, then retry: ichor resume demo/general"}},
		"it could not, and does not have to any more": {cluster.RoleWorker, func(s *GroupStatus) {
			s.Backoff = &BackoffStatus{Since: since, Until: since.Add(time.Minute)}
		}, nil},
		"it could not yesterday, and creates others": {cluster.RoleWorker, func(s *GroupStatus) {
			s.Target, s.Backoff = 5, &BackoffStatus{Since: since.Add(-24 * time.Hour), Until: since.Add(-23 * time.Hour)}
		}, nil},
		"its credentials are refused": {cluster.RoleWorker, func(s *GroupStatus) { s.Blocked = "token revoked" }, []string{
			"NodeGroupBlocked: node group general is blocked: token revoked → ichor resume demo/general",
		}},
		"it is being deleted": {cluster.RoleWorker, func(s *GroupStatus) { s.Ending, s.Blocked = true, "token revoked" }, nil},
		"a control plane is down": {cluster.RoleControlPlane, func(s *GroupStatus) {
			s.Members[0].NotReady, s.Members[0].Note = since, "the machine was stopped"
		}, []string{"ControlPlaneDown: control plane demo-0 is down: the machine was stopped → if it does not come back: ichor replace demo demo-0" +
			"; if a change is blocked, first: ichor cancel demo"}},
		"etcd has no quorum": {cluster.RoleControlPlane, func(s *GroupStatus) {
			s.Members, s.Target = s.Members[:1], 1
			s.Members[0].NotReady, s.Members[0].Note = since, "the machine was stopped"
		}, []string{"ControlPlaneDown: control plane demo-0 is down: the machine was stopped → start the machines that are stopped; " +
			"if they are lost: ichor restore demo"}},
		"no leader": {cluster.RoleControlPlane, func(s *GroupStatus) { s.Leaderless = []string{"kube-scheduler"} }, []string{
			"LeaderMissing: kube-scheduler has no leader → the logs of its pods in kube-system have the cause; " +
				"if that is a config patch, correct it, and commit it or run: ichor apply -f FILE",
		}},
		"etcd": {cluster.RoleControlPlane, func(s *GroupStatus) {
			s.Etcd = []live.EtcdProblem{{Node: "demo-2"}, {Alarm: "NOSPACE", Advice: "free space"}}
		}, []string{
			"EtcdMemberMissing: control plane demo-2 is not a member of etcd → ichor replace demo demo-2",
			"EtcdAlarm: etcd has raised an alarm: NOSPACE → free space",
		}},
		"a machine has failed, and works": {cluster.RoleControlPlane, func(s *GroupStatus) {
			s.Members[0].CloudState, s.Members[0].CloudNote = cloud.MachineFailed, "the cloud reports ERROR"
		}, []string{"MachineDegraded: demo-0: the cloud reports ERROR; its node is Ready → when the node can be spared, give it a hard reboot in the cloud"}},
		"the Kubernetes API is silent": {cluster.RoleControlPlane, func(s *GroupStatus) { s.Silent = since }, []string{
			"KubernetesSilent: the Kubernetes API is unreachable → ichor status demo",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := noticedGroup(tc.role, 3)
			tc.change(&s)
			var got []string
			for _, n := range GroupNotices(s, nil, since) {
				got = append(got, fmt.Sprintf("%s: %s → %s", n.Type, n.What, n.Do))
				if n.Impact == "" || n.ID == "" {
					t.Errorf("%s has no meaning or no id", n.What)
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
	s := noticedGroup(cluster.RoleControlPlane, 3)
	s.Members[0].NotReady, s.Members[1].NotReady = since, since
	if n := GroupNotices(s, nil, since); len(n) != 2 || !strings.Contains(n[0].Impact, "lost quorum") {
		t.Errorf("two of three control planes are down: %+v", n)
	}
	s = noticedGroup(cluster.RoleWorker, 3)
	s.Target, s.Backoff = 5, &BackoffStatus{Since: since, Until: since.Add(time.Minute)}
	if n := GroupNotices(s, []string{health.KeyShortage}, since.Add(time.Hour)); len(n) != 1 || n[0].ID != health.KeyShortage {
		t.Errorf("the group tries again: %+v", n)
	}
	large := noticedGroup(cluster.RoleWorker, 20)
	large.Standalone = true
	for i := range large.Members {
		large.Members[i].NotReady = since
	}
	if n := GroupNotices(large, nil, since); len(n) != 1 ||
		n[0].What != "no node of group general is ready: demo-0, demo-1, demo-2, demo-3, demo-4 and 15 more" {
		t.Errorf("all nodes are down: %+v", n)
	}
	if n := GroupNotices(large, []string{noticeNodes}, since); len(n) != 2 || n[0].ID != noticeNodes || n[1].ID != noticeAllNodes {
		t.Errorf("all nodes are down after one: %+v", n)
	}
}

// TestRepairNotices has one message about all nodes of a group that need a person.
func TestRepairNotices(t *testing.T) {
	off := "not repaired: repair is off for its group"
	got := RepairNotices([]repairplan.RepairNote{
		{Group: "general", Node: "demo-2", Text: off, Do: "ichor replace demo demo-2"},
		{Group: "general", Node: "demo-3", Text: off, Do: "ichor replace demo demo-3"},
		{Group: "general", Node: "demo-4", Text: "is being replaced by demo-5"},
		{Group: cluster.ControlPlaneGroup, Node: "demo-cp-1", Text: "not repaired: it must be replaced manually", Do: "ichor replace demo demo-cp-1"},
	})
	want := []cluster.Notice{{
		ID: "nodes of general", Type: cluster.NoticeRepairStopped, What: "nodes of group general are not ready: demo-2, demo-3",
		Impact: "Manual action is needed. demo-2 is " + off + ".", Do: "ichor replace demo demo-2",
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	all := RepairNotices([]repairplan.RepairNote{{Group: "general", Node: "demo-2", Text: off, Do: "ichor group demo/general", Extent: repairplan.RepairAll}})
	if len(all) != 1 || all[0].ID != "all nodes of general" {
		t.Errorf("a standing notice of one node hides that all have failed: %+v", all)
	}
}
