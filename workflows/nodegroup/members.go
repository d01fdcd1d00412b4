package nodegroup

import (
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// memberList is the state of a group with its machines: it finds, adds and removes members.
// It needs no workflow, and every other part of the group reads it.
type memberList struct {
	in    api.GroupInput
	state api.GroupState
	// dirty says that something changed since the workflow's loop last ran.
	dirty bool
	// fullReportDue says that the next report has all members, not the changed ones.
	fullReportDue bool
	// forgot says that a member was deleted since the last report.
	forgot bool
	// inProgress are the ids of members that a coroutine works on.
	inProgress map[string]bool
	// placesBySlot is true in runs that began before runbook.Release3.
	placesBySlot bool
}

// newMemberList continues the state of an earlier run, or begins with no members. The ids of
// their machines follow from seed.
func newMemberList(in api.GroupInput, seed string) memberList {
	state := api.GroupState{Target: in.Target, Seed: seed}
	if in.State != nil {
		state = *in.State
		for _, m := range state.Members {
			m.CreateFailed = m.CreateFailed || m.Phase == api.MemberCreating && m.Note != "" // the replay of 0.8.0 depends on it
		}
	}
	in.State = nil
	return memberList{in: in, state: state, dirty: true, fullReportDue: true, inProgress: map[string]bool{}}
}

// addMember appends a member without a machine and gives it a new id and the lowest free slot.
func (l *memberList) addMember(now time.Time, member api.GroupMember) *api.Member {
	id := l.newMemberID()
	member.MemberStatus = api.MemberStatus{
		ID: id, Name: cluster.MachineName(l.in.Cluster.Name, l.in.Group, id), Group: l.in.Group,
		Role: l.in.Role, Phase: api.MemberWanted, Since: now,
	}
	m := &api.Member{GroupMember: member, Slot: l.freeSlot()}
	l.state.Members = append(l.state.Members, m)
	return m
}

// newMemberID derives a machine id of five characters from the cluster, the group, the
// group's seed and a counter.
func (l *memberList) newMemberID() string {
	for {
		sum := sha256.Sum256([]byte(fmt.Sprintf("%s/%s/%s/%d", l.in.Cluster.UID, l.in.Group, l.state.Seed, l.state.IDCounter)))
		l.state.IDCounter++
		id := strings.ToLower(base32.StdEncoding.EncodeToString(sum[:]))[:5]
		if l.member(id) == nil {
			return id
		}
	}
}

func (l *memberList) member(id string) *api.Member {
	return l.findMember(func(m *api.Member) bool { return m.ID == id })
}

// findMember returns the first member that matches, or nil.
func (l *memberList) findMember(matches func(*api.Member) bool) *api.Member {
	if i := slices.IndexFunc(l.state.Members, matches); i >= 0 {
		return l.state.Members[i]
	}
	return nil
}

// setPhase records the phase of a member with a note, and wakes the workflow's loop.
func (l *memberList) setPhase(now time.Time, id string, phase api.MemberPhase, note string) {
	m := l.member(id)
	if m == nil {
		return
	}
	if m.Phase != phase {
		m.Phase, m.Since, m.Watched = phase, now, 0
		l.state.Generation++
	}
	m.Note = note
	if starts := phase == api.MemberCreating || phase == api.MemberBooting; starts && m.BootNote != "" {
		m.Note = strings.TrimSuffix(m.BootNote+"; "+note, "; ")
	}
	l.dirty = true
}

// memberByName returns the member that scaling.Find finds, or nil.
func (l *memberList) memberByName(name string) *api.Member {
	if i := scaling.Find(len(l.state.Members), func(i int) *api.GroupMember { return &l.state.Members[i].GroupMember }, name); i >= 0 {
		return l.state.Members[i]
	}
	return nil
}

// forgetMember removes a member from the list and keeps its names, so that a repeated
// request to delete it succeeds.
func (l *memberList) forgetMember(m *api.Member) {
	l.state.Members = slices.DeleteFunc(l.state.Members, func(o *api.Member) bool { return o.ID == m.ID })
	l.state.Gone = append(l.state.Gone, scaling.NamesOf(m.GroupMember))
	if n := len(l.state.Gone) - maxDeletedMembers; n > 0 {
		l.state.Gone = slices.Clone(l.state.Gone[n:])
	}
	l.state.Generation++
	l.dirty, l.forgot = true, true
}

// maxDeletedMembers limits how many deleted machines are remembered. The autoscaler may
// name one as long as it sees the Node object, which is a few minutes.
const maxDeletedMembers = 128

// targetSize is the number of members that count towards the target, including failed ones.
func (l *memberList) targetSize() int {
	n := 0
	for _, m := range l.state.Members {
		if m.Counted() {
			n++
		}
	}
	return n
}

// freeSlot is the lowest slot that no member uses.
func (l *memberList) freeSlot() int {
	var taken []int
	for _, m := range l.state.Members {
		taken = append(taken, m.Slot)
	}
	return plan.FreeSlot(taken)
}

// slotIn returns the slot of a new member that belongs into a zone. If places follow from slots, that is the lowest free one of the zone.
func (l *memberList) slotIn(m *api.Member, zone string) int {
	first := slices.Index(l.in.Zones, zone)
	if first < 0 || !l.placesBySlot {
		return m.Slot
	}
	for slot := first; ; slot += len(l.in.Zones) {
		if l.findMember(func(o *api.Member) bool { return o != m && o.Slot == slot }) == nil {
			return slot
		}
	}
}

// memberID returns the id of a member, or of the last deleted machine, that has this name or id.
// Otherwise it returns name.
func (l *memberList) memberID(name string) string {
	for _, m := range l.state.Members {
		if m.ID == name || m.Name == name {
			return m.ID
		}
	}
	for _, m := range slices.Backward(l.state.Gone) {
		if m.ID == name || m.Name == name {
			return m.ID
		}
	}
	return name
}

// replacementOf returns the member that was added to replace another, unless it is being deleted itself.
// For a worker that is a surge machine.
func (l *memberList) replacementOf(id string) *api.Member {
	return l.findMember(func(m *api.Member) bool { return (m.For == id || m.Boot.Follows == id) && !m.Leaving() })
}

// allReady reports whether every member is ready, so that no further change is expected.
func (l *memberList) allReady() bool {
	return !slices.ContainsFunc(l.state.Members, func(m *api.Member) bool { return m.Phase != api.MemberReady })
}

// samePhase reports whether all members are in the same phase.
func (l *memberList) samePhase() bool {
	return !slices.ContainsFunc(l.state.Members, func(m *api.Member) bool {
		return m.Phase != l.state.Members[0].Phase || m.CloudState != l.state.Members[0].CloudState
	})
}

// hasCreatesInFlight reports whether a first create call is being sent. It ignores creates
// without an answer, which take minutes to settle.
func (l *memberList) hasCreatesInFlight() bool {
	return slices.ContainsFunc(l.state.Members, func(m *api.Member) bool {
		return m.Phase == api.MemberWanted && l.state.Paused == nil && !l.awaitsMachine(m) ||
			m.Phase == api.MemberCreating && !m.CreateFailed && (l.inProgress[m.ID] || l.state.Paused == nil)
	})
}

// nodeNamePrefix is the common prefix of the group's generated names, which watches leave out to keep the history short.
// Other names stay whole.
func (l *memberList) nodeNamePrefix() string {
	if l.in.Standalone != nil {
		return "" // machines created by other means have other names
	}
	return cluster.MachineName(l.in.Cluster.Name, l.in.Group, "")
}

// readyNodeNames lists the nodes that have been ready, sorted and without nodeNamePrefix.
// It leaves out members that are kept switched off.
func (l *memberList) readyNodeNames() []string {
	var out []string
	for _, m := range l.state.Members {
		if m.Phase == api.MemberReady && !m.Kept {
			out = append(out, strings.TrimPrefix(m.Name, l.nodeNamePrefix()))
		}
	}
	slices.Sort(out)
	return out
}

// memberFacts describes the members in some phases to an activity, sorted by id. Only fields that the
// activity needs are worth their space in the history.
func (l *memberList) memberFacts(fact func(*api.Member) wire.MemberFact, phases ...api.MemberPhase) []wire.MemberFact {
	var out []wire.MemberFact
	for _, m := range l.state.Members {
		if slices.Contains(phases, m.Phase) {
			out = append(out, fact(m))
		}
	}
	slices.SortFunc(out, func(a, b wire.MemberFact) int { return strings.Compare(a.ID, b.ID) })
	return out
}
