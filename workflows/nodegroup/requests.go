package nodegroup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// requests validates and applies requests to scale: each becomes a change of the members.
type requests struct {
	*group
	limits *growthLimits
}

// ScaleOps lists the scaling requests in the order in which those that arrive together are
// applied.
var ScaleOps = []string{
	api.SignalCancelRequest, api.SignalIncreaseSize, api.SignalSetTarget, api.SignalDecreaseTargetSize, api.SignalDeleteNodes, api.SignalPause,
	api.SignalResume,
}

// maxStoredResults limits how many results are kept. A request is repeated within seconds;
// 256 results cover hours of scaling and take at most 50 KB.
const maxStoredResults = 256

// maxPerRequest limits the machines of one request. It is the highest max that a cluster's
// spec allows.
const maxPerRequest = 500

// handleRequest applies one request, whether it came as a signal or an update. asked says that the
// sender waits for the answer. It never yields.
func (q *requests) handleRequest(now time.Time, op string, req api.ScaleRequest, asked bool) api.ScaleResult {
	return q.applyOnce(now, op, req.RequestID, func(id string) (string, error) {
		req.RequestID = id
		message, err := q.applyRequest(now, op, req, asked || op == api.SignalSetTarget)
		if err == nil {
			q.state.Generation++
		}
		return message, err
	})
}

// handleSignal applies a request that came as a signal. A group with max 0 does not scale, and enforceMax leaves it alone, so there
// an increase is refused as an update would be.
func (q *requests) handleSignal(ctx workflow.Context, op string, req api.ScaleRequest) {
	q.handleRequest(workflow.Now(ctx), op, req, op == api.SignalIncreaseSize && q.in.Max == 0)
}

// applyOnce applies a request and stores the result for repetitions, which get it without an effect. A
// request without an id gets one. apply returns a message, or why the request is refused.
func (g *group) applyOnce(now time.Time, op, id string, apply func(id string) (string, error)) api.ScaleResult {
	g.requestApplied = true
	if id == "" {
		g.state.Signals++
		id = g.generatedRequestID()
	}
	if known := g.resultOf(id); known != nil {
		return *known
	}
	message, err := apply(id)
	r := api.ScaleResult{RequestID: id, Op: op, At: now, Accepted: err == nil, Message: message, Target: g.targetSize(), Generation: g.state.Generation}
	if err != nil {
		r.Kind, r.Message = runbook.KindOf(err), runbook.MessageOf(err)
	}
	g.storeResult(r)
	g.dirty = true
	return r
}

// generatedRequestID is the id of the latest request that came without one.
func (g *group) generatedRequestID() string {
	return fmt.Sprintf("%.8s-%d", g.state.Seed, g.state.Signals)
}

// resultOf returns the stored result of a request, or nil.
func (g *group) resultOf(id string) *api.ScaleResult {
	if i := slices.IndexFunc(g.state.Requests, func(r api.ScaleResult) bool { return r.RequestID == id }); i >= 0 {
		return &g.state.Requests[i]
	}
	return nil
}

// storeResult keeps a result for repetitions of the request.
func (g *group) storeResult(r api.ScaleResult) {
	g.state.Requests = append(g.state.Requests, r)
	if n := len(g.state.Requests) - maxStoredResults; n > 0 {
		g.state.Requests = slices.Clone(g.state.Requests[n:])
	}
}

// validateRequest returns why a request is refused. A signal has already been acknowledged
// to its sender, so an increase that came as one is accepted beyond max; enforceMax then
// marks its members as failed. asked says that the sender waits for the answer.
func (q *requests) validateRequest(op string, req api.ScaleRequest, asked bool) error {
	if uid := req.Cluster.UID; uid != "" && uid != q.in.Cluster.UID {
		return runbook.Fail(fault.Conflict, "this is group %s of cluster %s with uid %s, not %s", q.in.Group, q.in.Cluster.Name, q.in.Cluster.UID, uid)
	}
	if q.state.Ending && op != api.SignalResume {
		return runbook.Fail(fault.Conflict, "group %s is being deleted: %s", q.in.Group, q.state.Reason)
	}
	if p := q.state.Paused; p != nil && asked && op != api.SignalPause && op != api.SignalResume && op != api.SignalCancelRequest {
		return runbook.Fail(fault.Conflict, "group %s is paused since %s (%s); resume it first", q.in.Group, p.Since.UTC().Format(time.RFC3339),
			reasonOrNone(p.Reason))
	}
	scales := []string{api.SignalIncreaseSize, api.SignalSetTarget, api.SignalDecreaseTargetSize, api.SignalDeleteNodes}
	if q.in.Role != cluster.RoleWorker && slices.Contains(scales, op) {
		return runbook.Fail(fault.Invalid, "group %s is the control plane, which does not scale by request", q.in.Group)
	}
	return q.validateFields(op, req, asked)
}

