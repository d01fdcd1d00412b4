//go:build systems

package matrix

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// restoring are the activities of backups and restores that change something and are in
// no other matrix.
var restoring = []string{"TakeBackup", "CheckBackup", "PruneBackups", "ReplaceMember", "StopControlPlanes", "RestoreEtcd", "RenewRestoredTokens"}

// series kills the worker at all moments of an activity, one in each attempt.
type series struct {
	mu   sync.Mutex
	left map[string][]temporalproxy.Moment
}

func (s *series) begin(rows []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = map[string][]temporalproxy.Moment{}
	for _, name := range rows {
		s.left[name] = temporalproxy.Moments()
	}
}

func (s *series) hook(h *harness.Harness, task temporalproxy.Task, m temporalproxy.Moment) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := s.left[harness.Row(task)]
	if len(left) == 0 || left[0] != m {
		return false
	}
	s.left[harness.Row(task)] = left[1:]
	h.Kill(task)
	return true
}

// TestKillMatrixRestore deletes two of three control planes, so that etcd has no quorum, and
// restores the cluster from a snapshot. The worker is killed three times at each activity of
// restoring. In the end there is one etcd, on new machines only.
func TestKillMatrixRestore(t *testing.T) {
	t.Parallel()
	s := &series{}
	h := harness.Start(t, harness.Options{Hook: s.hook})
	h.MustProvision(t)
	s.begin(restoring)
	kills, started := h.Kills(), time.Now()
	var snapshot api.BackupResult
	h.Finish(t, cluster.SnapshotID(harness.Cluster), api.TypeBackupCluster, api.BackupInput{Cluster: harness.Cluster}, &snapshot)

	old := planesOf(t, h)
	for _, m := range old[1:] {
		if err := h.ByHand(t.Context(), m, stack.Delete); err != nil {
			t.Fatal(err)
		}
	}
	var out api.RestoreResult
	h.Finish(t, cluster.LifecycleID(harness.Cluster), api.TypeRestoreCluster, api.RestoreInput{
		Cluster: harness.Cluster, Snapshot: snapshot.Snapshot,
	}, &out)
	for name, moments := range s.left {
		if len(moments) > 0 {
			t.Errorf("%s was not killed %v", name, moments)
		}
	}
	if err := h.CheckNodes(t.Context()); err != nil {
		promise.Of(err).Errorf(t, "after the restoration: %v\n%s", err, h.Explain(t.Context()))
	}
	planes := planesOf(t, h)
	if len(planes) != len(old) {
		promise.NoSurplus.If(len(planes) > len(old)).Errorf(t, "%d control planes, want %d", len(planes), len(old))
	}
	for _, m := range planes {
		if slices.ContainsFunc(old, func(o stack.Resource) bool { return o.ID == m.ID }) || !slices.Contains(out.ControlPlanes, m.Name) {
			t.Errorf("%s is a control plane; new are %v", m.Name, out.ControlPlanes)
		}
	}
	q, err := quorum.Fetch(t.Context(), h.CloudURL)
	if err != nil {
		t.Fatal(err)
	}
	alive := slices.DeleteFunc(q.Clusters, func(c quorum.Cluster) bool { return c.Now.Healthy == 0 })
	if len(alive) != 1 || alive[0].Now.Healthy != 3 {
		promise.Quorum.If(len(alive) > 1).Errorf(t, "etcd: %+v", alive)
	}
	t.Logf("%s in %s, %d workers killed", out.Message, time.Since(started).Round(time.Second), h.Kills()-kills)
	h.MustDelete(t)
}

// planesOf are the machines of the control planes.
func planesOf(t *testing.T, h *harness.Harness) []stack.Resource {
	t.Helper()
	s, err := h.State(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(s.Machines(), func(m stack.Resource) bool { return m.Tags[cluster.TagGroup] != cluster.ControlPlaneGroup })
}
