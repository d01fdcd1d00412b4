package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// groupState is the known state of a group. Its target is the number of its counted members.
type groupState struct {
	facts      api.GroupFacts
	generation int64
	members    []api.GroupMember
	removed    []api.GoneInstance
	// uncertain are former members that may still be there: the memo counts the ready
	// members without naming them, and enough others were found.
	uncertain []api.GroupMember
	// paused is why requests of the autoscaler are refused, or empty.
	paused string
	ending bool
	// shared is true if another groupState has the same slice of members: it is copied before a
	// change.
	shared bool
	// byID finds members by provider ID, instance id, alias and machine id,
	// byName by the Node's name; both are built when first needed.
	byID, byName             map[string]int
	removedIDs, removedNames map[string]bool
}

// clone returns a copy that can be changed without changing v. The members are copied at
// their first change only.
func (v *groupState) clone() *groupState {
	c := *v
	c.shared = true
	c.byID, c.byName, c.removedIDs, c.removedNames = nil, nil, nil, nil
	return &c
}

// copyMembers makes the slice of members v's own.
func (v *groupState) copyMembers() {
	if v.shared {
		v.members, v.shared = slices.Clone(v.members), false
		v.byID, v.byName = nil, nil
	}
}

func (v *groupState) target() int {
	n := 0
	for _, m := range v.members {
		if m.Counted() {
			n++
		}
	}
	return n
}

// maxPerRequest is the group's own limit for one request, and the highest max of a spec.
const maxPerRequest = 500

// rank is the order in which the group applies the signals of one workflow task. Signals
// that are not listed are left to the group: the provider does not predict their effect.
var rank = map[string]int{
	api.SignalCancelRequest: 1, api.SignalIncreaseSize: 2, api.SignalDecreaseTargetSize: 3,
	api.SignalDeleteNodes: 4, api.SignalPause: 5, api.SignalResume: 6, api.SignalEnd: 7,
}

// signal is one request as it stands in history, or as this process sends it.
type signal struct {
	name  string
	event int64
	at    time.Time
	req   api.ScaleRequest
}

// applyAll applies signals as the group does in one workflow task: in the order
// of rank, each request id once, none that is cancelled. seen are request ids
// that were applied before.
func (v *groupState) applyAll(signals []signal, seen, cancelled map[string]bool) {
	sorted := slices.Clone(signals)
	slices.SortStableFunc(sorted, func(a, b signal) int { return cmp.Compare(rank[a.name], rank[b.name]) })
	done := map[string]bool{}
	for _, s := range sorted {
		id := s.req.RequestID
		if id != "" && (done[id] || seen[id] || cancelled[id]) {
			continue
		}
		if s.name != api.SignalCancelRequest && id != "" {
			done[id] = true
		}
		v.apply(s)
	}
}

// apply predicts the effect of a signal on the group. It never refuses one: the signal is
// in Temporal, and its sender has a success.
func (v *groupState) apply(s signal) {
	if uid := s.req.Cluster.UID; uid != "" && uid != v.facts.Cluster.UID || v.ending {
		return
	}
	v.copyMembers()
	accepted := s.at
	// Accept the sender's timestamp only if it is less than 24 h old.
	if age := accepted.Sub(s.req.At); !s.req.At.IsZero() && age > 0 && age < 24*time.Hour {
		accepted = s.req.At
	}
	switch s.name {
	case api.SignalIncreaseSize:
		if s.req.Delta > maxPerRequest {
			return
		}
		v.increase(placeholderCause(s), s.req.Delta, s.req.Origin, accepted)
	case api.SignalDecreaseTargetSize:
		if s.req.Delta > maxPerRequest {
			return
		}
		v.drop(v.withoutMachine(s.req.Delta))
	case api.SignalDeleteNodes:
		if len(s.req.Nodes) > maxPerRequest {
			return
		}
		for _, id := range s.req.Nodes {
			if i, ok := v.member(id, id); ok {
				v.remove(i)
			}
		}
	case api.SignalCancelRequest:
		v.cancel(s.req.Cancel)
	case api.SignalPause:
		v.paused = pauseReason(s.req.Reason)
	case api.SignalResume:
		v.paused = ""
	case api.SignalEnd:
		if !v.endsFor(s.req.Cluster) {
			return
		}
		v.ending = true
	default:
		return
	}
	v.generation++
}