func (q *requests) validateFields(op string, req api.ScaleRequest, asked bool) error {
	switch op {
	case api.SignalIncreaseSize, api.SignalDecreaseTargetSize:
		if req.Delta < 1 || req.Delta > maxPerRequest {
			return runbook.Fail(fault.Invalid, "delta: %d is not between 1 and %d", req.Delta, maxPerRequest)
		}
		if op == api.SignalIncreaseSize && asked && q.targetSize()+req.Delta > q.in.Max {
			return q.beyondLimits("delta: %d more than the current %d would exceed the group's max of %d", req.Delta, q.targetSize(), q.in.Max)
		}
	case api.SignalSetTarget:
		switch {
		case req.Target == nil:
			return runbook.Fail(fault.Invalid, "target: is required")
		case *req.Target < q.in.Min || *req.Target > q.in.Max:
			return q.beyondLimits("target: %d is outside of the group's min %d and max %d", *req.Target, q.in.Min, q.in.Max)
		}
	case api.SignalDeleteNodes:
		return q.validateDeleteNodes(req, asked)
	case api.SignalCancelRequest:
		if req.Cancel == "" {
			return runbook.Fail(fault.Invalid, "cancel: is required, the id of the request to cancel")
		}
	}
	return nil
}

// validateDeleteNodes refuses to delete unknown nodes, and on behalf of a person also more
// than the group's min allows.
func (q *requests) validateDeleteNodes(req api.ScaleRequest, asked bool) error {
	if len(req.Nodes) == 0 || len(req.Nodes) > maxPerRequest {
		return runbook.Fail(fault.Invalid, "nodes: %d nodes are not between 1 and %d", len(req.Nodes), maxPerRequest)
	}
	if !asked {
		return nil
	}
	leave := map[string]bool{}
	for _, n := range req.Nodes {
		m := q.memberByName(n)
		switch {
		case m != nil && m.Counted():
			leave[m.ID] = true
		case m == nil && !q.wasDeleted(n):
			return runbook.Fail(fault.Invalid, "nodes: %q is no node of group %s; nothing was deleted", n, q.in.Group)
		}
	}
	if left := q.targetSize() - len(leave); req.Origin != api.OriginAutoscaler && left < q.in.Min {
		return q.beyondLimits("nodes: %d would be left, fewer than the group's min of %d", left, q.in.Min)
	}
	return nil
}

// beyondLimits refuses a request that the group's min or max forbids.
func (q *requests) beyondLimits(format string, args ...any) error {
	return runbook.Fail(fault.Invalid, "%s; change that limit in %s", fmt.Sprintf(format, args...), api.GroupFile(q.in.Standalone != nil))
}

func reasonOrNone(s string) string { return cmp.Or(s, "no reason given") }

// applyRequest changes the members as requested. startWork creates and deletes the machines
// afterwards.
func (q *requests) applyRequest(now time.Time, op string, req api.ScaleRequest, asked bool) (string, error) {
	if err := q.validateRequest(op, req, asked); err != nil {
		return "", err
	}
	switch op {
	case api.SignalIncreaseSize:
		q.increaseSize(now, req, req.Delta)
		return fmt.Sprintf("%d more, %d in all", req.Delta, q.targetSize()), nil
	case api.SignalSetTarget:
		return q.setTarget(now, req), nil
	case api.SignalDecreaseTargetSize:
		return q.decreaseTarget(now, req)
	case api.SignalDeleteNodes:
		return q.deleteNodes(now, req), nil
	case api.SignalPause:
		if p := q.state.Paused; p == nil || p.Removal && !req.Removal {
			q.state.Paused = &api.PauseStatus{Since: now, Reason: req.Reason, By: req.By, Removal: req.Removal}
		}
		return "paused: operations in progress will finish, and no new ones start", nil
	case api.SignalResume:
		q.Resumed++
		if q.state.Ending {
			return "resumed", nil
		}
		q.state.Paused, q.state.Backoff = nil, nil
		q.state.Inspected = now.Add(-q.Timing().Reconcile) // compare with the cloud now
		q.limits.retryFailedMembers(now, req.RequestID)
		return "resumed: failed machines are tried again", nil
	case api.SignalCancelRequest:
		return q.cancelRequest(now, req), nil
	}
	return "", runbook.Fail(fault.Invalid, "a group has no request %q", op)
}

// increaseSize adds n members. Their placeholder ids are derived from the request id, so
// the sender knows them without an answer.
func (q *requests) increaseSize(now time.Time, req api.ScaleRequest, n int) {
	accepted := now
	// Accept the sender's timestamp only if it is less than 24 hours old.
	if age := accepted.Sub(req.At); !req.At.IsZero() && age > 0 && age < 24*time.Hour {
		accepted = req.At
	}
	origin := cmp.Or(req.Origin, api.OriginPerson)
	for i := range n {
		q.addMember(now,
			api.GroupMember{Instance: api.PlaceholderInstance(q.in.Cluster.Name, q.in.Group, req.RequestID, i), Origin: origin, Accepted: accepted})
	}
}

