// Package scaling is the state machine of a node group's requests. The group's workflow carries out what Apply decides, and the
// autoscaler provider predicts with it what the group will do. Running workflows replay it, so a change of a decision needs a version gate.
package scaling

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// State is the part of a group that requests read or change. No function changes its slices in place.
type State struct {
	Facts   api.GroupFacts
	Members []api.GroupMember
	Gone    []api.GoneInstance
	// Results are those of the last requests, oldest first.
	Results    []api.ScaleResult
	Generation int64
	Paused     *api.PauseStatus
	// Ending says that the group is being deleted, and Reason why.
	Ending bool
	Reason string
	// FromMemo says that members may lack the cloud's id of their machine, which a memo does not have.
	FromMemo bool
}

// FactsOf returns the facts of a group with this input. A provision time of zero means the default.
func FactsOf(in api.GroupInput, template *cluster.NodeTemplate, provision time.Duration) api.GroupFacts {
	return api.GroupFacts{
		Cluster: in.Cluster, Group: in.Group, Role: in.Role, Cloud: in.Cloud, Zone: in.Zone, Flavor: in.Flavor, Min: in.Min, Max: in.Max,
		Template: template, Autoscaling: in.Autoscaling, Standalone: in.Standalone != nil, Provision: cmp.Or(provision, wire.DefaultTiming().Provision),
	}
}

// StateOf returns the State of a workflow. It has copies of the members, in the same order.
func StateOf(facts api.GroupFacts, g *api.GroupState) State {
	s := State{Facts: facts, Gone: g.Gone, Results: g.Requests, Generation: g.Generation, Paused: g.Paused, Ending: g.Ending, Reason: g.Reason}
	for _, m := range g.Members {
		s.Members = append(s.Members, m.GroupMember)
	}
	return s
}

// Target is the number of members that count towards the target, including failed ones.
func (s State) Target() (n int) {
	for i := range s.Members {
		if s.Members[i].Counted() {
			n++
		}
	}
	return n
}

// Find returns which of n members has a name, or -1: a node name, machine id, provider ID or placeholder id. A replacement also has the
// names of its predecessor until its own node has joined; after that they mean the old machine. A member that counts towards the target
// is preferred to one that is being deleted.
func Find(n int, member func(int) *api.GroupMember, name string) int {
	leaving := -1
	for i := range n {
		m := member(i)
		own := name != "" && slices.Contains([]string{m.ID, m.Name, m.Instance, m.ProviderID, m.CloudID}, name)
		switch {
		case !own && !slices.Contains(m.Aliases, name):
		case !m.Counted():
			leaving = i
		case own || m.Phase != api.MemberJoined && m.Phase != api.MemberReady:
			return i
		}
	}
	return leaving
}

// Find returns the index of the member that has a name, or -1.
func (s State) Find(name string) int {
	return Find(len(s.Members), func(i int) *api.GroupMember { return &s.Members[i] }, name)
}

// WasDeleted reports whether a name belonged to a machine that the group has deleted or replaced.
func (s State) WasDeleted(name string) bool {
	return slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return slices.Contains(m.Aliases, name) }) ||
		slices.ContainsFunc(s.Gone, func(m api.GoneInstance) bool {
			return slices.Contains([]string{m.ID, m.Name, m.Instance, m.ProviderID}, name) || slices.Contains(m.Aliases, name)
		})
}

// NamesOf is what is kept of a member that is gone.
func NamesOf(m api.GroupMember) api.GoneInstance {
	return api.GoneInstance{ID: m.ID, Name: m.Name, Instance: m.Instance, ProviderID: m.ProviderID, Aliases: m.Aliases}
}

// ShowsMachine reports whether the machine of a member exists, by its ids or its phase. One that is being created does not.
func ShowsMachine(m api.GroupMember) bool {
	return m.CloudID != "" || m.ProviderID != "" || slices.Contains([]api.MemberPhase{api.MemberBooting, api.MemberJoined, api.MemberReady}, m.Phase)
}

// RemovalCandidates describes the members that count towards the target. One without an id is known by its placeholder id.
func (s State) RemovalCandidates() (out []plan.RemovalCandidate) {
	for _, m := range s.Members {
		if down := !m.NotReady.IsZero(); m.Counted() {
			c := plan.RemovalCandidate{
				ID: cmp.Or(m.ID, m.Instance), HasMachine: m.CloudID != "" || s.FromMemo && ShowsMachine(m), RequestedAt: m.Accepted,
				Joined: m.Phase == api.MemberJoined || down, Ready: m.Phase == api.MemberReady && !down, Failed: m.Phase == api.MemberFailed,
			}
			if len(s.Facts.Zones) > 0 {
				c.Zone, c.Outside = m.Zone, !slices.Contains(s.Facts.Zones, m.Zone)
			}
			out = append(out, c)
		}
	}
	return out
}

// maxResults limits how many results are kept. A request is repeated within seconds; 256 results cover hours of scaling and take at
// most 50 KB.
const maxResults = 256

// ShownResults is how many results a group's status has.
const ShownResults = 20

// IndexOf returns the index of the result of a request, or -1.
func IndexOf(results []api.ScaleResult, id string) int {
	return slices.IndexFunc(results, func(r api.ScaleResult) bool { return r.RequestID == id })
}

// WithResult returns the results with one more, for repetitions of its request.
func WithResult(results []api.ScaleResult, r api.ScaleResult) []api.ScaleResult {
	return append(slices.Clone(results[max(0, len(results)+1-maxResults):]), r)
}