// endsFor reports whether a request to end means this group. A stand-alone group needs no uid.
func (v *groupState) endsFor(ref cluster.Ref) bool {
	return (ref.UID == v.facts.Cluster.UID || v.facts.Standalone) && (ref.Name == "" || ref.Name == v.facts.Cluster.Name)
}

// placeholderCause is the part of placeholder ids that follows from a signal.
func placeholderCause(s signal) string {
	if s.req.RequestID != "" {
		return s.req.RequestID
	}
	return fmt.Sprintf("event-%d", s.event)
}

func pauseReason(reason string) string {
	if reason == "" {
		return "the group is paused"
	}
	return "the group is paused: " + reason
}

func (v *groupState) increase(cause string, n int, origin api.Origin, at time.Time) {
	target := v.target()
	for i := range n {
		m := api.GroupMember{
			Instance: api.PlaceholderInstance(v.facts.Cluster.Name, v.facts.Group, cause, i),
			Origin:   origin, Accepted: at,
		}
		m.Group, m.Role, m.Phase, m.Since = v.facts.Group, v.facts.Role, api.MemberWanted, at
		if target+i >= v.facts.Max {
			m.Phase = api.MemberFailed
			m.Failure = &api.Failure{Kind: fault.Quota, Reason: fault.BeyondMax, Message: fmt.Sprintf("beyond max %d", v.facts.Max)}
		}
		v.add(m)
	}
}

func (v *groupState) add(m api.GroupMember) {
	v.members = append(v.members, m)
	if v.byID != nil {
		v.index(len(v.members) - 1)
	}
}

// cancel takes back what a request added.
func (v *groupState) cancel(id string) {
	if id == "" {
		return
	}
	prefix := api.PlaceholderPrefix(v.facts.Cluster.Name, v.facts.Group, id)
	for i, m := range v.members {
		if m.Counted() && isOfRequest(m.Instance, prefix) {
			v.remove(i)
		}
	}
}

// isOfRequest reports whether an instance id is a placeholder with this prefix. The id of
// another request may begin with it as well.
func isOfRequest(instance, prefix string) bool {
	rest, ok := strings.CutPrefix(instance, prefix+"-")
	_, err := strconv.ParseUint(rest, 10, 31)
	return ok && err == nil
}

// withoutMachine returns the members that the group removes when its target is decreased
// by n.
func (v *groupState) withoutMachine(n int) (which []int) {
	where := map[string]int{}
	var all []plan.RemovalCandidate
	for i, m := range v.members {
		if !m.Counted() || isUnnamed(m) {
			continue
		}
		key := cmp.Or(m.ID, m.Instance)
		where[key] = i
		all = append(all, plan.RemovalCandidate{
			ID: key, HasMachine: hasMachine(m), Failed: m.Phase == api.MemberFailed,
			Joined: m.Phase == api.MemberJoined, Ready: m.Phase == api.MemberReady, RequestedAt: m.Accepted,
		})
	}
	for _, key := range plan.MembersWithoutMachine(all, n) {
		which = append(which, where[key])
	}
	return which
}

// hasMachine reports whether the machine of a member exists. A machine that is being created
// counts as missing: the group can still cancel it.
func hasMachine(m api.GroupMember) bool {
	switch m.Phase {
	case api.MemberBooting, api.MemberJoined, api.MemberReady:
		return true
	case api.MemberWanted, api.MemberCreating, api.MemberFailed, api.MemberDraining, api.MemberDeleting, api.MemberGone:
	}
	return m.CloudID != "" || m.ProviderID != ""
}