// setTarget adds or removes members until there are as many as requested.
func (q *requests) setTarget(now time.Time, req api.ScaleRequest) string {
	have, want := q.targetSize(), *req.Target
	for _, m := range q.state.Members {
		m.KeptForVolumes = "" // its volumes may be gone by now
	}
	if want == have {
		return fmt.Sprintf("the target is %d already", have)
	}
	if want > have {
		q.increaseSize(now, req, want-have)
	} else {
		for _, id := range plan.MembersToRemove(q.deletionCandidates(true), have-want) {
			q.remove(now, q.member(id), req, api.Removal{Any: true})
		}
	}
	return fmt.Sprintf("from %d to %d", have, want)
}

// remove takes a member out of the target, as a request says.
func (q *requests) remove(now time.Time, m *api.Member, req api.ScaleRequest, how api.Removal) {
	m.DrainWith, m.KeptForVolumes, m.Lose = req.Drain.Settings(), "", req.Lose
	reason := plan.ForScaleDown
	switch {
	case req.Force:
		reason = plan.ForForce
	case req.Removal:
		reason = plan.ForChange
	}
	q.removeUnlessVolumes(now, m, reason, q.needsDrain(now, m, req), how)
}

// decreaseTarget removes members that have no machine yet.
func (q *requests) decreaseTarget(now time.Time, req api.ScaleRequest) (string, error) {
	victims := plan.MembersWithoutMachine(q.deletionCandidates(false), req.Delta)
	if len(victims) == 0 {
		return "", runbook.Fail(fault.Conflict, "all %d machines of group %s exist; delete nodes instead", q.targetSize(), q.in.Group)
	}
	for _, id := range victims {
		q.removeUnlessVolumes(now, q.member(id), plan.ForScaleDown, true, api.Removal{})
	}
	return fmt.Sprintf("%d of %d given up, %d in all", len(victims), req.Delta, q.targetSize()), nil
}

func (q *requests) deleteNodes(now time.Time, req api.ScaleRequest) string {
	deleted, before, unknown := 0, 0, 0
	for _, n := range req.Nodes {
		m := q.memberByName(n)
		switch {
		case m != nil && m.Counted():
			q.remove(now, m, req, api.Removal{Autoscaler: req.Origin == api.OriginAutoscaler})
			m.Checking = q.asksConsent && req.Origin != api.OriginAutoscaler
			deleted++
		case m != nil || q.wasDeleted(n):
			if m != nil {
				m.Drain, m.Lose = m.Drain && !req.Force, m.Lose.With(req.Lose)
			}
			before++
		default:
			unknown++
		}
		if m != nil && req.Origin != api.OriginAutoscaler && m.Reason != plan.ForForce {
			q.leavesFor(m, plan.ForCommand) // a person has named it
		}
	}
	s := fmt.Sprintf("deleting %d; the target is %d", deleted, q.targetSize())
	if before > 0 {
		s += fmt.Sprintf("; %d were already deleted", before)
	}
	if unknown > 0 {
		s += fmt.Sprintf("; %d are unknown", unknown)
	}
	return s
}

// cancelRequest undoes an increase, or makes sure that a request which has not arrived will
// have no effect.
func (q *requests) cancelRequest(now time.Time, req api.ScaleRequest) string {
	known := q.resultOf(req.Cancel)
	if known == nil {
		q.storeResult(api.ScaleResult{
			RequestID: req.Cancel, Op: api.SignalCancelRequest, Kind: fault.Conflict, Message: "cancelled before it arrived",
			Target: q.targetSize(), Generation: q.state.Generation, At: now,
		})
		return req.Cancel + " will have no effect"
	}
	if !known.Accepted {
		return req.Cancel + " had no effect: " + known.Message
	}
	if known.Op != api.SignalIncreaseSize {
		return req.Cancel + " had already been applied: " + known.Message
	}
	prefix, n := api.PlaceholderPrefix(q.in.Cluster.Name, q.in.Group, req.Cancel)+"-", 0
	for _, m := range slices.Clone(q.state.Members) {
		rest, of := strings.CutPrefix(m.Instance, prefix)
		if _, err := strconv.Atoi(rest); of && err == nil && m.Counted() {
			q.removeUnlessVolumes(now, m, plan.ForScaleDown, true, api.Removal{})
			n++
		}
	}
	known.Accepted, known.Kind, known.Message = false, fault.Conflict, "cancelled"
	return fmt.Sprintf("%d machines of %s given up", n, req.Cancel)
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
