package talosnode

import (
	"context"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// sequenceEnd says what comes after a session.
type sequenceEnd int

const (
	endOff sequenceEnd = iota
	endReboot
)

// sequence is a request of the node itself to end the session.
type sequence struct {
	end   sequenceEnd
	name  string
	stage machine.MachineStatusEvent_MachineStage
	actor string
	// drain cordons and drains the node first; it stays when that fails.
	drain bool
	// before runs when services have stopped; what it returns is logged and,
	// with an error, ends the sequence without a reboot.
	before func(context.Context) error
}

// sequencer runs the sequences that end a session.
type sequencer struct {
	s     *session
	queue chan sequence
	busy  string    // the sequence that runs; guarded by the session's mu
	next  *sequence // takes its place; guarded likewise
}

// takeOver starts a sequence in place of any that runs, which ends after its current phase.
func (q *sequencer) takeOver(d sequence) {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()

	if q.busy != "" {
		q.next = &d

		return
	}

	q.busy = d.name
	q.queue <- d
}

// yields replaces a sequence by one that has taken over, if any.
func (q *sequencer) yields(d *sequence) bool {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()

	if q.next == nil {
		return false
	}

	*d, q.next = *q.next, nil

	return true
}

// run ends the session in an orderly way, by d or by the sequence that replaces it. It returns
// false when the sequence failed and the node stays.
func (q *sequencer) run(d *sequence) bool {
	q.s.logf("%s sequence: start", d.name)
	q.emit(d.name, machine.SequenceEvent_START, d.actor, nil)
	q.s.status.setStage(d.stage)

	if d.drain {
		err := q.drain()
		if q.yields(d) {
			return q.run(d)
		}

		if err != nil {
			return q.fail(*d, err)
		}
	}

	q.s.node.away(d.name, true)

	stopped := q.s.sleep(serviceStopDelay)

	q.s.apid.awaitReplies()

	if q.yields(d) {
		return q.run(d)
	}

	if stopped && d.before != nil {
		if err := d.before(q.s.ctx); err != nil {
			return q.fail(*d, err)
		}
	}

	q.s.logf("%s sequence: done", d.name)
	q.emit(d.name, machine.SequenceEvent_STOP, d.actor, nil)

	return true
}

// fail ends a sequence that failed; always false.
func (q *sequencer) fail(d sequence, err error) bool {
	q.s.logf("%s sequence: failed: %v", d.name, err)
	q.emit(d.name, machine.SequenceEvent_STOP, d.actor, err)
	q.setBusy("")
	q.s.status.setStage(machine.MachineStatusEvent_RUNNING)

	return false
}

// drainTimeout is how long Talos tries to drain its node.
//
// Source: DrainTimeout of Talos' pkg/kubernetes.
const drainTimeout = 5 * time.Minute

// drain empties the node as it does for its own upgrade.
func (q *sequencer) drain() error {
	q.s.mu.Lock()
	kubelet := q.s.kube.state.kubelet
	q.s.mu.Unlock()

	if kubelet == nil {
		return nil
	}

	q.s.logf("[talos] cordoning and draining the node")

	ctx, cancel := context.WithTimeout(q.s.ctx, max(q.s.scale(drainTimeout), leastDrain))
	defer cancel()

	return kubelet.Drain(ctx)
}

// leastDrain is real time, because the real API does not follow the clock.
const leastDrain = 5 * time.Second

// start makes the session's loop end; false when something else already runs.
func (q *sequencer) start(d sequence) bool {
	if !q.setBusy(d.name) {
		return false
	}

	q.queue <- d

	return true
}

// setBusy claims the machine for a sequence; an empty name gives it back.
func (q *sequencer) setBusy(name string) bool {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()

	if name != "" && q.busy != "" {
		return false
	}

	q.busy = name

	return true
}

// teardown stops everything that a power cut stops.
func (s *session) teardown() {
	// A machine that hangs in its reboot, with the power on, sends no FIN.
	hang := s.node.Faults().HangAfterReboot && s.ctx.Err() == nil
	if hang {
		for _, g := range s.openListeners() {
			g.silence()
		}
	}

	s.node.away("power off", false)
	s.cancel()
	s.discovery.affiliate.Store(nil)
	s.fleet.changes.Add(1)
	s.etcd.stop()
	s.kube.stop()
	s.kine.stop()

	for _, g := range s.openListeners() {
		closeQuietly(g)
	}

	s.stopServers()
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.wg.Wait()
	s.changes.endTrial()

	if !hang {
		s.release()
	}
}

// release closes connections that a hanging machine kept open.
func (s *session) release() {
	for _, g := range s.openListeners() {
		g.release()
	}
}
