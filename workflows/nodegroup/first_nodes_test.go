package nodegroup

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// One node that is not ready does not fail a creation. If none is ready, the fault is not that of a machine.
func TestFirstNodeIsNeverReady(t *testing.T) {
	for _, otherIsReady := range []bool{true, false} {
		in := api.GroupInput{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Group: "workers", Role: cluster.RoleWorker, Target: 2, BeforeAPI: true}
		r := newParts(&group{memberList: newMemberList(in, "seed"), isNew: true})
		r.initMembers(began)
		r.beginJoining(began)
		for _, m := range r.state.Members {
			create(r, m, began)
			m.Node = true
			r.setPhase(began, m.ID, api.MemberJoined, "not Ready")
		}
		if otherIsReady {
			r.joins.handleNodeReady(began, r.state.Members[0])
		}
		late, spent := r.state.Members[1], r.Timing().Joined+time.Minute
		observe(late, began.Add(spent), spent)
		r.timeouts.failOverdueMembers(began.Add(spent))

		overdue := r.findMember(func(m *api.Member) bool { return m.Overdue != "" }) != nil
		drains := late.Phase == api.MemberDraining
		if fails := r.state.Failure != nil; fails == otherIsReady || overdue != otherIsReady || drains != otherIsReady || r.targetSize() != 2 {
			t.Errorf("the other is ready: %t; failure %+v, overdue: %t, the node is %s, target %d", otherIsReady, r.state.Failure, overdue, late.Phase,
				r.targetSize())
		}
	}
}

// A restart takes more than half of a machine's share of the deadline. If it helps, the node has time to join.
func TestRestartedMachineHasTimeToJoin(t *testing.T) {
	for _, answered := range []bool{true, false} {
		r := workers(1, 0, 3)
		r.requests.handleRequest(began, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1}, true)
		m := r.state.Members[1]
		create(r, m, began)
		m.Begun, m.Boot = began, api.FirstBoot{Restarted: true, Answered: answered}
		spent := r.Timing().Provision/2 + time.Minute
		observe(m, began.Add(spent), spent)
		r.timeouts.failOverdueMembers(began.Add(spent))
		if m.Leaving() == answered {
			t.Errorf("it has answered: %t, and is %s after %s", answered, m.Phase, spent)
		}
		observe(m, began.Add(r.Timing().Provision), spent)
		r.timeouts.failOverdueMembers(began.Add(r.Timing().Provision))
		if !m.Leaving() {
			t.Errorf("it has answered: %t, and is %s after the whole deadline", answered, m.Phase)
		}
	}
}
