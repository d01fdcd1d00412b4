package nodegroup

import (
	"fmt"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// handleRefusal treats a machine that the cloud has accepted and then not started like a refused create. Without capacity the next zone
// or alternative is tried, after an error of the cloud the same one. Otherwise the member fails without a machine.
func (r *replacer) handleRefusal(now time.Time, refused *api.Member, why cloud.Refusal) {
	m := r.addSuccessor(now, refused)
	switch {
	case why.Kind == fault.Capacity && m.Choice < r.countPlacementOptions()-1:
		m.Choice++
	case why.Kind == fault.Internal && m.Replaces < r.maxReplacements():
		m.Replaces++
	default:
		r.failMember(now, m.ID, runbook.FailFor(why.Kind, why.Reason, "%s", why.Message))
		return
	}
	m.Begun, m.Tried = now, true
	r.setPhase(now, m.ID, api.MemberCreating, r.trying(m, why.Message))
}

// addSuccessor removes a member whose machine has never run, and adds one that serves the same request in the same slot. It has another
// id, since a machine is deleted by that, and a deletion may be repeated at any time.
func (r *replacer) addSuccessor(now time.Time, refused *api.Member) *api.Member {
	was := *refused
	m := r.createReplacement(now, refused, false)
	m.Slot, refused.Slot, refused.Successor = was.Slot, m.Slot, m.ID
	m.Choice, m.Replaces = was.Choice, was.Replaces
	m.Surge, m.For, m.Reason, m.Named, m.ReplacesWith = was.Surge, was.For, was.Reason, was.Named, was.ReplacesWith
	m.Boot.Follows, m.BootNote = was.Boot.Follows, was.BootNote
	if was.Adopted {
		m.Accepted = now // it had no deadline
	}
	if m.Surge || m.Role == cluster.RoleControlPlane { // an operation may wait for it by name
		m.InsteadOf, r.fullReportDue = strings.TrimSpace(was.InsteadOf+" "+was.Name), true
	}
	return m
}

// awaitsRefused reports whether the machine in whose place a member is has not been deleted yet. It may count against the quota.
func (l *memberList) awaitsRefused(m *api.Member) bool {
	return l.findMember(func(o *api.Member) bool { return o.Successor == m.ID }) != nil
}

// trying is the note of a member whose create is tried again after a refusal.
func (g *group) trying(m *api.Member, refusal string) string {
	flavor, zone := g.flavorAndZone(m)
	return fmt.Sprintf("%s; trying %s in %s", refusal, flavor, zone)
}
