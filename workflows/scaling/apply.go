package scaling

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// Ops are the requests, in the order in which those that arrive together are applied: a cancellation may arrive before the request that
// it cancels, and a deletion may name machines that an increase of the same moment adds.
var Ops = []string{
	api.SignalCancelRequest, api.SignalIncreaseSize, api.SignalSetTarget, api.SignalDecreaseTargetSize, api.SignalDeleteNodes, api.SignalPause,
	api.SignalResume,
}

// Request is a message to a group at the time Now. It must have an id.
type Request struct {
	api.ScaleRequest
	Op  string
	Now time.Time
	// Awaited says that the sender waits for the result, as that of an update does.
	Awaited bool
	// Release2 says that the run began before runbook.Release3. There the cancellation of "r" also removes the members of "r-".
	Release2 bool
}

// Effect is what a request has done.
type Effect struct {
	// Result is that of the first time, if the request is Repeated. It has done nothing then.
	Result   api.ScaleResult
	Repeated bool
	// Added are the new members, which are the last of the state. Removed are the indexes of those that have left the target.
	Added   []api.GroupMember
	Removed []int
}

// Apply returns the state after a request, and leaves s as it is. A removed member keeps its index, in the phase MemberDeleting.
// Members beyond max are wanted like others: a deletion of the same moment may make room for them.
func Apply(s State, r Request) (State, Effect) {
	if i := IndexOf(s.Results, r.RequestID); i >= 0 {
		return s, Effect{Result: s.Results[i], Repeated: true}
	}
	// Only people set targets, and a group with max 0 does not scale. Such signals are refused as updates would be.
	r.Awaited = r.Awaited || r.Op == api.SignalSetTarget || r.Op == api.SignalIncreaseSize && s.Facts.Max == 0
	c, message, why := change{State: s}, "", Validate(s, r)
	if why == nil {
		c.Members = slices.Clone(s.Members)
		message, why = c.apply(r)
	}
	result := api.ScaleResult{RequestID: r.RequestID, Op: r.Op, At: r.Now, Accepted: why == nil, Message: message, Target: c.Target()}
	if why == nil {
		c.Generation++
	} else {
		result.Kind, result.Message = why.Kind, why.Message
	}
	result.Generation = c.Generation
	c.Results = WithResult(c.Results, result)
	return c.State, Effect{Result: result, Added: c.Members[len(s.Members):], Removed: c.removed}
}

// change is a state with its own slice of members, and the members that a request has removed so far.
type change struct {
	State
	removed []int
}

// apply returns the message of a valid request, or why it is refused after all.
func (c *change) apply(r Request) (string, *api.Failure) {
	switch r.Op {
	case api.SignalIncreaseSize:
		c.add(r, r.Delta)
		return fmt.Sprintf("%d more, %d in all", r.Delta, c.Target()), nil
	case api.SignalSetTarget:
		have, want := c.Target(), *r.Target
		if want == have {
			return fmt.Sprintf("the target is %d already", have), nil
		}
		c.add(r, want-have)
		c.removeChosen(plan.MembersToRemove(c.RemovalCandidates(), have-want))
		return fmt.Sprintf("from %d to %d", have, want), nil
	case api.SignalDecreaseTargetSize:
		if c.removeChosen(plan.MembersWithoutMachine(c.RemovalCandidates(), r.Delta)); len(c.removed) == 0 {
			return "", refuse(fault.Conflict, "all %d machines of group %s exist; delete nodes instead", c.Target(), c.Facts.Group)
		}
		return fmt.Sprintf("%d of %d given up, %d in all", len(c.removed), r.Delta, c.Target()), nil
	case api.SignalDeleteNodes:
		return c.deleteNodes(r.Nodes), nil
	case api.SignalPause:
		if c.Paused == nil || c.Paused.Removal && !r.Removal {
			c.Paused = &api.PauseStatus{Since: r.Now, Reason: r.Reason, By: r.By, Removal: r.Removal}
		}
		return "paused: operations in progress will finish, and no new ones start", nil
	case api.SignalResume:
		if c.Ending {
			return "resumed", nil
		}
		c.Paused = nil
		return "resumed: failed machines are tried again", nil
	}
	return c.cancel(r), nil
}

