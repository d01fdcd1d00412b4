package nodegroup

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// growthLimits keeps a group from growing without end: at most max members, and a pause
// after failures. It also keeps the group at its min.
type growthLimits struct{ *group }

// startBackoff stops the group from creating machines on its own for a while. Failures
// during a back-off count as one.
func (l *growthLimits) startBackoff(now time.Time) {
	if l.isBackingOff(now) {
		return
	}
	n := 1
	if l.state.Backoff != nil {
		n += l.state.Backoff.Failures
	}
	pause := plan.Backoff(l.Timing().GroupBackoff, n)
	l.state.Backoff = &api.BackoffStatus{Since: now, Until: now.Add(pause), Failures: n}
}

// isBackingOff reports whether the group waits after failures before it creates machines on
// its own.
func (l *growthLimits) isBackingOff(now time.Time) bool {
	return l.state.Backoff != nil && now.Before(l.state.Backoff.Until)
}

// enforceMax marks members without a machine as failed if the group has more than max. They
// still count towards the target, because their requests were accepted, but no machine is
// created for them.
func (l *growthLimits) enforceMax() {
	if l.in.Max == 0 {
		return
	}
	excess := l.excess()
	for i := len(l.state.Members) - 1; i >= 0 && excess > 0; i-- {
		m := l.state.Members[i]
		if m.Phase != api.MemberWanted || m.Surge || !l.autoRepairs(m) {
			continue
		}
		why := scaling.BeyondMax(l.in.Max)
		m.ExceedsMax, m.Phase, m.Failure, m.Note = true, api.MemberFailed, why, why.Message
		l.state.Generation++
		excess--
	}
}

// reconsiderMax decides again, for a new configuration, which members are beyond max. One that fits now gets its
// full time for a machine.
func (l *growthLimits) reconsiderMax(ctx workflow.Context) {
	renewed := false
	for _, m := range l.state.Members {
		if !m.ExceedsMax || l.isAdmitted(m) || l.in.Max == 0 {
			continue
		}
		m.ExceedsMax, m.Admitted, m.Failure = false, false, nil
		m.Phase, m.Note = api.MemberWanted, ""
		m.Accepted, renewed = workflow.Now(ctx), true
	}
	if renewed {
		l.enforceMax() // an update may follow before the next reconcile
	}
}

// admitRequested admits members that a person requested beyond max while there is room. They are then retried like
// other failed members. The autoscaler deletes its own.
func (l *growthLimits) admitRequested() {
	for _, m := range l.state.Members {
		if m.ExceedsMax && m.Origin == api.OriginPerson && !l.isAdmitted(m) {
			if l.excess() >= 0 {
				return
			}
			m.Admitted = l.replacementOf(m.ID) != nil // it gets no second machine
			m.ExceedsMax = m.Admitted
		}
	}
}

// isAdmitted reports whether a member keeps its room for a replacement that is under way: it counts towards max even
// if it was beyond it, and it is not retried.
func (l *growthLimits) isAdmitted(m *api.Member) bool {
	return m.Admitted && l.replacementOf(m.ID) != nil
}

// excess is by how many the members that may have a machine exceed max; negative if there is room.
func (l *growthLimits) excess() int {
	n := l.targetSize() - l.in.Max
	for _, m := range l.state.Members {
		if m.ExceedsMax && m.Counted() && !l.isAdmitted(m) {
			n--
		}
	}
	return n
}

// admit reports whether a member may be replaced. One beyond max needs room, which another has left since.
func (l *growthLimits) admit(m *api.Member) bool {
	m.Admitted = m.ExceedsMax && l.excess() < 0 || !m.ExceedsMax && !l.lacksRoom(m)
	return m.Admitted
}

// lacksRoom reports whether a member has failed without a machine, and those that have or get one fill the group. That
// happens when max is lowered: enforceMax marks such a member only when it is retried.
func (l *growthLimits) lacksRoom(m *api.Member) bool {
	vacant := func(m *api.Member) bool {
		return m.Phase == api.MemberFailed && m.CloudID == "" && !m.ExceedsMax && l.replacementOf(m.ID) == nil
	}
	if l.in.Max == 0 || !vacant(m) {
		return false
	}
	room := -l.excess()
	for _, other := range l.state.Members {
		if other.Counted() && vacant(other) {
			room++
		}
	}
	return room <= 0
}

// retryFailedAndKeepMin retries failed members that a person asked for and adds members up
// to the group's min, unless the group is paused or backs off. The autoscaler itself
// deletes or requests again what failed for it.
func (l *growthLimits) retryFailedAndKeepMin(now time.Time) {
	if l.state.Paused != nil || l.state.Ending || !l.isWatched() || l.in.Role != cluster.RoleWorker || l.isBackingOff(now) {
		return
	}
	for _, m := range l.state.Members {
		if l.retriesAutomatically(m) {
			l.retry(now, m)
		}
	}
	for l.targetSize() < l.in.Min {
		m := l.addMember(now, api.GroupMember{Origin: api.OriginPerson, Accepted: now})
		m.Instance = api.PlaceholderInstance(l.in.Cluster.Name, l.in.Group, m.ID, 0)
	}
}

// retriesAutomatically reports whether a failed member is retried without a request.
func (l *growthLimits) retriesAutomatically(m *api.Member) bool {
	return m.Phase == api.MemberFailed && !m.ExceedsMax && !l.isAdmitted(m) && m.Origin == api.OriginPerson && l.autoRepairs(m)
}

// retryFailedMembers retries all failed members after resume or attach. Those without a machine get new
// placeholder ids if the request has an id, because the autoscaler measures its own timeout from when
// it first saw an id.
func (l *growthLimits) retryFailedMembers(now time.Time, request string) {
	l.state.Failure, l.state.FailedStarts = nil, nil
	renewed := 0
	for _, m := range l.state.Members {
		m.Silent, m.Boot.Unanswered = false, 0 // the route to it may have been mended
		if m.Phase != api.MemberFailed || m.ExceedsMax || l.isAdmitted(m) {
			continue
		}
		if m.CloudID == "" && request != "" && request != l.generatedRequestID() && m.Instance != "" {
			m.Aliases = append(slices.Clone(m.Aliases), m.Instance)
			m.Instance = api.PlaceholderInstance(l.in.Cluster.Name, l.in.Group, request, renewed)
			renewed++
		}
		l.retry(now, m)
	}
}

// retry gives a failed member its full time again. Its machine is watched again if it exists, and
// created otherwise.
func (l *growthLimits) retry(now time.Time, m *api.Member) {
	m.Failure, m.Replaces, m.Accepted, m.Begun, m.Alternative, m.Lost = nil, 0, now, time.Time{}, 0, false
	phase := api.MemberWanted
	if m.SoldOut = nil; m.CloudID != "" {
		phase = api.MemberBooting
	} else if !m.Evidence.Unanswered {
		m.Flavor, m.Zone = "", ""
	}
	l.setPhase(now, m.ID, phase, "")
}
