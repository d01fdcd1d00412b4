package snapshot

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// IncreaseSize implements provider.Source.
func (s *Source) IncreaseSize(ctx context.Context, groupID string, delta int) error {
	what := "increase the size of " + groupID
	return s.request(ctx, groupID, what, func(v, _ *groupState) (string, api.ScaleRequest, error) {
		target := v.Target()
		switch {
		case delta <= 0:
			return "", api.ScaleRequest{}, fault.New(fault.Invalid, what, "%d is not a positive number of machines", delta)
		case delta > v.Facts.Max-target || delta > scaling.MaxPerRequest:
			return "", api.ScaleRequest{}, fault.New(fault.Invalid, what, "%d machines and %d more exceed the group's max of %d", target, delta, v.Facts.Max)
		}
		return api.SignalIncreaseSize, api.ScaleRequest{Delta: delta}, nil
	})
}

// DecreaseTargetSize implements provider.Source. It fails with Conflict if all machines exist:
// success would mean an effect to the autoscaler.
func (s *Source) DecreaseTargetSize(ctx context.Context, groupID string, delta int) error {
	what := "decrease the target of " + groupID
	return s.request(ctx, groupID, what, func(v, _ *groupState) (string, api.ScaleRequest, error) {
		if delta <= 0 {
			return "", api.ScaleRequest{}, fault.New(fault.Invalid, what, "%d is not a positive number of machines", delta)
		}
		n := len(plan.MembersWithoutMachine(v.RemovalCandidates(), delta))
		if n == 0 {
			return "", api.ScaleRequest{}, fault.New(fault.Conflict, what, "all %d machines of the group exist", v.Target())
		}
		return api.SignalDecreaseTargetSize, api.ScaleRequest{Delta: n}, nil
	})
}

// DeleteNodes implements provider.Source.
func (s *Source) DeleteNodes(ctx context.Context, groupID string, nodes []provider.NodeRef) error {
	what := "delete nodes of " + groupID
	return s.request(ctx, groupID, what, func(v, durable *groupState) (string, api.ScaleRequest, error) {
		which, err := v.nodesToDelete(what, nodes, durable)
		if err != nil || len(which) == 0 {
			return "", api.ScaleRequest{}, err
		}
		req := api.ScaleRequest{}
		for _, i := range which {
			req.Nodes = append(req.Nodes, deleteID(v.Members[i]))
		}
		return api.SignalDeleteNodes, req, nil
	})
}

// deleteID is the id by which the group is told to delete a member: one that stays the same
// when its machine is replaced.
func deleteID(m api.GroupMember) string {
	if m.Instance != "" {
		return m.Instance
	}
	return shownID(m)
}

// nodesToDelete returns the members that a request has to delete, or says which node does not
// belong to the group. Members whose deletion is durable are left out. One whose deletion is
// still being sent is not: that request may fail.
func (v *groupState) nodesToDelete(what string, nodes []provider.NodeRef, durable *groupState) ([]int, error) {
	var which []int
	running, more := 0, 0
	for _, n := range nodes {
		i, known := v.find(n.ProviderID, n.Name)
		switch known {
		case knownMember:
		case formerMember:
			continue
		case uncertainMember:
			return nil, fault.New(fault.Unavailable, what, "the group does not answer, and node %q (provider ID %q) may have left it", n.Name, n.ProviderID)
		case unnamedMember:
			return nil, fault.New(fault.Unavailable, what, "the group does not answer, and the machine of instance %q is not known", n.ProviderID)
		case notMember:
			return nil, fault.New(fault.Invalid, what, "node %q (provider ID %q) does not belong to this group", n.Name, n.ProviderID)
		}
		switch {
		case slices.Contains(which, i):
			continue
		case v.Members[i].Phase == api.MemberGone || !v.Members[i].Counted() && durable.counts(n):
			// Its deletion is being sent, or a decrease seems to have removed it: the
			// group may have chosen another one.
		case !v.Members[i].Counted():
			continue
		default:
			more++
		}
		if stateOf(v.Members[i].Phase) == provider.Running {
			running++
		}
		which = append(which, i)
	}
	if len(which) > scaling.MaxPerRequest {
		return nil, fault.New(fault.Invalid, what, "%d nodes are more than the %d of one request", len(which), scaling.MaxPerRequest)
	}
	// A machine that failed or never joined can always be deleted, and is replaced if min
	// requires it; a working node cannot.
	if left := v.Target() - more; running > 0 && left < v.Facts.Min {
		return nil, fault.New(fault.Invalid, what, "%d machines would be left, fewer than the group's min of %d", left, v.Facts.Min)
	}
	return which, nil
}

