package nodegroup

import (
	"cmp"
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// replacer decides what happens when a member fails: another machine takes its place, or
// the member stays as failed.
type replacer struct {
	*group
	limits *growthLimits
}

// failMember handles an error that a member cannot recover from. autoRepairs decides
// whether the group replaces the machine or reports the failure to the workflow that
// provisions the cluster.
func (r *replacer) failMember(now time.Time, id string, err error) {
	m := r.member(id)
	if temporal.IsCanceledError(err) || m == nil || m.Leaving() {
		return // the remover looks for the machine of a create that was cancelled
	}
	if r.autoRepairs(m) {
		if !r.keepUnansweredCreate(now, m, err) {
			r.replaceOrFail(now, m, runbook.FailureOf(err))
		}
		return
	}
	r.setPhase(now, id, api.MemberFailed, runbook.MessageOf(err))
	if r.state.Failure == nil {
		r.state.Failure = &api.Failure{
			Kind: runbook.KindOf(err), Message: m.Name + ": " + runbook.MessageOf(err), Remedy: runbook.RemedyOf(err), Machine: m.Name,
		}
	}
}

// replaceFirst replaces one of a group's first machines that the cloud could not start, and reports
// whether it did. Otherwise one of many machines would end the provisioning of the cluster. It has
// never run, so there is no node to drain.
func (r *replacer) replaceFirst(ctx workflow.Context, m *api.Member, err error) bool {
	if r.autoRepairs(m) || r.in.Role != cluster.RoleWorker || m.Node || m.Replaces >= r.maxReplacements() || r.state.Paused != nil {
		return false
	}
	r.createReplacement(workflow.Now(ctx), m, false).Note = "replaces " + m.Name + ": " + runbook.MessageOf(err)
	return true
}

// failFirst handles one of a group's first machines whose node does not come. During the creation of a cluster whose API works, the
// group goes on as after a failed scale-up, so that the creation does not fail and delete the control plane. A Node that
// is not ready counts as the fault of its machine only if another of the group is ready.
func (r *replacer) failFirst(now time.Time, m *api.Member, why *api.Failure) {
	noneReady := r.findMember(func(o *api.Member) bool { return o.Phase == api.MemberReady }) == nil
	if r.in.Role != cluster.RoleWorker || r.state.APISeen.IsZero() || m.Node && noneReady || m.Discovered {
		r.failMember(now, m.ID, runbook.Fail(why.Kind, "%s", runbook.Advised{Text: withCauses(m, why.Message), Remedy: why.Remedy}))
		return
	}
	why.Message = m.Name + ": " + why.Message
	m.Origin, m.Overdue, r.fullReportDue = api.OriginPerson, withCauses(m, why.Message), true
	r.replaceOrFail(now, m, why)
}

// withCauses adds the possible causes to a message about a member that stays silent.
func withCauses(m *api.Member, message string) string {
	if staysSilent(m) {
		return message + ". " + runbook.SilenceCauses
	}
	return message
}

// replaceOrFail deletes the machine of a failed member and creates another in its slot, as
// long as Timing.Provision and maxReplacements allow. Otherwise the slot is marked as
// failed and the group backs off. The slot counts towards the target in both cases.
func (r *replacer) replaceOrFail(now time.Time, m *api.Member, why *api.Failure) {
	why.Message = withCauses(m, why.Message)
	r.noteFailedStart(now, m)
	if m.Surge {
		// The member that it was to replace stays.
		if old := r.member(m.For); old != nil {
			old.ReplaceFailed = why.Message
		}
		r.removeMember(now, m, plan.ForFailure, true)
		return
	}
	again := m.CloudID != "" && m.Replaces < r.maxReplacements() && now.Before(afterOutage(m, m.Accepted).Add(r.Timing().Provision)) && r.state.Paused == nil
	current := m // has the slot
	if m.CloudID != "" || m.Evidence.Unanswered || r.inProgress[m.ID] {
		current = r.createReplacement(now, m, true)
	}
	if again {
		if staysSilent(m) {
			current.BootNote = replacesSilent(m)
		}
		current.Note = "replaces " + m.Name + ": " + why.Message
		return
	}
	why.Reason = cmp.Or(why.Reason, fault.OtherReason)
	current.Failure = why
	if current.Overdue != "" {
		current.Overdue = why.Message
	}
	r.setPhase(now, current.ID, api.MemberFailed, why.Message)
	r.limits.startBackoff(now)
}

// createReplacement adds a member that takes over the slot and all names of m, and removes
// m. drain says that m's node may have pods.
func (r *replacer) createReplacement(now time.Time, m *api.Member, drain bool) *api.Member {
	replacement := r.addMember(now, api.GroupMember{Instance: m.Instance, Aliases: m.Aliases, Origin: m.Origin, Accepted: m.Accepted, Replaces: m.Replaces + 1})
	replacement.Overdue, m.Overdue, replacement.Outage, replacement.Near = m.Overdue, "", m.Outage, m.Zone
	if m.Reinstalls() {
		replacement.Retakes = m.Retakes
	}
	if m.ProviderID != "" {
		replacement.Aliases = append(slices.Clone(m.Aliases), m.ProviderID)
	}
	m.Instance, m.Aliases = "", nil
	r.removeMember(now, m, plan.ForFailure, drain)
	return replacement
}

// replaceMissing replaces members whose machine was deleted outside of Ichor. There is no node to drain.
func (r *replacer) replaceMissing(now time.Time, ids []string, looked time.Time) {
	for _, id := range ids {
		m := r.member(id)
		if m == nil || m.Leaving() || m.Kept || m.CloudID == "" || r.createdRecently(m, looked) || m.Lease != nil {
			continue
		}
		joined := r.replacesFirstNodes && m.Role == cluster.RoleWorker && m.Node // its cluster has served, so a failure undoes nothing
		if !r.autoRepairs(m) && !joined || m.Surge {
			m.Lost = m.Role == cluster.RoleControlPlane
			r.failMember(now, id, runbook.Fail(fault.NotFound, "the machine was deleted outside of Ichor"))
			continue
		}
		replacement := r.createReplacement(now, m, false)
		replacement.Accepted, replacement.Replaces = now, 0
		replacement.Note = "replaces " + m.Name + ", which was deleted outside of Ichor"
	}
}

// keepUnansweredCreate keeps a member whose create call got no answer, and reports whether
// it did. An unavailable cloud does not prove that there is no machine.
func (r *replacer) keepUnansweredCreate(now time.Time, m *api.Member, err error) bool {
	unavailable := []fault.Kind{fault.Ambiguous, fault.Unavailable, fault.NotYet, fault.RateLimited}
	if m.CloudID != "" || !m.Evidence.Unanswered || !slices.Contains(unavailable, runbook.KindOf(err)) {
		return false
	}
	m.CreateFailed = true
	r.setPhase(now, m.ID, api.MemberCreating, runbook.MessageOf(err))
	return true
}

// replaceMember adds a machine that will replace a member. If the replacement exists
// already, or the member was deleted, it adds nothing.
func (r *replacer) replaceMember(ctx workflow.Context, in temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	var out temporalact.ReplaceResult
	m := r.member(in.Machine)
	switch other := scaling.OtherCluster(r.currentFacts(), in.Ref); {
	case other != nil:
		return out, refusal(other)
	case r.in.Role != cluster.RoleWorker:
		return r.replaceControlPlane(ctx, in)
	case m != nil && m.Leaving():
		r.amendRemoval(m, in)
		fallthrough
	case m == nil && r.scalingState().WasDeleted(in.Machine):
		return r.replaceRemoved(workflow.Now(ctx), in.Machine), nil
	case m == nil:
		return out, runbook.Fail(fault.NotFound, "group %s has no member %s", r.in.Group, in.Machine)
	case m.Surge:
		return out, runbook.Fail(fault.Conflict, "%s is itself a replacement", m.Name)
	case r.state.Ending, r.state.Paused != nil:
		return out, r.halted()
	}
	return r.replaceWorker(ctx, m, in)
}

// replaceRemoved answers a request for a member that has left the target. If its reinstallation has failed, that is tried again.
func (r *replacer) replaceRemoved(now time.Time, name string) temporalact.ReplaceResult {
	s := r.retakerOf(name)
	if s == nil {
		return temporalact.ReplaceResult{Message: "it is already removed"}
	}
	if s.Phase == api.MemberFailed {
		r.limits.retry(now, s)
	}
	return temporalact.ReplaceResult{By: s.Name, Message: "already requested", InPlace: true}
}

// replaceWorker is replaceMember for a worker node that may be replaced.
func (r *replacer) replaceWorker(ctx workflow.Context, m *api.Member, in temporalact.ReplaceInput) (out temporalact.ReplaceResult, err error) {
	if s := r.replacementOf(m.ID); s != nil {
		s.ReplacesWith, s.Named, s.Lose = drainAfter(in, s.ReplacesWith), s.Named || in.Named, s.Lose.With(in.Lose)
		if !reasonOf(in).Limits().Pause { // a paused change does not hold up a repair
			s.Reason = reasonOf(in)
		}
		return temporalact.ReplaceResult{By: s.Name, Message: "already requested", InPlace: s.Retakes != ""}, nil
	}
	if in.InPlace {
		if err := r.mayReinstall(m); err != nil {
			return out, err
		}
	}
	if !r.limits.admit(m) {
		return out, runbook.Fail(fault.Invalid, "%s has no machine, because group %s has reached its max of %d; raise its max first",
			m.Name, r.in.Group, r.in.Max)
	}
	s := r.addSurgeMachine(workflow.Now(ctx), m)
	s.ReplacesWith, s.Named, s.Reason, s.Lose = in.Drain, in.Named, reasonOf(in), in.Lose
	if in.InPlace {
		s.Retakes, s.Note = m.ID, "will get the machine of "+m.Name+", which is reinstalled in place"
	}
	return temporalact.ReplaceResult{By: s.Name, Message: "added", InPlace: in.InPlace}, nil
}

// amendRemoval applies a request for a replacement to the next attempt to delete a member that has left the target.
func (r *replacer) amendRemoval(m *api.Member, in temporalact.ReplaceInput) {
	if m.Replacement != "" { // else its options are those of another request
		m.DrainWith = drainAfter(in, m.DrainWith)
	}
	if m.Lose = m.Lose.With(in.Lose); in.Named {
		r.leavesFor(m, plan.ForCommand)
	}
}

// reasonOf is the reason of a request. Those of older releases have none, and no pause stops them.
func reasonOf(in temporalact.ReplaceInput) plan.DisruptionReason {
	return cmp.Or(in.Reason, plan.ForRepair)
}

// drainAfter returns the settings of a member's drain after another request for its replacement.
func drainAfter(in temporalact.ReplaceInput, before *cluster.DrainSettings) *cluster.DrainSettings {
	if in.Drain != nil || in.ResetsDrain {
		return in.Drain
	}
	return before
}

// addSurgeMachine adds a machine beyond the target, which replaces m once its node is ready.
func (r *replacer) addSurgeMachine(now time.Time, m *api.Member) *api.Member {
	m.ReplaceFailed, m.KeptForVolumes = "", ""
	s := r.addMember(now, api.GroupMember{For: m.ID, Origin: api.OriginPerson, Accepted: now})
	s.Surge, s.Note, s.Near = true, "will replace "+m.Name, m.Zone
	r.dirty = true
	return s
}

// finishReplacement gives a surge machine that is ready the names of the member that it
// replaces. That member is drained and deleted.
func (r *replacer) finishReplacement(now time.Time, s *api.Member) {
	old := r.member(s.For)
	if old == nil || !old.Counted() {
		return // removeUnneededSurge removes it
	}
	s.Surge, s.For = false, ""
	s.Instance, s.Aliases, s.Origin = old.Instance, slices.Clone(old.Aliases), old.Origin
	if old.ProviderID != "" {
		s.Aliases = append(s.Aliases, old.ProviderID)
	}
	old.Instance, old.Aliases = "", nil
	old.DrainWith, s.ReplacesWith = s.ReplacesWith, nil
	old.Lose, s.Lose = s.Lose, nil
	if old.Node && old.CloudID != "" { // else it has no pods, or its deletion may end without DeleteNode
		old.Replacement = s.Name
	}
	reason := replacementReason(s)
	s.Reason, s.Named = "", false
	r.removeUnlessVolumes(now, old, reason, true, api.Removal{Successor: s.ID})
}

// replacementReason is why the member leaves that a surge machine replaces.
func replacementReason(s *api.Member) plan.DisruptionReason {
	if s.Named {
		return plan.ForCommand
	}
	return cmp.Or(s.Reason, plan.ForRepair)
}

// removeUnneededSurge removes surge machines whose member has been deleted in the meantime,
// because the group would exceed its target.
func (r *replacer) removeUnneededSurge(now time.Time) {
	for _, s := range slices.Clone(r.state.Members) {
		if !s.Surge || s.Leaving() {
			continue
		}
		if old := r.member(s.For); old == nil || !old.Counted() {
			r.removeUnlessVolumes(now, s, plan.ForScaleDown, true, api.Removal{})
		}
	}
}

// replaceControlPlane adds a control plane in place of one that etcd has removed. The
// target does not change. If the replacement exists already, none is added.
func (r *replacer) replaceControlPlane(ctx workflow.Context, in temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	var out temporalact.ReplaceResult
	id := r.memberID(in.Machine)
	m := r.member(id)
	if replacement := r.replacementOf(id); replacement != nil {
		if m != nil && m.Kept && !in.Keep {
			r.state.Failure = nil
			r.removeMember(workflow.Now(ctx), m, reasonOf(in), false)
			r.dirty, r.fullReportDue = true, true
		}
		if replacement.Phase == api.MemberFailed {
			r.state.Failure = nil
			replacement = r.retryReplacement(workflow.Now(ctx), replacement, in)
		}
		return temporalact.ReplaceResult{By: replacement.Name, Message: "already requested"}, nil
	}
	switch {
	case m == nil && (in.Replaced || r.scalingState().WasDeleted(in.Machine)), m != nil && m.Leaving():
		return temporalact.ReplaceResult{Message: "it is already removed"}, nil
	case m == nil && !in.Lost:
		return out, runbook.Fail(fault.NotFound, "group %s has no member %s", r.in.Group, in.Machine)
	case !in.OutOfEtcd:
		return out, runbook.Fail(fault.Unsafe, "a control plane is replaced only after its removal from etcd; run: %s",
			remedy.Replace(r.in.Cluster.Name, in.Machine))
	case r.state.Ending, r.state.Paused != nil:
		return out, r.halted()
	case m != nil && m.Lease != nil:
		return out, runbook.Fail(fault.Conflict, "%s works on %s (%s)", m.Lease.Holder, m.Name, scaling.ReasonOrNone(m.Lease.Reason))
	}
	if in.Replaced {
		r.removeMember(workflow.Now(ctx), m, reasonOf(in), false)
		r.dirty, r.fullReportDue = true, true
		return temporalact.ReplaceResult{Message: "its machine is being deleted"}, nil
	}
	replacement := r.addControlPlaneFor(workflow.Now(ctx), id, in.Machine)
	r.state.Failure = nil
	switch {
	case m != nil && in.Keep:
		m.Kept = true
		r.setPhase(workflow.Now(ctx), m.ID, m.Phase, "replaced by "+replacement.Name+"; kept until the restored cluster is ready")
	case m != nil:
		r.removeMember(workflow.Now(ctx), m, reasonOf(in), false)
	}
	r.dirty, r.fullReportDue = true, true
	return temporalact.ReplaceResult{By: replacement.Name, Message: "added"}, nil
}

// retryReplacement tries the failed replacement of a control plane again, and returns the member that is it from now on.
func (r *replacer) retryReplacement(now time.Time, failed *api.Member, in temporalact.ReplaceInput) *api.Member {
	if !failed.Lost || !in.SharesNoEtcd {
		r.limits.retry(now, failed)
		return failed
	}
	id := failed.For
	failed.For, r.dirty, r.fullReportDue = "", true, true
	r.removeMember(now, failed, reasonOf(in), false)
	return r.addControlPlaneFor(now, id, in.Machine)
}

// addControlPlaneFor adds the replacement of a control plane, which may be no member any more.
func (r *replacer) addControlPlaneFor(now time.Time, id, name string) *api.Member {
	replacement := r.addMember(now, api.GroupMember{For: id, Accepted: now})
	replacement.Note = "replaces " + name
	m := r.member(id)
	if m == nil {
		return replacement
	}
	if replacement.Near = m.Zone; m.Silent || m.Phase == api.MemberFailed {
		r.noteFailedStart(now, m)
	}
	if m.Silent { // the new one serves the request for which that one was made
		_, zone := r.flavorAndZone(m)
		replacement.For, replacement.Boot.Follows, replacement.BootNote = cmp.Or(m.For, id), id, replacesSilent(m)
		replacement.Slot = r.slotIn(replacement, zone)
	}
	return replacement
}
