package scaling

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// MaxPerRequest limits the machines of one request. It is the highest max that a cluster's spec allows.
const MaxPerRequest = 500

// Validate returns why a request is refused, or nil. The sender of a signal has a success already, so a signal is accepted beyond max and
// during a pause.
func Validate(s State, r Request) *api.Failure {
	if why := OtherCluster(s.Facts, r.Cluster); why != nil {
		return why
	}
	scales := !slices.Contains([]string{api.SignalPause, api.SignalResume, api.SignalCancelRequest}, r.Op)
	switch {
	case s.Ending && r.Op != api.SignalResume:
		return Ending(s.Facts.Group, s.Reason)
	case scales && s.Paused != nil && r.Awaited:
		return refuse(fault.Conflict, "group %s is paused since %s (%s); resume it first", s.Facts.Group, s.Paused.Since.UTC().Format(time.RFC3339),
			ReasonOrNone(s.Paused.Reason))
	case !slices.Contains(Ops, r.Op):
		return refuse(fault.Invalid, "a group has no request %q", r.Op)
	case scales && s.Facts.Role != cluster.RoleWorker:
		return refuse(fault.Invalid, "group %s is the control plane, which does not scale by request", s.Facts.Group)
	}
	return s.validateFields(r)
}

func (s State) validateFields(r Request) *api.Failure {
	switch r.Op {
	case api.SignalIncreaseSize, api.SignalDecreaseTargetSize:
		if r.Delta < 1 || r.Delta > MaxPerRequest {
			return refuse(fault.Invalid, "delta: %d is not between 1 and %d", r.Delta, MaxPerRequest)
		}
		if r.Op == api.SignalIncreaseSize && r.Awaited && s.Target()+r.Delta > s.Facts.Max {
			return s.beyondLimits("delta: %d more than the current %d would exceed the group's max of %d", r.Delta, s.Target(), s.Facts.Max)
		}
	case api.SignalSetTarget:
		switch {
		case r.Target == nil:
			return refuse(fault.Invalid, "target: is required")
		case *r.Target < s.Facts.Min || *r.Target > s.Facts.Max:
			return s.beyondLimits("target: %d is outside of the group's min %d and max %d", *r.Target, s.Facts.Min, s.Facts.Max)
		}
	case api.SignalDeleteNodes:
		return s.validateDeleteNodes(r)
	case api.SignalCancelRequest:
		if r.Cancel == "" {
			return refuse(fault.Invalid, "cancel: is required, the id of the request to cancel")
		}
	}
	return nil
}

// validateDeleteNodes refuses to delete unknown nodes, and on behalf of a person also more than the group's min allows.
func (s State) validateDeleteNodes(r Request) *api.Failure {
	if len(r.Nodes) == 0 || len(r.Nodes) > MaxPerRequest {
		return refuse(fault.Invalid, "nodes: %d nodes are not between 1 and %d", len(r.Nodes), MaxPerRequest)
	}
	if !r.Awaited {
		return nil
	}
	leave := map[int]bool{}
	for _, n := range r.Nodes {
		switch i := s.Find(n); {
		case i >= 0 && s.Members[i].Counted():
			leave[i] = true
		case i < 0 && !s.WasDeleted(n):
			return refuse(fault.Invalid, "nodes: %q is no node of group %s; nothing was deleted", n, s.Facts.Group)
		}
	}
	if left := s.Target() - len(leave); r.Origin != api.OriginAutoscaler && left < s.Facts.Min {
		return s.beyondLimits("nodes: %d would be left, fewer than the group's min of %d", left, s.Facts.Min)
	}
	return nil
}

// beyondLimits refuses a request that the group's min or max forbids.
func (s State) beyondLimits(format string, args ...any) *api.Failure {
	return refuse(fault.Invalid, "%s; change that limit in %s", fmt.Sprintf(format, args...), api.GroupFile(s.Facts.Standalone))
}

// OtherCluster refuses a message for an earlier or later cluster of the same name. It returns nil for others.
func OtherCluster(facts api.GroupFacts, ref cluster.Ref) *api.Failure {
	if ref.UID == "" || ref.UID == facts.Cluster.UID {
		return nil
	}
	return refuse(fault.Conflict, "this is group %s of cluster %s with uid %s, not %s", facts.Group, facts.Cluster.Name, facts.Cluster.UID, ref.UID)
}

// Ending is the refusal of a group that is being deleted.
func Ending(group, reason string) *api.Failure {
	return refuse(fault.Conflict, "group %s is being deleted: %s", group, reason)
}

// BeyondMax is the failure of a member that a signal has added, and for which max has no room.
func BeyondMax(most int) *api.Failure {
	return &api.Failure{Kind: fault.Quota, Reason: fault.BeyondMax, Message: fmt.Sprintf("beyond max: the group has at most %d machines", most)}
}

// OtherUID is why a signal for another cluster is refused that gets no result.
const OtherUID = "cluster.uid: is not that of this group's cluster"

// ValidateEnd returns why the signal to end does not mean this group, or nothing. A stand-alone group needs no uid.
func ValidateEnd(facts api.GroupFacts, ref cluster.Ref) string {
	switch {
	case OtherCluster(facts, ref) != nil:
		return OtherUID
	case ref.Name != "" && ref.Name != facts.Cluster.Name:
		return "cluster.name: is not that of this group's cluster"
	case ref.UID != facts.Cluster.UID && !facts.Standalone:
		return "cluster.uid: is required for a group of a cluster; to remove a node group, take it out of the spec and run: " +
			string(remedy.ApplyEdited(remedy.File))
	}
	return ""
}

// ReasonOrNone is how messages show the reason of a pause or a lease.
func ReasonOrNone(reason string) string { return cmp.Or(reason, "no reason given") }

func refuse(kind fault.Kind, format string, args ...any) *api.Failure {
	return &api.Failure{Kind: kind, Message: fmt.Sprintf(format, args...), Remedy: fault.RemedyAmong(args...)}
}