// counts reports whether a node is a member that is in the target.
func (v *groupState) counts(n provider.NodeRef) bool {
	i, ok := v.member(n.ProviderID, n.Name)
	return ok && v.Members[i].Counted()
}

// decision chooses the signal of a change. all is the group with every request, durable with
// those that Temporal has confirmed. An empty name means that there is nothing to do.
type decision func(all, durable *groupState) (name string, req api.ScaleRequest, err error)

// request checks a change against the group and its pending requests, makes it durable and publishes
// it. decide is called with mu held.
func (s *Source) request(ctx context.Context, groupID, what string, decide decision) error {
	e, r, err := s.reserve(ctx, groupID, what, decide)
	if err != nil || r == nil {
		return err
	}
	// The signal is sent to its end also if the caller disconnects: conclude cancels the
	// request then. To abort it would leave the outcome unknown.
	sending, stop := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.SignalBudget)
	defer stop()
	err = s.back.signal(sending, e.id, r.name, r.req.RequestID, r.req)
	return s.conclude(e, r, what, err, ctx.Err())
}

func (s *Source) reserve(ctx context.Context, groupID, what string, decide decision) (*entry, *request, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.group(groupID)
	switch {
	case e == nil:
		return nil, nil, fault.New(fault.NotFound, what, "there is no such node group")
	case e.unread != nil:
		return nil, nil, fault.New(fault.Unavailable, what, "the group could not be read since %s: %v", e.unreadSince.UTC().Format(time.RFC3339), e.unread)
	case e.all.whyPaused() != "":
		return nil, nil, fault.New(fault.Conflict, what, "%s", e.all.whyPaused())
	}
	name, req, err := decide(e.all, e.acked)
	if err != nil || name == "" {
		return nil, nil, err
	}
	if req.RequestID = provider.RequestID(ctx); req.RequestID == "" {
		req.RequestID = s.cfg.newID()
	}
	if slices.ContainsFunc(e.pending, func(p *request) bool { return p.req.RequestID == req.RequestID }) || e.observed.requests[req.RequestID] {
		return nil, nil, fault.New(fault.Invalid, what, "request %s was made before", req.RequestID)
	}
	now := s.cfg.now()
	req.Origin, req.Cluster, req.At = api.OriginAutoscaler, e.all.Facts.Cluster, now.UTC()
	req.Reason = "asked by the autoscaler"
	req.SeenTarget, req.SeenGeneration = e.all.Target(), e.all.Generation
	r := &request{signal: signal{name: name, at: now, req: req}}
	before := e.all.Target()
	e.pending = append(e.pending, r)
	if e.observed.answered {
		e.all.apply(r.signal)
	} else {
		e.rebuild()
	}
	if name == api.SignalDecreaseTargetSize && e.all.Target() == before {
		// Other requests delete every machine that this one would remove.
		e.pending = e.pending[:len(e.pending)-1]
		e.rebuild()
		return nil, nil, fault.New(fault.Conflict, what, "all removable machines are already being deleted (group size %d)", before)
	}
	return e, r, nil
}

// group finds the entry of a group that is shown. mu is held.
func (s *Source) group(groupID string) *entry {
	g := s.shown.Load().byID[groupID]
	if g == nil {
		return nil
	}
	return s.entries[cluster.GroupID(g.Facts.Cluster.Name, g.Facts.Group)]
}

