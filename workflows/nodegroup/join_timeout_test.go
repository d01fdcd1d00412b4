package nodegroup

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
)

// observe records that the machine and its missing node were watched until now.
func observe(m *api.Member, now time.Time, spent time.Duration) {
	m.LastChecked, m.Seen = now, now
	m.WatchedFor(spent, spent)
}

// A machine whose node never joins is replaced once. If the node of the replacement does not join either, the
// member has failed and the group backs off.
func TestNodeThatNeverJoins(t *testing.T) {
	r := workers(1, 0, 3)
	r.requests.handleRequest(began, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1, Origin: api.OriginAutoscaler}, true)
	member := r.state.Members[1].Instance
	var made []string
	now := began
	for ; now.Before(began.Add(r.Timing().Provision + time.Minute)); now = now.Add(time.Minute) {
		m := r.memberByName(member)
		if m.Phase == api.MemberWanted {
			create(r, m, now)
			made = append(made, m.ID)
		}
		observe(m, now, time.Minute)
		r.timeouts.failOverdueMembers(now)
	}
	m := r.memberByName(member)
	if len(made) != 1+r.maxReplacements() || m.Phase != api.MemberFailed || m.Failure == nil || !r.limits.isBackingOff(now) || r.targetSize() != 2 {
		t.Errorf("machines %v, member %+v, back-off %+v, target %d", made, m, r.state.Backoff, r.targetSize())
	}
}

// A member fails only if its machine was read after the deadline.
func TestOnlyObservedMembersFail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := workers(1, 0, 3)
		r.requests.handleRequest(began, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1}, true)
		m := r.state.Members[1]
		create(r, m, began)
		m.CloudState = rapid.SampledFrom([]cloud.MachineState{cloud.MachineRunning, cloud.MachineUnknown}).Draw(t, "state")
		seconds := func(name string) time.Duration {
			return time.Duration(rapid.IntRange(0, 3600).Draw(t, name)) * time.Second
		}
		observe(m, began.Add(seconds("looked")), seconds("watched"))
		now := m.LastChecked.Add(seconds("silence"))
		due := r.deadline(m)
		if due.After(m.Accepted.Add(r.Timing().Provision)) || r.effectiveDeadline(now, m).Before(due) {
			t.Fatalf("deadline %s of a machine accepted %s", due, m.Accepted)
		}
		r.timeouts.failOverdueMembers(now)
		if failed := m.Leaving(); failed && m.LastChecked.Before(due) {
			t.Fatalf("failed at %s, but last looked at %s, before its deadline %s", now, m.LastChecked, due)
		} else if enough := r.Timing().Provision; !failed && !m.LastChecked.Before(due) && m.Watched >= enough {
			t.Fatalf("still waited for at %s, though looked at %s, after its deadline %s", now, m.LastChecked, due)
		}
	})
}
