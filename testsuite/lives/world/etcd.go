package world

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
)

// learnTime is how long a new member does not vote.
const learnTime = 5 * time.Second

// etcd is one cluster of etcd. A restore starts another one.
type etcd struct {
	// members begin with the one that leads if it can.
	members []*machine
	ids     map[*machine]uint64
	// learner is a member that does not vote; it may be promoted from learned on.
	learner *machine
	learned time.Time
	state   *kubeState
}

func (e *etcd) has(m *machine) bool    { return slices.Contains(e.members, m) }
func (e *etcd) runsOn(m *machine) bool { return m.up() && e.has(m) && !m.exits(components.Etcd) }

func (e *etcd) voters() []*machine {
	return slices.DeleteFunc(slices.Clone(e.members), func(m *machine) bool { return m == e.learner })
}

// leader is nil without quorum.
func (e *etcd) leader() *machine {
	voters := e.voters()
	if count(voters, e.runsOn) < plan.Quorum(len(voters)) {
		return nil
	}
	return voters[slices.IndexFunc(voters, e.runsOn)]
}

// serves reports whether a machine is a voter in an etcd with quorum.
func (m *machine) serves() bool {
	return m.etcd != nil && m.etcd.runsOn(m) && m.etcd.learner != m && m.etcd.leader() != nil
}

func (w *World) join(e *etcd, m *machine) {
	m.etcd, e.members, e.ids[m] = e, append(e.members, m), uint64(len(e.ids)+1)
	w.note(Caller{}, MemberAdded, m)
}

// runEtcd elects, promotes and joins. As etcd does, it takes one learner at a time, and only while all voters are connected.
func (w *World) runEtcd(m *machine) {
	if !m.up() || !m.controlPlane() || m.left || m.active.held || m.exits(components.Etcd) {
		return
	}
	if e := m.etcd; e != nil {
		if e.leader() == m {
			e.members = slices.Insert(slices.DeleteFunc(e.members, func(o *machine) bool { return o == m }), 0, m)
		}
		if e.learner == m && e.leader() != nil && !time.Now().Before(e.learned) {
			e.learner = nil
		}
		return
	}
	for _, peer := range w.machines {
		if e := peer.etcd; peer.cluster() == m.cluster() && peer.serves() && e.learner == nil && count(e.members, e.runsOn) == len(e.members) {
			w.join(e, m)
			e.learner, e.learned = m, time.Now().Add(learnTime)
			w.after(learnTime, func() {})
			return
		}
	}
}

func (w *World) startEtcd(m *machine, state *kubeState) {
	w.onlyEtcd(m)
	w.join(&etcd{ids: map[*machine]uint64{}, state: state}, m)
}

func (a machineAPI) Bootstrap(ctx context.Context, bundle secrets.Value, address string) error {
	return a.write(ctx, bundle, address, func(m *machine) error {
		if m.etcd != nil {
			return nil
		}
		a.w.startEtcd(m, newKubeState())
		_, err := m.etcd.state.apply("of Talos", m.active.bootstrapManifests(), false)
		return err
	})
}

func (a machineAPI) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (cluster.EtcdHealth, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) cluster.EtcdHealth {
		e := m.etcd
		switch {
		case !m.controlPlane():
			return cluster.EtcdHealth{}
		case m.exits(components.Etcd):
			return cluster.EtcdHealth{Service: "Waiting"}
		case e == nil && !m.left:
			return cluster.EtcdHealth{Service: "Preparing"}
		case e == nil || !e.has(m):
			return cluster.EtcdHealth{Service: "Finished"}
		}
		h := cluster.EtcdHealth{Running: true, Service: "Running", MemberID: e.ids[m], Leader: e.ids[e.leader()], Learner: e.learner == m, Storage: "3.6.0"}
		if h.Leader == 0 {
			h.Errors = []string{"etcdserver: no leader"}
			return h
		}
		for _, o := range e.members {
			h.Members = append(h.Members, cluster.EtcdMember{ID: e.ids[o], Name: o.Name, Address: o.Private, Learner: e.learner == o})
		}
		slices.SortFunc(h.Members, func(a, b cluster.EtcdMember) int { return strings.Compare(a.Name, b.Name) })
		return h
	})
}

// withLeader changes the etcd of a node.
func (a machineAPI) withLeader(ctx context.Context, bundle secrets.Value, address string, f func(*etcd, *machine) error) error {
	return a.write(ctx, bundle, address, func(m *machine) error {
		if m.etcd == nil || !m.etcd.has(m) || m.etcd.leader() == nil {
			return fault.New(fault.Unavailable, "call etcd", "%s has no member with a leader", address)
		}
		return f(m.etcd, m)
	})
}

func (a machineAPI) Forfeit(ctx context.Context, bundle secrets.Value, address string) error {
	return a.withLeader(ctx, bundle, address, func(e *etcd, m *machine) error {
		if len(e.members) == 1 {
			return fault.New(fault.Unsafe, "hand over leadership of etcd", "there is only one member")
		}
		if e.leader() == m {
			e.members = append(e.members[1:], e.members[0])
		}
		return nil
	})
}

func (a machineAPI) RemoveMember(ctx context.Context, bundle secrets.Value, address string, id uint64) error {
	return a.withLeader(ctx, bundle, address, func(e *etcd, _ *machine) error {
		if i := slices.IndexFunc(e.members, func(m *machine) bool { return e.ids[m] == id }); i >= 0 {
			return a.remove(ctx, e, e.members[i])
		}
		return nil
	})
}

func (a machineAPI) Leave(ctx context.Context, bundle secrets.Value, address string) error {
	if left, err := readNode(ctx, a, bundle, address, func(m *machine) bool { return m.left }); left || err != nil {
		return err
	}
	return a.withLeader(ctx, bundle, address, func(e *etcd, m *machine) error {
		err := a.remove(ctx, e, m)
		if err == nil {
			m.etcd, m.left = nil, true
		}
		return err
	})
}

// remove refuses, as etcd does, to remove a working voter without which the others would have no quorum.
func (a machineAPI) remove(ctx context.Context, e *etcd, m *machine) error {
	if voters := e.voters(); m.serves() && count(voters, e.runsOn)-1 < plan.Quorum(len(voters)-1) {
		return fault.New(fault.Unsafe, "remove etcd member", "unhealthy cluster")
	}
	a.w.note(callerOf(ctx), MemberRemoved, m)
	e.members = slices.DeleteFunc(e.members, func(o *machine) bool { return o == m })
	if e.learner == m {
		e.learner = nil
	}
	return nil
}
