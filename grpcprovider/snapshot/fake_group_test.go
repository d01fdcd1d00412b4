package snapshot

import (
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// fakeGroup is a node group with its workflow's history and memo. Like the real one, it carries out what
// scaling.Apply decides.
type fakeGroup struct {
	facts   api.GroupFacts
	run     int
	lengths []int64 // of each run
	signals [][]signal
	applied []int // signals of each run that the worker has seen
	memo    *api.GroupMemo
	closed  bool
	fresh   bool // has not run since it started
	reset   bool // its second run repeats the first

	members  []api.GroupMember
	gone     []api.GoneInstance
	ring     []api.ScaleResult
	inbox    []api.QueuedRequest
	paused   *api.PauseStatus
	ending   bool
	adopting bool
	made     int
	gen      int64
}

func (e *fakeGroup) runID() string { return fmt.Sprintf("run-%d", e.run) }

func (e *fakeGroup) counted() int {
	n := 0
	for _, m := range e.members {
		if m.Counted() {
			n++
		}
	}
	return n
}

func (e *fakeGroup) grow(cause string, n int, at time.Time) {
	for i := range n {
		id := fmt.Sprintf("m%04d", e.made)
		e.made++
		m := api.GroupMember{Instance: "ichor://demo/" + e.facts.Group + "/" + cause + "-" + fmt.Sprint(i), Accepted: at}
		m.ID, m.Name, m.Group, m.Phase = id, "demo-"+e.facts.Group+"-"+id, e.facts.Group, api.MemberWanted
		if e.counted() >= e.facts.Max {
			m.Phase, m.Failure = api.MemberFailed, &api.Failure{Kind: fault.Quota, Reason: fault.BeyondMax, Message: "beyond max of the group"}
		}
		e.members = append(e.members, m)
	}
}

// leave removes a member from the target. One without a machine is gone at once.
func (e *fakeGroup) leave(i int) {
	m := &e.members[i]
	if m.Phase = api.MemberDeleting; m.ProviderID == "" {
		m.Phase = api.MemberGone
	}
}

func (e *fakeGroup) sweep() {
	e.members = slices.DeleteFunc(e.members, func(m api.GroupMember) bool {
		if m.Phase == api.MemberGone {
			e.gone = append(e.gone, api.GoneInstance{ID: m.ID, Name: m.Name, Instance: m.Instance, ProviderID: m.ProviderID})
		}
		return m.Phase == api.MemberGone
	})
}

// lose removes a member as an update does, without a signal in the history.
func (e *fakeGroup) lose(i int) {
	e.leave(i)
	e.sweep()
	e.gen++
	e.lengths[e.run] += 5
	e.write()
}

// work is one workflow task, which applies every signal that has arrived.
func (e *fakeGroup) work(now time.Time) {
	fresh := e.signals[e.run][e.applied[e.run]:]
	if len(fresh) == 0 || e.closed {
		return
	}
	e.applied[e.run] = len(e.signals[e.run])
	e.lengths[e.run] += 3
	for _, name := range scaling.Ops {
		for _, s := range fresh {
			if s.name == name {
				e.handle(s, now)
			}
		}
	}
	e.sweep()
	e.write()
}

func (e *fakeGroup) handle(s signal, now time.Time) {
	state := scaling.State{Facts: e.facts, Members: e.members, Results: e.ring, Generation: e.gen, Paused: e.paused, Ending: e.ending}
	next, effect := scaling.Apply(state, s.request())
	e.ring, e.gen, e.paused = next.Results, next.Generation, next.Paused
	e.grow(s.req.RequestID, len(effect.Added), now)
	for _, i := range effect.Removed {
		e.leave(i)
	}
}

// advance moves every member to its next phase.
func (e *fakeGroup) advance() {
	for i := range e.members {
		switch m := &e.members[i]; m.Phase {
		case api.MemberWanted:
			m.Phase, m.CloudID, m.ProviderID = api.MemberBooting, "c-"+m.ID, "cloudscale://"+m.ID
		case api.MemberBooting:
			m.Phase = api.MemberReady
		case api.MemberDeleting:
			m.Phase = api.MemberGone
		}
	}
	e.sweep()
	e.gen++
	e.lengths[e.run] += 5
	e.write()
}

// write puts the state into the memo.
func (e *fakeGroup) write() {
	e.memo = &api.GroupMemo{
		RunID: e.runID(), EventID: e.lengths[e.run], Target: e.counted(), Generation: e.gen, Paused: e.paused != nil, Ending: e.ending,
	}
	for _, m := range e.members {
		switch m.Phase {
		case api.MemberReady:
			e.memo.Ready++
		case api.MemberWanted:
			e.memo.Want(&api.Member{GroupMember: m})
		default:
			if len(e.memo.Others) == api.MemoInstances {
				e.memo.More++
				continue
			}
			o := api.MemoInstance{ID: m.ID, Instance: m.Instance, ProviderID: m.ProviderID, Phase: m.Phase, Since: m.Accepted}
			if m.Failure != nil {
				o.Kind, o.Reason, o.Message = m.Failure.Kind, m.Failure.Reason, m.Failure.Message
			}
			e.memo.Others = append(e.memo.Others, o)
		}
	}
}

// renew continues as new. A workflow does that only when it has applied all signals.
func (e *fakeGroup) renew() {
	e.lengths[e.run]++
	e.run++
	e.lengths, e.signals, e.applied = append(e.lengths, 3), append(e.signals, nil), append(e.applied, 0)
	e.lengths[e.run] = 3
}
