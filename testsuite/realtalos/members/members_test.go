//go:build systems

// Package members tests how Ichor's activities change the members of etcd. One table of cases runs against three processes of each real etcd, and
// against etcdsim, on which devcloud and the whole lives are built. It needs no machine.
package members

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Minor versions of etcd 3.
const (
	older  = 6
	newest = 7
)

// cases begin with three voters on the nodes 0 to 2. Node 3 is spare.
var cases = []struct {
	name   string
	minors []int
	run    func(*planes)
}{
	{"a learner", []int{older, newest}, learner},
	{"a corrupt member and a lost one", []int{older, newest}, corruptAndLost},
	{"a corrupt leader", []int{older, newest}, corruptLeader},
	{"upgrade and rollback", []int{older}, upgradeAndRollback},
	{"lost members", []int{older, newest}, lostMembers},
	{"leadership and removal", []int{older, newest}, leadershipAndRemoval},
	{"an alarm outlives its member", []int{older, newest}, leftoverAlarm},
	{"no majority has the same data", []int{older, newest}, allCorrupt},
	{"no space", []int{older, newest}, noSpace},
}

// atOnce is how many cases run at a time. They mostly wait: etcd changes its members only when they have been connected for five seconds.
const atOnce = 10

func TestMembers(t *testing.T) {
	pki, slots := newPKI(t), make(chan struct{}, atOnce)
	var all sync.WaitGroup
	for _, tc := range cases {
		for _, minor := range tc.minors {
			for kind, begin := range map[string]func(*testing.T, int) etcd{"real": beginReal, "simulated": beginSimulated} {
				slots <- struct{}{}
				all.Go(func() {
					defer func() { <-slots }()
					t.Run(fmt.Sprintf("%s/%s 3.%d", tc.name, kind, minor), func(t *testing.T) { tc.run(newPlanes(t, pki, begin(t, minor), minor)) })
				})
			}
		}
	}
	all.Wait()
}

func learner(p *planes) {
	p.removes(2)
	p.joins(2)
	p.waits("learners that do not vote yet: demo-cp-3", "ichor replace demo demo-cp-3")
	p.until("the learner answers", func() error {
		v := p.read()
		return holds(v.Seen["demo-cp-3"].Learner && v.Leader != "" && v.Split == "" && len(v.Silent) == 0, v)
	})
	const refusal = "rpc not supported for learner"
	_, err := p.etcd.members(p.ctx, 2)
	p.refused(err, refusal)
	_, err = p.etcd.alarms(p.ctx, 2)
	p.refused(err, refusal)
	p.refused(p.etcd.defragment(p.ctx, 2), refusal)
	p.refused(p.etcd.add(p.ctx, 0, 3), "too many learner members")

	p.removes(2)
	p.joins(3)
	p.nodes = []int{0, 1, 3}
	p.promotes(3)
}

func leadershipAndRemoval(p *planes) {
	first := p.leader()
	p.forfeits(first)
	p.forfeits(first) // it no longer leads
	second := p.leader()
	p.removes(second)
	p.removes(second) // it is no member
	p.drop(second)
	p.healthy()

	// Of two, one may only leave if it is known to work. The leader hands over first.
	leaving := p.leader()
	in := p.removal(leaving)
	p.fails(p.do(p.on.RemoveEtcdMember, in), fault.Unsafe, "1 of 2 members are healthy")
	in.Alive = true
	p.until("one of two leaves", func() error { return p.do(p.on.RemoveEtcdMember, in) })
	p.drop(leaving)
	p.healthy()
	last := p.nodes[0]
	p.fails(p.do(p.on.RemoveEtcdMember, p.removal(last)), fault.Unsafe, "It is the only control plane")
	p.refused(p.etcd.remove(p.ctx, last, p.ids[last]), "not enough started members")
}

func lostMembers(p *planes) {
	// While all run, etcd takes a learner.
	p.until("a learner is added", func() error { return p.etcd.add(p.ctx, 0, 3) })
	p.nodes = append(p.nodes, 3)
	p.removes(3) // it has never started, so only its address names it
	p.drop(3)

	p.lose(2)
	p.waits("demo-cp-3")
	p.fails(p.do(p.on.RemoveEtcdMember, p.removal(1)), fault.Unsafe, "1 of 3 members are healthy")
	p.leader()
	p.refused(p.etcd.remove(p.ctx, 0, p.ids[1]), "unhealthy cluster")
	p.refused(p.etcd.add(p.ctx, 0, 3), "unhealthy cluster")
	_, err := p.proveLost()
	p.fails(err, fault.Unsafe, "Etcd works")
	p.removes(2)
	p.drop(2)
	p.healthy()
	p.refused(p.etcd.remove(p.ctx, 0, p.ids[2]), "member not found")

	p.lose(1)
	p.until("the last one has no leader", func() error {
		h := p.read().Seen["demo-cp-1"]
		return holds(h.Running && h.Leader == 0 && slices.Equal(h.Errors, []string{"etcdserver: no leader"}), h)
	})
	p.fails(p.do(p.on.RemoveEtcdMember, p.removal(1)), fault.Unsafe, "ichor restore demo")
	if loss, err := p.proveLost(); err != nil || loss.Corrupt {
		p.t.Errorf("the proof of the loss: %+v, %v", loss, err)
	}
}

