package pages

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

type groupView struct {
	Name, Title, Run string
	// Status is nil if only the running operation knows the group.
	Status         *api.GroupStatus
	Ready, Unknown int
	Scales         bool
	Buttons        buttons
	// Nodes have a card each. In a large group, those that need no attention are Dots.
	Nodes, Dots []nodeView
}

type nodeView struct {
	Name, Address, Note, Link string
	// Runs has its versions, during a change.
	Runs  string
	Badge badge
}

// mostCards is the size of a group up to which each node has a card.
const mostCards = 18

// nodeTones has one for each word of groupview.NodeState, but for those that are warnings.
var nodeTones = map[api.MemberPhase]tone{
	api.MemberReady: toneOK, api.MemberWanted: toneIdle, api.MemberGone: toneIdle, api.MemberFailed: toneBad, report.StateUnknown: toneUnknown, "": toneUnknown,
	groupview.PhaseKept: toneIdle, groupview.PhaseNotReady: toneBad,
	api.MemberCreating: toneBusy, api.MemberBooting: toneBusy, api.MemberJoined: toneBusy, api.MemberDraining: toneBusy, api.MemberDeleting: toneBusy,
}

// groups returns the node groups, the control planes first.
func (v *view) groups(s clusterview.ClusterStatus, versions []live.NodeReport) (out []groupView) {
	for _, g := range s.Groups {
		one := groupView{Name: g.Group, Status: &g, Run: v.RunURL(cluster.GroupID(s.Cluster.Name, g.Group), "")}
		if one.Scales = g.Role != cluster.RoleControlPlane && !g.Ending; one.Scales {
			scale := report.Action{Cluster: s.Cluster.Name, Group: g.Group, Seen: report.Seen{UID: s.Cluster.UID}}
			one.Buttons = v.scaleButton(scale, sizeRange{Min: g.Min, Max: g.Max, Now: g.Target})
		}
		out = append(out, one)
	}
	rolled, running := rollsOf(s), map[string]string{}
	for _, n := range versions {
		running[n.Name] = "Talos " + n.Talos + ", kubelet " + n.Kubelet
	}
	for _, m := range s.Nodes {
		i := slices.IndexFunc(out, func(g groupView) bool { return g.Name == m.Group })
		if i < 0 {
			i, out = len(out), append(out, groupView{Name: m.Group})
		}
		n := v.node(s.Cluster.Name, m, rolled[m.Name])
		n.Runs = running[m.Name]
		if out[i].Nodes = append(out[i].Nodes, n); m.Phase == api.MemberReady {
			out[i].Ready++
		} else if m.Phase == report.StateUnknown {
			out[i].Unknown++
		}
	}
	for i := range out {
		g := &out[i]
		if g.Title = g.Name; g.Name == cluster.ControlPlaneGroup {
			g.Title = "Control planes"
		}
		if len(g.Nodes) > mostCards {
			g.Dots = g.Nodes
			g.Nodes = slices.DeleteFunc(slices.Clone(g.Nodes), func(n nodeView) bool {
				return n.Badge.Tone == toneOK || n.Badge.Tone == toneIdle || n.Badge.Tone == toneUnknown
			})
		}
	}
	if i := slices.IndexFunc(out, func(g groupView) bool { return g.Name == cluster.ControlPlaneGroup }); i > 0 {
		out = slices.Concat(out[i:i+1], out[:i], out[i+1:])
	}
	return out
}

func rollsOf(s clusterview.ClusterStatus) map[string]api.NodeRoll {
	out := map[string]api.NodeRoll{}
	for i := 0; s.Upgrade != nil && i < len(s.Upgrade.Nodes); i++ {
		out[s.Upgrade.Nodes[i].Name] = s.Upgrade.Nodes[i]
	}
	return out
}

// node shows a machine's state, unless the running upgrade has more to say about it.
func (v *view) node(of string, m api.MemberStatus, roll api.NodeRoll) nodeView {
	state, note := groupview.NodeState(m)
	n := nodeView{Name: cmp.Or(m.Name, m.ID), Address: cmp.Or(m.Address, m.Private), Note: note}
	if m.Name != "" {
		n.Link = NodePath(of, m.Name)
	}
	n.Badge = v.badge(cmp.Or(nodeTones[api.MemberPhase(state)], toneWarn), string(state))
	switch {
	case roll.State == upgradeplan.RolloutRunning && roll.Blocked:
		n.Badge, n.Note = badge{toneWait, "Blocked"}, roll.Note
	case roll.State == upgradeplan.RolloutRunning:
		n.Badge, n.Note = badge{toneBusy, "Upgrading"}, roll.Note
	case roll.State == upgradeplan.RolloutFailed:
		n.Badge, n.Note = badge{toneBad, "Upgrade failed"}, roll.Note
	default:
		n.Note = cmp.Or(n.Note, map[upgradeplan.RolloutState]string{
			upgradeplan.RolloutPending: "not upgraded yet", upgradeplan.RolloutDone: "upgraded", upgradeplan.RolloutSkipped: "skipped by the upgrade",
		}[roll.State])
	}
	return n
}