// conclude commits a request or takes it back. left is the error of a caller that has
// disconnected, else nil.
func (s *Source) conclude(e *entry, r *request, what string, err, left error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[e.id] != e {
		return err // the group has ended in the meantime
	}
	if left == nil && (err == nil || r.confirmed && fault.Is(err, fault.Ambiguous)) {
		if !r.confirmed { // else an observation was faster
			r.acked, r.ackedAt = true, s.tick()
			if e.observed.answered {
				e.acked.apply(r.signal)
			} else {
				e.rebuild()
			}
			s.publish([]*entry{e}, nil)
		}
		s.cfg.Log.Info("request accepted", "group", groupOf(e), "request", r.req.RequestID, "signal", r.name,
			"delta", r.req.Delta, "nodes", r.req.Nodes, "target", e.acked.Target())
		return nil
	}
	if err == nil {
		err = fault.New(fault.Ambiguous, what, "the caller disconnected before the answer: %v", left)
	}
	unknown := fault.Is(err, fault.Ambiguous)
	e.pending = slices.DeleteFunc(e.pending, func(p *request) bool { return p == r })
	e.rebuild()
	if unknown {
		e.cancellations[r.req.RequestID] = true
		s.cancelLater()
	}
	s.cfg.Log.Warn("request not accepted", "group", groupOf(e), "request", r.req.RequestID, "signal", r.name, "cancel", unknown, "error", err)
	return err
}

func groupOf(e *entry) string {
	if e.shown == nil {
		return e.id
	}
	return e.shown.ID
}

// cancelLater sends pending cancellations in the background until all are durable. A Refresh
// sends them as well, and waits for the result. mu is held.
func (s *Source) cancelLater() {
	if s.cancelling {
		return
	}
	s.cancelling = true
	s.background(func(ctx context.Context) {
		for pause := 50 * time.Millisecond; ; pause = min(2*pause, 5*time.Second) {
			try, stop := context.WithTimeout(ctx, s.cfg.SignalBudget)
			failed := s.sendCancellations(try)
			stop()
			if len(failed) == 0 && s.allCancelled() {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
		}
	})
}

// allCancelled reports whether no cancellation is pending. cancelLater can start again then.
func (s *Source) allCancelled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if len(e.cancellations) > 0 {
			return false
		}
	}
	s.cancelling = false
	return true
}

// sendCancellations sends all pending cancellations and returns the errors by group. A group
// with an error must not be read before its cancellations are durable.
func (s *Source) sendCancellations(ctx context.Context) readErrors {
	type cancellation struct {
		e  *entry
		id string
	}
	var all []cancellation
	s.mu.Lock()
	for _, e := range s.entries {
		for _, id := range sortedKeys(e.cancellations) {
			all = append(all, cancellation{e, id})
		}
	}
	s.mu.Unlock()
	errs := make([]error, len(all))
	each(len(all), s.cfg.Concurrency, func(i int) {
		d := all[i]
		id := "cancel-" + d.id
		err := s.back.signal(ctx, d.e.id, api.SignalCancelRequest, id, api.ScaleRequest{
			RequestID: id, Cancel: d.id, Origin: api.OriginAutoscaler, Reason: "the outcome was unknown and the caller received an error",
		})
		if err != nil && !fault.Is(err, fault.NotFound) {
			errs[i] = fault.New(fault.Unavailable, op, "a request whose outcome is unknown cannot be cancelled yet: %v", err)
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if d.e.cancellations[d.id] { // else another call has sent it
			delete(d.e.cancellations, d.id)
			d.e.cancelled[d.id] = true
			d.e.notBefore = s.tick()
			s.count.cancelled.Add(1)
		}
	})
	out := readErrors{}
	for i, d := range all {
		if errs[i] != nil {
			out[d.e.id] = errs[i]
		}
	}
	return out
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
