package world

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// onMember changes the etcd of the machine with a name or an address, and reports whether that is one of its voters with a leader.
func (w *World) onMember(name string, f func(*etcd, *machine)) (found bool) {
	w.change(func() {
		for _, m := range w.existing() {
			if (m.Name == name || m.Public == name || m.Private == name) && m.serves() {
				found = true
				f(m.etcd, m)
			}
		}
	})
	return found
}

// CorruptEtcd gives a voter wrong data, and reports whether it is one.
func (w *World) CorruptEtcd(name string) bool { return w.DamageEtcd(name) && w.CheckEtcd(name) }

// DamageEtcd is CorruptEtcd before etcd has noticed it.
func (w *World) DamageEtcd(name string) bool {
	return w.onMember(name, func(e *etcd, m *machine) { e.corrupt = append(e.corrupt, m) })
}

// CheckEtcd makes the etcd of a voter compare the data of the voters that run. The alarms name the corrupt ones if the others are a majority of all,
// and else no member.
//
// Source: checkPeerHashes in etcd's server/etcdserver.
func (w *World) CheckEtcd(name string) bool {
	return w.onMember(name, func(e *etcd, _ *machine) {
		voters := e.voters()
		agree := count(voters, func(m *machine) bool { return e.runsOn(m) && !e.isCorrupt(m) })
		for _, m := range voters {
			switch {
			case !e.runsOn(m) || !e.isCorrupt(m):
			case len(voters) == 1 || 2*agree > len(voters):
				e.sim.Raise(e.ids[m], etcdsim.Corrupt)
			default:
				e.sim.Raise(0, etcdsim.Corrupt)
			}
		}
	})
}

func (e *etcd) isCorrupt(m *machine) bool { return slices.Contains(e.corrupt, m) }

// FillEtcd makes the databases of all members reach their quota, with space that is no longer in use. A voter notices it first, and the result
// says whether the machine is one.
func (w *World) FillEtcd(name string) bool {
	return w.onMember(name, func(e *etcd, m *machine) {
		e.full = slices.Clone(e.members)
		e.sim.Raise(e.ids[m], etcdsim.NoSpace)
	})
}

// LeaveAlarm gives the etcd of a voter the alarm of a member that has been removed.
func (w *World) LeaveAlarm(name string) {
	const removed = 4711
	w.onMember(name, func(e *etcd, _ *machine) { e.sim.Raise(removed, etcdsim.Corrupt) })
}

// TalosctlEtcd does what talosctl does at an address for "etcd" and the words "defrag" or "alarm disarm".
func (w *World) TalosctlEtcd(address string, words ...string) error {
	var do func(*etcd, *machine)
	switch {
	case slices.Equal(words, []string{"defrag"}):
		do = func(e *etcd, m *machine) { e.full = slices.DeleteFunc(e.full, func(o *machine) bool { return o == m }) }
	case slices.Equal(words, []string{"alarm", "disarm"}):
		do = func(e *etcd, _ *machine) { w.disarm(e) }
	default:
		return fmt.Errorf("etcd %v is not simulated", words)
	}
	if !w.onMember(address, do) {
		return fmt.Errorf("%s has no voter with a leader", address)
	}
	return nil
}

func (a machineAPI) DisarmAlarms(ctx context.Context, bundle secrets.Value, address string) error {
	return a.withLeader(ctx, bundle, address, func(e *etcd, _ *machine) error {
		a.w.disarm(e)
		return nil
	})
}

// disarm ends all alarms. A member that is still full raises its own again at the next write.
func (w *World) disarm(e *etcd) {
	e.sim.Alarms(true)
	for _, m := range e.members {
		if e.isCorrupt(m) {
			w.violate(m, "its alarm is disarmed, so it serves wrong data")
		}
		if slices.Contains(e.full, m) && e.runsOn(m) {
			e.sim.Raise(e.ids[m], etcdsim.NoSpace)
		}
	}
}

// copiesSoundData is for a new member, which gets the data of the leader.
func (w *World) copiesSoundData(e *etcd, m *machine) {
	if leader := e.leader(); e.isCorrupt(leader) {
		w.violate(m, "it copies the wrong data of %s", leader.Name)
	}
}

// notBehindEndpoint is for a control plane that loses its member. Its API server would fail requests, and still pass the load balancer's check.
func (w *World) notBehindEndpoint(e Event, m *machine) {
	if lb := w.resource(m.cluster().UID, endpointKey); lb != nil && slices.Contains(lb.members, m.Ref.ID) && m.up() && e.By.WorkflowType != "" {
		w.violate(m, "the endpoint still forwards to it: %s", e)
	}
}

// rejectsWrites returns why the API server of a control plane can store nothing, if it cannot.
func (m *machine) rejectsWrites() error {
	if m.services.kine != nil {
		return nil
	}
	return fault.Wrap(fault.Unavailable, "call the Kubernetes API", m.etcd.sim.Writes())
}
