package nodegroup

import (
	"fmt"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	refusedGoneWithin = 2 * time.Minute
	// maxAliases limits the former names of a slot whose machines are refused again and again.
	maxAliases = 8
)

// neverRan reports whether the group has seen no sign of life from the machine of a member.
func neverRan(m *api.Member) bool {
	return m.CloudState != cloud.MachineRunning && !m.Boot.Answered && !m.Node && !m.Kept
}

// handleRefusal treats a machine that the cloud has accepted and then not started like a refused create. Without capacity the next zone
// or alternative is tried, after an error of the cloud the same one. Otherwise the member fails without a machine.
func (r *replacer) handleRefusal(now time.Time, refused *api.Member, why cloud.Refusal) {
	if why.Kind == fault.Internal {
		r.noteFailedStart(now, refused)
	}
	m := r.addSuccessor(now, refused)
	switch {
	case why.Kind == fault.Capacity && r.placeElsewhere(m):
	case why.Kind == fault.Internal && m.Replaces < r.maxReplacements():
		m.Replaces++
	default:
		r.failMember(now, m.ID, runbook.FailFor(why.Kind, why.Reason, "%s", why.Message))
		return
	}
	m.Begun, m.CreateFailed = now, true
	r.setPhase(now, m.ID, api.MemberCreating, r.trying(m, why.Message))
}

// addSuccessor removes a member whose machine has never run, and adds one that serves the same request in the same slot. It has another
// id, since a machine is deleted by that, and a deletion may be repeated at any time.
func (r *replacer) addSuccessor(now time.Time, refused *api.Member) *api.Member {
	was := *refused
	m := r.createReplacement(now, refused, false)
	m.Slot, refused.Slot, refused.Successor = was.Slot, m.Slot, m.ID
	m.Alternative, m.Replaces, m.Aliases = was.Alternative, was.Replaces, m.Aliases[max(0, len(m.Aliases)-maxAliases):]
	m.Surge, m.For, m.Reason, m.Named, m.ReplacesWith = was.Surge, was.For, was.Reason, was.Named, was.ReplacesWith
	m.Lose, m.Flavor, m.Zone, m.Near, m.SoldOut = was.Lose, was.Flavor, was.Zone, was.Near, was.SoldOut
	m.Boot.Follows, m.BootNote = was.Boot.Follows, was.BootNote
	if was.Adopted {
		m.Accepted = now // it had no deadline
	}
	if m.Surge || m.Role == cluster.RoleControlPlane { // an operation may wait for it by name
		m.InsteadOf, r.fullReportDue = strings.TrimSpace(was.InsteadOf+" "+was.Name), true
	}
	return m
}

// followsRefused reports whether the machine in whose place a member is has not been deleted yet.
func (l *memberList) followsRefused(m *api.Member) bool {
	return l.findMember(func(o *api.Member) bool { return o.Successor == m.ID }) != nil
}

// awaitRefusedGone gives the cloud some time to delete the machine in whose place a member is, since that may count against the quota.
func (c *creator) awaitRefusedGone(ctx workflow.Context, m *api.Member) error {
	m.CreateFailed, c.dirty = true, true // other members are watched meanwhile
	_, err := runbook.Await(ctx, refusedGoneWithin, "create without the deletion of a refused machine", func() bool {
		return m.Leaving() || !c.followsRefused(m)
	})
	return err
}

// trying is the note of a member whose create is tried again after a refusal.
func (g *group) trying(m *api.Member, refusal string) string {
	flavor, zone := g.flavorAndZone(m)
	return fmt.Sprintf("%s; trying %s in %s", refusal, flavor, zone)
}
