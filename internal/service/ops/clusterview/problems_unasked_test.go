package clusterview

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// `ichor status` tells unasked of all that needs a person, each with the command to type.
func TestStatusTellsOfAllThatNeedsAPerson(t *testing.T) {
	opstest.UTC(t)
	planes := func(change func(*api.GroupStatus)) ClusterStatus {
		g := opstest.WorkerGroup("demo", "cp", 3)
		g.Role, g.Min, g.Max = cluster.RoleControlPlane, 0, 0
		change(&g)
		return ClusterStatus{Groups: []api.GroupStatus{g}}
	}
	workers := func(change func(*api.GroupStatus)) ClusterStatus {
		g := opstest.WorkerGroup("demo", "worker", 3)
		change(&g)
		return ClusterStatus{Groups: []api.GroupStatus{g}}
	}
	backups := func(b BackupState) ClusterStatus {
		b.every, b.Every, b.since = time.Hour, "1h0m0s", opstest.T0.Add(-24*time.Hour)
		return ClusterStatus{Backup: &b}
	}
	old := &cluster.StoredBackup{At: opstest.T0.Add(-3 * time.Hour), Proof: &cluster.BackupProof{}}
	for name, tc := range map[string]struct {
		state ClusterStatus
		want  string
	}{
		"a member has left etcd": {
			planes(func(g *api.GroupStatus) { g.Etcd = []live.EtcdProblem{{Node: "demo-cp-aaaa1"}} }),
			"✘ control plane demo-cp-aaaa1 is not a member of etcd\n  → ichor replace demo demo-cp-aaaa1\n",
		},
		"a control plane is down": {
			planes(func(g *api.GroupStatus) {
				g.Members[2].NotReady, g.Members[2].Note, g.Members[2].CloudState = opstest.T0, "the machine was stopped", cloud.MachineStopped
			}),
			"✘ demo-cp-aaaa2: the machine was stopped\n  → start it in the cloud, or replace it: ichor replace demo demo-cp-aaaa2\n",
		},
		"a worker node is down, and Ichor does not repair it": {
			workers(func(g *api.GroupStatus) {
				g.Members[0].NotReady, g.Members[0].Note = opstest.T0, "the node is not Ready; left alone: repair is off for its group"
			}),
			"✘ demo-worker-aaaa0: the node is not Ready; left alone: repair is off for its group\n" +
				"  → if it does not come back, replace it: ichor replace demo demo-worker-aaaa0\n",
		},
		"a group cannot grow": {
			workers(func(g *api.GroupStatus) {
				g.Target, g.Max, g.Backoff = 4, 5, &api.BackoffStatus{Until: opstest.At(361), Failures: 1}
				g.Members = append(g.Members,
					opstest.Member("demo-worker-bbbbb", api.MemberFailed, &api.Failure{Kind: fault.Quota, Message: "the account is full"}))
			}),
			"✘ group worker: demo-worker-bbbbb: the account is full (Quota); backs off until 2026-01-02 03:10:06 after failing once\n" +
				"  → ask the cloud for a higher quota, then retry: ichor resume demo/worker; or give up these machines: ichor scale demo/worker --to 3\n",
		},
		"a group could not grow, and need not any more": {
			workers(func(g *api.GroupStatus) { g.Backoff = &api.BackoffStatus{Until: opstest.At(361), Failures: 1} }), "",
		},
		"the last backup is too old": {
			backups(BackupState{Last: old}),
			"✘ the last complete backup is of 2026-01-02 00:04:05\n  → run a backup to see the cause: ichor backup demo\n",
		},
		"there was never a backup": {
			backups(BackupState{}),
			"✘ there is no complete backup\n  → run a backup to see the cause: ichor backup demo\n",
		},
		"the backups are paused": {
			backups(BackupState{Last: old, Paused: "paused: too large"}),
			"✘ the last complete backup is of 2026-01-02 00:04:05; backups are paused: too large\n" +
				"  → resume them: temporal schedule toggle --unpause --schedule-id cluster/demo/snapshot\n",
		},
		"the latest backup failed its restore test": {
			backups(BackupState{Last: &cluster.StoredBackup{At: opstest.T0, Proof: &cluster.BackupProof{Refused: "invalid downgrade"}}}),
			"✘ the latest backup failed its restore test: invalid downgrade\n  → update the workers or their etcd binary, then run: ichor backup demo\n",
		},
		"a backup is late, and the next is due": {
			backups(BackupState{Last: &cluster.StoredBackup{At: opstest.T0.Add(-90 * time.Minute), Proof: &cluster.BackupProof{}}}), "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc.state.Cluster, tc.state.Phase = cluster.Ref{Name: "demo", UID: "u"}, cluster.PhaseReady
			var out bytes.Buffer
			summarize(&out, &tc.state)
			if tc.want == "" && strings.Contains(out.String(), "✘") || tc.want != "" && !strings.HasPrefix(out.String(), tc.want+"\n") {
				t.Errorf("want\n%s\ngot\n%s", tc.want, out.String())
			}
		})
	}
}