func corruptLeader(p *planes) {
	bad := p.leader()
	p.raises(p.ids[bad], cluster.AlarmCorrupt)
	p.refused(p.etcd.write(p.ctx, 0), "corrupt cluster")
	advice := "ichor replace demo " + name(bad)
	p.waits(fmt.Sprintf("CORRUPT on member %x (%s)", p.ids[bad], name(bad)), advice)
	p.until("no member is blamed for the alarm of another", func() error {
		v := p.read()
		return holds(len(v.Seen) == 3 && len(v.Broken("")) == 0, v)
	})
	p.fails(p.do(p.on.RemoveEtcdMember, p.removal((bad+1)%3)), fault.Unsafe, advice)
	_, err := p.proveLost()
	p.fails(err, fault.Unsafe, advice)
	p.until("it can be spared, but not drained", func() error {
		out, err := act(patience, p.on.PrepareEtcdRemoval, p.removal(bad))
		return holds(out.ReadOnly, err)
	})

	p.removes(bad)
	p.drop(bad)
	p.writes()
	p.joins(3)
	p.nodes = append(p.nodes, 3)
	p.promotes(3)
}

// The lost one goes first, since etcd needs the vote of the corrupt one. A new member must not copy the data of that.
func corruptAndLost(p *planes) {
	bad := p.leader()
	lost, sound := (bad+1)%3, (bad+2)%3
	p.raises(p.ids[bad], cluster.AlarmCorrupt)
	p.lose(lost)
	p.fails(p.do(p.on.RemoveEtcdMember, p.removal(bad)), fault.Unsafe, "repair the others first")
	p.removes(lost)
	p.drop(lost)
	if got := p.leader(); got != sound {
		p.t.Errorf("%s leads", name(got))
	}
	p.refused(p.etcd.write(p.ctx, sound), "corrupt cluster")
	p.joins(3)
	p.nodes = append(p.nodes, 3)
	p.until("it is promoted in spite of the alarm", func() error { return p.etcd.promote(p.ctx, sound, p.id(3)) })
	p.waits("ichor replace demo " + name(bad))
	p.removes(bad)
	p.drop(bad)
	p.writes()
}

// As after a worker that was killed between the removal and the end of the alarm.
func leftoverAlarm(p *planes) {
	p.raises(p.ids[2], cluster.AlarmCorrupt)
	p.lose(2)
	p.leader()
	p.until("it is removed", func() error { return p.etcd.remove(p.ctx, 0, p.ids[2]) })
	p.refused(p.etcd.write(p.ctx, 0), "corrupt cluster")
	want := []string{fmt.Sprintf("CORRUPT on member %x, which has been removed", p.ids[2])}
	p.until("the alarm is left over", func() error {
		v := p.read()
		return holds(slices.Equal(v.Alarms, want), v)
	})
	p.removes(2)
	p.drop(2)
	p.writes()

	p.raises(p.ids[2], cluster.AlarmNoSpace)
	p.healthy()
}

func allCorrupt(p *planes) {
	p.raises(0, cluster.AlarmCorrupt)
	p.waits("CORRUPT on all members", "ichor restore demo")
	p.fails(p.do(p.on.RemoveEtcdMember, p.removal(0)), fault.Unsafe, "ichor restore demo")
	if loss, err := p.proveLost(); err != nil || !loss.Corrupt {
		p.t.Errorf("the proof of the loss: %+v, %v", loss, err)
	}
	p.refused(p.etcd.write(p.ctx, 0), "corrupt cluster")
}

func noSpace(p *planes) {
	p.until("it is full", func() error { return p.etcd.fill(p.ctx, 0) })
	p.refused(p.etcd.write(p.ctx, 1), "database space exceeded")
	advice := []string{"NOSPACE on member", "talosctl -n " + p.address(0) + " etcd alarm disarm"}
	for _, i := range p.nodes {
		advice = append(advice, "talosctl -n "+p.address(i)+" etcd defrag")
	}
	p.waits(advice...)
	for _, i := range p.nodes {
		p.until("it is defragmented", func() error { return p.etcd.defragment(p.ctx, i) })
	}
	p.until("the alarm is disarmed", func() error { return p.on.Machines.DisarmAlarms(p.ctx, p.pki.bundle, p.address(0)) })
	p.healthy()
}

func upgradeAndRollback(p *planes) {
	back := etcdact.EtcdGateInput{Ref: p.ref, Nodes: p.targets(), Leaving: name(0), RollsBack: true, Other: talosOf[older]}
	p.stores("3.6.0")
	for _, i := range []int{0, 1} {
		p.restarts(i, newest)
		p.healthy()
	}
	p.stores("3.6.0")
	p.until("the rollback is allowed", func() error {
		_, err := act(patience, p.on.WaitEtcdGate, back)
		return err
	})
	p.restarts(0, older)
	p.healthy()

	for _, i := range []int{0, 2} {
		p.restarts(i, newest)
		p.healthy()
	}
	p.stores("3.7.0")
	_, err := act(patience, p.on.WaitEtcdGate, back)
	p.fails(err, fault.Unsafe, "demo-cp-1 would lose its etcd")
	p.restarts(0, older)
	p.until("the older etcd ends", func() error { return holds(!p.etcd.runs(0), "it runs") })
	p.waits("demo-cp-1: " + etcdact.EtcdDown)
	p.restarts(0, newest)
	p.healthy()
}
