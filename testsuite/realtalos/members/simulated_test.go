//go:build systems

package members

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// simulated passes all calls on to etcdsim. It only knows which node has which member.
type simulated struct {
	c   *etcdsim.Cluster
	ids [allNodes]atomic.Uint64
}

func beginSimulated(t *testing.T, minor int) etcd {
	c, id, err := new(etcdsim.Registry).Bootstrap("", name(0), peerURL(0), nil)
	must(t, err)
	e := &simulated{c: c}
	e.ids[0].Store(id)
	e.start(0, minor)
	for _, node := range []int{1, 2} {
		must(t, e.add(t.Context(), 0, node))
		e.start(node, minor)
		must(t, e.promote(t.Context(), 0, e.id(node)))
	}
	return e
}

func (e *simulated) id(node int) uint64 { return e.ids[node].Load() }

func (e *simulated) start(node, minor int) { _ = e.c.Start(e.id(node), minor) } // runs tells
func (e *simulated) stop(node int)         { e.c.SetAlive(e.id(node), false) }

func (e *simulated) wipe(node int) {
	e.stop(node)
	e.ids[node].Store(0)
}

func (e *simulated) runs(node int) bool {
	m, _ := e.c.Member(e.id(node))
	return m.Alive
}

// on makes a call that needs a voter with a leader.
func (e *simulated) on(node int, f func() error) error {
	if !e.runs(node) {
		return etcdsim.ErrStopped
	}
	if err := e.c.Serves(e.id(node)); err != nil {
		return err
	}
	return f()
}

func (e *simulated) status(_ context.Context, node int) (*machine.EtcdMemberStatus, error) {
	s, err := e.c.Status(e.id(node))
	return &machine.EtcdMemberStatus{
		MemberId: s.Member.ID, Leader: s.Leader, IsLearner: s.Member.Learner, StorageVersion: fmt.Sprintf("3.%d.0", e.c.Storage()), Errors: s.Errors,
	}, err
}

func (e *simulated) members(_ context.Context, node int) (out []*machine.EtcdMember, err error) {
	err = e.on(node, func() error {
		for _, m := range e.c.Members() {
			out = append(out, &machine.EtcdMember{Id: m.ID, Hostname: m.Name, PeerUrls: []string{m.PeerURL}, IsLearner: m.Learner})
		}
		return nil
	})
	return out, err
}

func (e *simulated) add(_ context.Context, node, other int) error {
	return e.on(node, func() error {
		id, err := e.c.AddLearner(name(other), peerURL(other))
		e.ids[other].Store(id)
		e.stop(other) // it has not started yet
		return err
	})
}

func (e *simulated) promote(_ context.Context, node int, id uint64) error {
	return e.on(node, func() error { return e.c.Promote(id) })
}

func (e *simulated) remove(_ context.Context, node int, id uint64) error {
	return e.on(node, func() error { return e.c.Remove(id) })
}

func (e *simulated) moveLeader(_ context.Context, node int, to uint64) error {
	return e.on(node, func() error {
		_, err := e.c.Forfeit(e.id(node))
		if err == nil && e.c.Leader() != to {
			err = errors.New("etcdsim has chosen another member than Talos")
		}
		return err
	})
}

func (e *simulated) alarms(_ context.Context, node int) (out []*machine.EtcdMemberAlarm, err error) {
	err = e.on(node, func() error {
		for _, a := range e.c.Alarms(false) {
			out = append(out, alarmOf(a.Member, a.Type))
		}
		return nil
	})
	return out, err
}

func (e *simulated) raise(_ context.Context, node int, id uint64, alarm string) error {
	return e.on(node, func() error {
		e.c.Raise(id, alarm)
		return nil
	})
}

func (e *simulated) disarm(_ context.Context, node int) error {
	return e.on(node, func() error {
		e.c.Alarms(true)
		return nil
	})
}

// fill only raises the alarm, since etcdsim has no keys.
func (e *simulated) fill(ctx context.Context, node int) error {
	return e.raise(ctx, node, e.id(node), etcdsim.NoSpace)
}

func (e *simulated) defragment(_ context.Context, node int) error {
	return e.on(node, func() error { return nil })
}

func (e *simulated) write(_ context.Context, node int) error { return e.on(node, e.c.Writes) }
