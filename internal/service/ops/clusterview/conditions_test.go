package clusterview

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// The state, the texts, the row of the list, the line of the group and the word for the node all follow from the condition.
func TestEveryViewShowsACondition(t *testing.T) {
	const node = "demo-cp-aaaa0"
	fault := func(kind live.FaultKind) func(*ClusterStatus, *api.GroupStatus) {
		return func(_ *ClusterStatus, g *api.GroupStatus) {
			g.Faults = []live.MachineFault{{Kind: kind, Node: node, What: "it is broken"}}
		}
	}
	for reason, tc := range map[health.Reason]struct {
		change        func(*ClusterStatus, *api.GroupStatus)
		cluster, node report.State
		says          string
	}{
		health.VolumeFailed:   {fault(live.FaultVolume), report.Troubled, report.Degraded, "it is broken"},
		health.BootIncomplete: {fault(live.FaultBoot), report.Troubled, report.Degraded, "it is broken"},
		health.MachineFailed: {func(_ *ClusterStatus, g *api.GroupStatus) {
			g.Members[0].CloudState, g.Members[0].CloudNote = cloud.MachineFailed, "the cloud reports ERROR"
		}, report.Troubled, report.Degraded, "the cloud reports ERROR"},
		health.NotReady: {func(_ *ClusterStatus, g *api.GroupStatus) {
			g.Members[0].NotReady, g.Members[0].Note = opstest.T0, "the node is not Ready"
		}, report.Troubled, "not ready", "the node is not Ready"},
		health.LeaderMissing: {
			func(_ *ClusterStatus, g *api.GroupStatus) { g.Leaderless = []string{"kube-scheduler"} }, report.Troubled, "ready", "has no leader",
		},
		health.MemberMissing: {func(s *ClusterStatus, g *api.GroupStatus) {
			s.Lifecycle, s.unlocked, g.Etcd = &runs.Lifecycle{Type: api.TypeReplaceNode, Running: true}, false, []live.EtcdProblem{{Node: node}}
		}, report.Degraded, "ready", "is not a member of etcd"},
		health.DatabaseCAExpiring: {func(_ *ClusterStatus, g *api.GroupStatus) {
			g.Database = live.DatabaseHealth{Address: "db:5432/demo", CAExpires: opstest.T0}
		}, report.Degraded, "ready", "is valid only until"},
		health.UnknownMachines: {func(_ *ClusterStatus, g *api.GroupStatus) { g.Unknown = []string{"stray"} }, report.Healthy, "ready", "stray has the tags"},
		health.NotRead:         {func(_ *ClusterStatus, g *api.GroupStatus) { g.Unread = []string{node} }, report.Unknown, report.Unknown, "are not known"},
	} {
		t.Run(string(reason), func(t *testing.T) {
			s := settled()
			tc.change(&s, &s.Groups[0])
			s = concluded(s)
			row := ListedCluster{}.With(s)
			told := row.Unknown
			for _, p := range slices.Concat(row.Problems, row.Notes) {
				told = append(told, p.What)
			}
			if row.State != tc.cluster || len(told) != 1 || !strings.Contains(told[0], tc.says) {
				t.Errorf("the cluster is %s, with %q", row.State, told)
			}
			if !slices.ContainsFunc(row.Conditions, func(c health.Condition) bool { return c.Reason == reason }) {
				t.Errorf("its row has the conditions %+v", row.Conditions)
			}
			if state, _ := groupview.NodeState(s.Nodes[0]); state != tc.node {
				t.Errorf("the node is %s", state)
			}
			if line := strings.Join(groupview.Summary(s.Groups[0], opstest.T0), "; "); reason != health.NotRead && !strings.Contains(line, tc.says) {
				t.Errorf("the line of its group is %q", line)
			}
		})
	}
}

func TestAFreshBackupEndsTheCondition(t *testing.T) {
	s := settled()
	s.Groups[0].Backups = &cluster.StoppedBackups{}
	if got := concluded(s); got.State != report.Troubled || len(got.Conditions.Failing(health.BackupsCurrent)) != 1 {
		t.Errorf("without a backup the cluster is %s, with %+v", got.State, got.Conditions)
	}
	s.Backup = &BackupState{every: 1 << 40, Last: &cluster.StoredBackup{At: opstest.T0, Proof: &cluster.BackupProof{}}}
	if got := concluded(s); got.State != report.Healthy || !got.Conditions.AllTrue() {
		t.Errorf("with one it is %s, with %+v", got.State, got.Conditions)
	}
}