// remove takes a member out of the target. It is shown as deleting until the group reports
// that it is gone: the autoscaler would treat an instance that disappears at once as one that
// never existed.
func (v *groupState) remove(i int) {
	if v.members[i].Counted() {
		v.members[i].Phase = api.MemberDeleting
	}
}

// drop removes members without machines from the target and from the list of instances, as
// the autoscaler asked.
func (v *groupState) drop(which []int) {
	for _, i := range which {
		v.members[i].Phase = api.MemberGone
	}
}

// member finds a member that is not gone, by id and, failing that, by name. A
// name does not find a member whose provider ID is another one.
func (v *groupState) member(id, name string) (int, bool) {
	if v.byID == nil {
		v.byID, v.byName = make(map[string]int, 3*len(v.members)), make(map[string]int, len(v.members))
		for i := range v.members {
			v.index(i)
		}
	}
	if i, ok := v.byID[id]; ok && id != "" {
		return i, true
	}
	i, ok := v.byID[name]
	if !ok {
		i, ok = v.byName[name]
	}
	if !ok || name == "" {
		return 0, false
	}
	if have := v.members[i].ProviderID; id != name && id != "" && have != "" && have != id {
		return 0, false
	}
	return i, true
}

// index adds the ids of a member. A member in the target has precedence over one that is
// being deleted: a replacement is found by the ids of the machine that it replaces, until its
// own node is ready.
func (v *groupState) index(i int) {
	m := v.members[i]
	if stateOf(m.Phase) == provider.Running {
		m.Aliases = nil
	}
	for _, id := range ids(m) {
		if o, ok := v.byID[id]; !ok || !v.members[o].Counted() {
			v.byID[id] = i
		}
	}
	if o, ok := v.byName[m.Name]; m.Name != "" && (!ok || !v.members[o].Counted()) {
		v.byName[m.Name] = i
	}
}

// membership is what is known of a node or instance that a caller names.
type membership int

const (
	notMember       membership = iota // no member of the group
	knownMember                       // a member
	unnamedMember                     // a member whose machine is not known, see isUnnamed
	uncertainMember                   // a member until lately, and perhaps still
	formerMember                      // deleted, or replaced by a machine whose node is ready
)

// find looks for a member by id and name; the index is valid for known and unnamed ones.
func (v *groupState) find(id, name string) (int, membership) {
	i, ok := v.member(id, name)
	switch {
	case ok && isUnnamed(v.members[i]):
		return i, unnamedMember
	case ok:
		return i, knownMember
	case v.isUncertain(id, name):
		return 0, uncertainMember
	case v.wasMember(id, name):
		return 0, formerMember
	}
	return 0, notMember
}

// ids are all ids of a member.
func ids(m api.GroupMember) []string {
	out := make([]string, 0, 3+len(m.Aliases))
	for _, id := range [...]string{m.ProviderID, m.Instance, m.ID} {
		if id != "" {
			out = append(out, id)
		}
	}
	return append(out, m.Aliases...)
}

// isUnnamed reports whether only the number of a member is known, from the memo, and not its
// machine.
func isUnnamed(m api.GroupMember) bool { return m.ID == "" && m.Phase == api.MemberReady }

// isPendingReplacement reports whether an upgrade adds the machine to replace another one.
// The autoscaler is not told of it before that is done: it would count one node too many.
func isPendingReplacement(m api.GroupMember) bool { return m.Surge && !m.Leaving() }

func fromStatus(s api.GroupStatus) *groupState {
	v := &groupState{facts: s.GroupFacts, generation: s.Generation, removed: s.Gone, ending: s.Ending, members: s.Members}
	if slices.ContainsFunc(v.members, isPendingReplacement) {
		v.members = slices.DeleteFunc(slices.Clone(v.members), isPendingReplacement)
	}
	if s.Paused != nil {
		v.paused = pauseReason(s.Paused.Reason)
	}
	return v
}