// add adds n members. Their placeholder ids are derived from the request id, so the sender knows them without an answer.
func (c *change) add(r Request, n int) {
	m := api.GroupMember{Origin: cmp.Or(r.Origin, api.OriginPerson), Accepted: r.Now}
	m.Group, m.Role, m.Phase, m.Since = c.Facts.Group, c.Facts.Role, api.MemberWanted, r.Now
	// Accept the sender's timestamp only if it is less than 24 hours old.
	if age := r.Now.Sub(r.At); age > 0 && age < 24*time.Hour {
		m.Accepted = r.At
	}
	for i := range n {
		m.Instance = api.PlaceholderInstance(c.Facts.Cluster.Name, c.Facts.Group, r.RequestID, i)
		c.Members = append(c.Members, m)
	}
}

func (c *change) remove(i int) {
	c.Members[i].Phase, c.removed = api.MemberDeleting, append(c.removed, i)
}

// removeChosen removes members by their ids in RemovalCandidates.
func (c *change) removeChosen(ids []string) {
	for _, id := range ids {
		c.remove(slices.IndexFunc(c.Members, func(m api.GroupMember) bool { return m.Counted() && cmp.Or(m.ID, m.Instance) == id }))
	}
}

func (c *change) deleteNodes(names []string) string {
	before, unknown := 0, 0
	for _, n := range names {
		switch i := c.Find(n); {
		case i >= 0 && c.Members[i].Counted():
			c.remove(i)
		case i >= 0 || c.WasDeleted(n):
			before++
		default:
			unknown++
		}
	}
	message := fmt.Sprintf("deleting %d; the target is %d", len(c.removed), c.Target())
	if before > 0 {
		message += fmt.Sprintf("; %d were already deleted", before)
	}
	if unknown > 0 {
		message += fmt.Sprintf("; %d are unknown", unknown)
	}
	return message
}

// cancel undoes an increase, or makes sure that a request which has not arrived will have no effect.
func (c *change) cancel(r Request) string {
	known := IndexOf(c.Results, r.Cancel)
	switch {
	case known < 0:
		c.Results = WithResult(c.Results, api.ScaleResult{
			RequestID: r.Cancel, Op: api.SignalCancelRequest, Kind: fault.Conflict, Message: "cancelled before it arrived",
			Target: c.Target(), Generation: c.Generation, At: r.Now,
		})
		return r.Cancel + " will have no effect"
	case !c.Results[known].Accepted:
		return r.Cancel + " had no effect: " + c.Results[known].Message
	case c.Results[known].Op != api.SignalIncreaseSize:
		return r.Cancel + " had already been applied: " + c.Results[known].Message
	}
	for i, m := range c.Members {
		if m.Counted() && (IsOfRequest(c.Facts, m.Instance, r.Cancel) || r.Release2 && IsOfRequest(c.Facts, m.Instance, r.Cancel+"-")) {
			c.remove(i)
		}
	}
	c.Results = slices.Clone(c.Results)
	c.Results[known].Accepted, c.Results[known].Kind, c.Results[known].Message = false, fault.Conflict, "cancelled"
	return fmt.Sprintf("%d machines of %s given up", len(c.removed), r.Cancel)
}

// IsOfRequest reports whether a placeholder id follows from a request id. The id of another request may begin with that one.
func IsOfRequest(facts api.GroupFacts, instance, id string) bool {
	rest, ok := strings.CutPrefix(instance, api.PlaceholderPrefix(facts.Cluster.Name, facts.Group, id)+"-")
	_, err := strconv.ParseUint(rest, 10, 31)
	return ok && err == nil
}
