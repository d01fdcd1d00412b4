package nodegroup

import (
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// requests carries out what package scaling decides about requests to scale.
type requests struct {
	*group
	limits *growthLimits
}

// handleRequest applies one request, whether it came as a signal or an update. awaited says that the
// sender waits for the answer. It never yields.
func (q *requests) handleRequest(now time.Time, op string, req api.ScaleRequest, awaited bool) api.ScaleResult {
	req.RequestID = q.identify(req.RequestID)
	r := scaling.Request{ScaleRequest: req, Op: op, Now: now, Awaited: awaited, Release2: !q.asksConsent}
	next, effect := scaling.Apply(q.scalingState(), r)
	if effect.Repeated {
		return effect.Result
	}
	q.state.Requests, q.state.Paused, q.dirty = next.Results, next.Paused, true
	if effect.Result.Accepted {
		q.changeMembers(r, effect)
		q.state.Generation++
	}
	stored := &q.state.Requests[len(q.state.Requests)-1]
	stored.Generation = q.state.Generation // each change of a member has raised it, too
	return *stored
}

// applyOnce stores the result of another message among those of the requests. A repetition gets it without an effect.
// apply returns a message, or why it refuses.
func (g *group) applyOnce(now time.Time, op, id string, apply func() (string, error)) api.ScaleResult {
	id = g.identify(id)
	if i := scaling.IndexOf(g.state.Requests, id); i >= 0 {
		return g.state.Requests[i]
	}
	message, err := apply()
	r := api.ScaleResult{RequestID: id, Op: op, At: now, Accepted: err == nil, Message: message, Target: g.targetSize(), Generation: g.state.Generation}
	if err != nil {
		r.Kind, r.Message = runbook.KindOf(err), runbook.MessageOf(err)
	}
	g.state.Requests, g.dirty = scaling.WithResult(g.state.Requests, r), true
	return r
}

// identify notes a request for the next memo, and returns its id. A request without one gets one.
func (g *group) identify(id string) string {
	g.requestApplied = true
	if id != "" {
		return id
	}
	g.state.Signals++
	return g.generatedRequestID()
}

// generatedRequestID is the id of the latest request that came without one.
func (g *group) generatedRequestID() string {
	return fmt.Sprintf("%.8s-%d", g.state.Seed, g.state.Signals)
}

func (g *group) scalingState() scaling.State { return scaling.StateOf(g.currentFacts(), &g.state) }

// refusal is the error of an update that package scaling refuses; nil for nil.
func refusal(why *api.Failure) error {
	if why == nil {
		return nil
	}
	return runbook.Fail(why.Kind, "%s", runbook.Advised{Text: why.Message, Remedy: why.Remedy})
}

// halted refuses an update of a group that is being deleted, or else paused.
func (g *group) halted() error {
	if g.state.Ending {
		return refusal(scaling.Ending(g.in.Group, g.state.Reason))
	}
	return runbook.Fail(fault.Conflict, "group %s is paused (%s); resume it first", g.in.Group, scaling.ReasonOrNone(g.state.Paused.Reason))
}

// changeMembers gives an accepted request its effect. startWork creates and deletes the machines afterwards.
func (q *requests) changeMembers(r scaling.Request, effect scaling.Effect) {
	before := slices.Clone(q.state.Members)
	for _, m := range effect.Added {
		q.addMember(r.Now, m)
	}
	switch r.Op {
	case api.SignalSetTarget:
		for _, m := range before {
			m.KeptForVolumes = "" // its volumes may be gone by now
		}
		for _, i := range effect.Removed {
			q.remove(r, before[i], api.Removal{Any: true})
		}
	case api.SignalDecreaseTargetSize, api.SignalCancelRequest:
		for _, i := range effect.Removed {
			q.removeUnlessVolumes(r.Now, before[i], plan.ForScaleDown, true, api.Removal{})
		}
	case api.SignalDeleteNodes: // by name, since it also amends removals that are under way
		for _, name := range r.Nodes {
			if m := q.memberByName(name); m != nil {
				q.deleteNode(r, m)
			}
		}
	case api.SignalResume:
		if q.Resumed++; !q.state.Ending {
			q.state.Backoff, q.state.Inspected = nil, r.Now.Add(-q.Timing().Reconcile) // compare with the cloud now
			q.limits.retryFailedMembers(r.Now, r.RequestID)
		}
	}
}

// remove takes a member out of the target, as a request says.
func (q *requests) remove(r scaling.Request, m *api.Member, how api.Removal) {
	m.DrainWith, m.KeptForVolumes, m.Lose = r.Drain.Settings(), "", r.Lose
	reason := plan.ForScaleDown
	switch {
	case r.Force:
		reason = plan.ForForce
	case r.Removal:
		reason = plan.ForChange
	}
	q.removeUnlessVolumes(r.Now, m, reason, q.needsDrain(r.Now, m, r.ScaleRequest), how)
}

// deleteNode removes a member that a request names, or adds the request's options to its removal.
func (q *requests) deleteNode(r scaling.Request, m *api.Member) {
	byPerson := r.Origin != api.OriginAutoscaler
	if m.Counted() {
		q.remove(r, m, api.Removal{Autoscaler: !byPerson})
		m.Checking = q.asksConsent && byPerson
	} else {
		m.Drain, m.Lose = m.Drain && !r.Force, m.Lose.With(r.Lose)
	}
	if byPerson && m.Reason != plan.ForForce {
		q.leavesFor(m, plan.ForCommand)
	}
}

// needsDrain reports whether to evict a member's pods before its machine is deleted. The
// autoscaler has drained the nodes that it knows. On a pool that may have been an earlier node: it asks after its drain, however
// long that took, and names the node only by the name and the provider ID, which return with the machine.
func (q *requests) needsDrain(now time.Time, m *api.Member, req api.ScaleRequest) bool {
	known := m.Joined() && now.Sub(m.Since) >= autoscalerNoticesNode
	return req.Origin != api.OriginAutoscaler || !known || catalog.Of(q.in.Cloud).ReusesNames
}

// autoscalerNoticesNode is how long after joining a node is surely known to the autoscaler:
// several of its scan intervals. It drains a node that it knows, but asks to delete the
// machine at once if it has not seen the node.
const autoscalerNoticesNode = 2 * time.Minute
