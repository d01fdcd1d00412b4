package nodegroup

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestHealthyStatus(t *testing.T) {
	at := time.Unix(1, 0)
	healthy := func() api.GroupStatus {
		return api.GroupStatus{
			GroupFacts: api.GroupFacts{Role: cluster.RoleControlPlane}, Target: 1, Generation: 7, Read: at, ReadLife: time.Hour, MonitorLife: time.Minute,
			Members:      []api.GroupMember{{MemberStatus: api.MemberStatus{ID: "a", Phase: api.MemberReady}}},
			Observations: health.Observations{Etcd: []live.EtcdProblem{}, Database: live.DatabaseHealth{Address: "db:5432/a"}},
		}
	}
	if s, ok := healthyStatus(healthy()); !ok || s.ReadLife != time.Minute || len(s.Members) != 1 || !s.Read.IsZero() {
		t.Errorf("a healthy group publishes %+v (%v)", s, ok)
	}
	for name, spoil := range map[string]func(*api.GroupStatus){
		"a missing member": func(s *api.GroupStatus) { s.Target++ },
		"a new member":     func(s *api.GroupStatus) { s.Members[0].Phase = api.MemberBooting },
		"a dead node":      func(s *api.GroupStatus) { s.Members[0].NotReady = at },
		"a failed machine": func(s *api.GroupStatus) { s.Members[0].CloudNote = "ERROR" },
		"a silent Talos":   func(s *api.GroupStatus) { s.Unread = []string{"a"} },
		"a lease":          func(s *api.GroupStatus) { s.Members[0].Lease = &api.Lease{} },
		"a kept member":    func(s *api.GroupStatus) { s.Members[0].Kept = true },
		"a failure":        func(s *api.GroupStatus) { s.Failure = &api.Failure{} },
		"a pause":          func(s *api.GroupStatus) { s.Paused = &api.PauseStatus{} },
		"a block":          func(s *api.GroupStatus) { s.Blocked = "refused" },
		"silence":          func(s *api.GroupStatus) { s.Silent = at },
		"etcd":             func(s *api.GroupStatus) { s.Etcd = []live.EtcdProblem{{}} },
		"backups":          func(s *api.GroupStatus) { s.Backups = &cluster.StoppedBackups{} },
		"a held node":      func(s *api.GroupStatus) { s.Holds = []live.LeftHold{{}} },
		"the database":     func(s *api.GroupStatus) { s.Database.NotServing = []string{"a"} },
	} {
		s := healthy()
		spoil(&s)
		if _, ok := healthyStatus(s); ok {
			t.Errorf("a group is healthy despite %s", name)
		}
	}
}
