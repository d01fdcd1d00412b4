package world

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// learnTime is how long a new member does not vote.
const learnTime = 5 * time.Second

// etcd is one cluster of etcd on machines. A restore starts another one. Its rules are those of etcdsim, which is compared with the real etcd.
type etcd struct {
	sim *etcdsim.Cluster
	// members are oldest first. ids also has those that were removed.
	members []*machine
	ids     map[*machine]uint64
	// learned is the time from which on a learner may be promoted.
	learned time.Time
	// corrupt are the machines with wrong data, and full those whose database has reached its quota.
	corrupt, full []*machine
	state         *kubeState
}

func (e *etcd) has(m *machine) bool    { return slices.Contains(e.members, m) }
func (e *etcd) runsOn(m *machine) bool { return m.up() && e.has(m) && !m.exits(components.Etcd) }

// now returns the cluster with the members alive that run at this moment.
func (e *etcd) now() *etcdsim.Cluster {
	for _, m := range e.members {
		e.sim.SetAlive(e.ids[m], e.runsOn(m))
	}
	return e.sim
}

func (e *etcd) learns(m *machine) bool {
	member, _ := e.sim.Member(e.ids[m])
	return member.Learner
}

func (e *etcd) voters() []*machine { return slices.DeleteFunc(slices.Clone(e.members), e.learns) }

// leader is nil without quorum.
func (e *etcd) leader() *machine {
	id := e.now().Leader()
	if i := slices.IndexFunc(e.members, func(m *machine) bool { return e.ids[m] == id }); i >= 0 {
		return e.members[i]
	}
	return nil
}

// serves reports whether a machine is a voter in an etcd with quorum.
func (m *machine) serves() bool {
	return m.etcd != nil && m.etcd.runsOn(m) && m.etcd.now().Serves(m.etcd.ids[m]) == nil
}

// forgetRemoved drops the members that etcd no longer has.
func (e *etcd) forgetRemoved() {
	e.members = slices.DeleteFunc(e.members, func(m *machine) bool {
		_, has := e.sim.Member(e.ids[m])
		return !has
	})
}

func (w *World) join(e *etcd, m *machine, id uint64) {
	m.etcd, e.members, e.ids[m] = e, append(e.members, m), id
	w.note(Caller{}, MemberAdded, m)
}

// runEtcd joins and promotes, as Talos does.
func (w *World) runEtcd(m *machine) {
	if !m.up() || !m.controlPlane() || m.left || m.active.held || m.exits(components.Etcd) {
		return
	}
	if e := m.etcd; e != nil {
		if e.learns(m) && !m.staysLearner && !time.Now().Before(e.learned) {
			_ = e.now().Promote(e.ids[m]) // the next change tries again
		}
		return
	}
	for _, peer := range w.machines {
		if peer.cluster() != m.cluster() || !peer.serves() {
			continue
		}
		e := peer.etcd
		id, err := e.now().AddLearner(m.Name, m.Private)
		if e.forgetRemoved(); err == nil {
			w.join(e, m, id)
			w.copiesSoundData(e, m)
			e.learned, m.staysLearner = time.Now().Add(learnTime), w.faults[LearnersStick]
			w.after(learnTime, func() {})
			return
		}
	}
}

func (w *World) startEtcd(m *machine, state *kubeState) {
	w.onlyEtcd(m)
	sim, id, err := w.etcds.Bootstrap("", m.Name, m.Private, nil)
	w.must(err)
	w.join(&etcd{sim: sim, ids: map[*machine]uint64{}, state: state}, m, id)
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

func (a machineAPI) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) live.EtcdHealth {
		e := m.etcd
		switch {
		case !m.controlPlane():
			return live.EtcdHealth{}
		case m.exits(components.Etcd):
			return live.EtcdHealth{Service: "Waiting"}
		case e == nil && !m.left:
			return live.EtcdHealth{Service: "Preparing"}
		case e == nil || !e.runsOn(m):
			return live.EtcdHealth{Service: "Finished"}
		}
		h := live.EtcdHealth{Running: true, Service: "Running", MemberID: e.ids[m], Leader: e.now().Leader(), Learner: e.learns(m), Storage: "3.6.0"}
		if h.Leader == 0 {
			h.Errors = []string{etcdsim.ErrNoLeader.Error()}
		}
		if !m.serves() {
			return h
		}
		for _, alarm := range e.sim.Alarms(false) {
			h.Alarms = append(h.Alarms, live.EtcdAlarm{Type: alarm.Type, Member: alarm.Member})
		}
		for _, o := range e.members {
			h.Members = append(h.Members, live.EtcdMember{ID: e.ids[o], Name: o.Name, Address: o.Private, Learner: e.learns(o)})
		}
		slices.SortFunc(h.Members, func(a, b live.EtcdMember) int { return strings.Compare(a.Name, b.Name) })
		return h
	})
}

// withLeader changes the etcd of a node. Its errors get the kinds that the product's client gives them.
func (a machineAPI) withLeader(ctx context.Context, bundle secrets.Value, address string, f func(*etcd, *machine) error) error {
	const op = "call etcd"
	return a.write(ctx, bundle, address, func(m *machine) error {
		if m.etcd == nil || !m.etcd.runsOn(m) {
			return fault.New(fault.Unavailable, op, "%s runs no member", address)
		}
		err := m.etcd.now().Serves(m.etcd.ids[m])
		if err == nil {
			err = f(m.etcd, m)
		}
		switch {
		case errors.Is(err, etcdsim.ErrUnhealthy), errors.Is(err, etcdsim.ErrNotEnoughStarted), errors.Is(err, etcdsim.ErrOnlyMember):
			return fault.Wrap(fault.Unsafe, op, err)
		case errors.Is(err, etcdsim.ErrLearner), errors.Is(err, etcdsim.ErrBadTransferee):
			return fault.Wrap(fault.NotYet, op, err)
		}
		return fault.Wrap(fault.Unavailable, op, err)
	})
}

func (a machineAPI) Forfeit(ctx context.Context, bundle secrets.Value, address string) error {
	return a.withLeader(ctx, bundle, address, func(e *etcd, m *machine) error {
		_, err := e.sim.Forfeit(e.ids[m])
		return err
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

func (a machineAPI) remove(ctx context.Context, e *etcd, m *machine) error {
	if err := e.sim.Remove(e.ids[m]); err != nil {
		return err
	}
	a.w.notBehindEndpoint(a.w.note(callerOf(ctx), MemberRemoved, m), m)
	e.forgetRemoved()
	return nil
}
