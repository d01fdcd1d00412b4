package lives

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// This invariant is docs/reference/disruptions.md: nothing is disrupted against a limit that binds it. It reads the events of the
// world and the ledger. Every disruption counts as a change unless what people or faults have done gives it another reason.

// checkDisruptions judges the new events.
func (l *Life) checkDisruptions() {
	g := l.ledger
	if g == nil {
		return
	}
	events := l.ownEvents()
	l.updateLedger()
	for _, e := range events[g.judged:] {
		if c := g.changeAt(e.At); c != nil && c.Has(e.At) && e.Peers > 0 {
			c.sizes[GroupOf(e.Machine)] = max(c.sizes[GroupOf(e.Machine)], e.Peers)
		}
		if limit := g.judge(e); limit != "" {
			l.T.Fatalf("a disruption against a limit, %s: %s", limit, e)
		}
	}
	g.judged = len(events)
}

// stoppingKinds end the pods of a node.
var stoppingKinds = []world.Kind{world.Rebooted, world.RolledBack, world.Restarted, world.ShutDown, world.Deleted}

// configKinds give a node another config, which may restart its kubelet and its static pods.
var configKinds = []world.Kind{world.Applied, world.Staged, world.Tried}

// judge returns the limit that forbids an event; it is empty if none does.
func (g *ledger) judge(e world.Event) string {
	h, restores := g.of(e.Machine), e.By.WorkflowType == api.TypeRestoreCluster || e.By.WorkflowType == api.TypeRecoverCluster
	switch {
	case e.Kind == world.Created:
		if h.used { // a machine of a pool has come back with its name
			*h = history{flavor: h.flavor}
			g.survivors = slices.DeleteFunc(g.survivors, func(name string) bool { return name == e.Machine })
		}
		h.created, h.used = e.At, true
	case e.Kind == world.RolledOut: // rotation
		return g.pauseAt(e.At)
	case h.lost, restores && e.Kind == world.Rebooted && slices.Contains(g.survivors, e.Machine): // deletion, restore
	case slices.Contains(DisruptiveKinds, e.Kind), slices.Contains(stoppingKinds, e.Kind):
		return cmp.Or(g.lossOf(e), g.judgeTurn(e))
	case e.By.WorkflowType == api.TypeUpgradeNode && (e.Kind == world.Installed || slices.Contains(configKinds, e.Kind)):
		return g.judgeInPlace(e)
	}
	return ""
}

// judgeTurn returns the pause, the window or the approval if the reason of an event had to wait for it.
func (g *ledger) judgeTurn(e world.Event) string {
	h, by := g.of(e.Machine), e.By.WorkflowType
	final := h.leftEtcd
	h.leftEtcd = h.leftEtcd || e.Kind == world.MemberRemoved
	switch operation := by == api.TypeApplyCluster || by == api.TypeRollingUpgrade; {
	case h.named, !h.served: // command, failure
	case by == api.TypeUpgradeNode:
		return g.judgeInPlace(e)
	case final: // it cannot return to etcd
	case operation && GroupOf(e.Machine) == Planes && e.Peers == 2: // quorum
	case operation:
		return g.judgeRemoval(e)
	case h.ailed, h.scaledDown: // repair, failure, scale-down
	default:
		limit := g.judgeByGroup(e)
		if limit == "" || g.surplus == 0 || GroupOf(e.Machine) != Workers {
			return limit
		}
		g.surplus, h.scaledDown = g.surplus-1, true
	}
	return ""
}

// lossOf returns the limit that protects the pods or the data that an event has taken.
func (g *ledger) lossOf(e world.Event) string {
	h, keeps := g.of(e.Machine), !g.losesEmptyDirs
	if c := g.changeAt(e.Begun); c != nil && e.By.WorkflowType == api.TypeUpgradeNode {
		keeps = c.file.Limits.keepsEmptyDirs
	}
	switch deleted := e.Kind == world.Deleted && !h.named; {
	case e.Kind == world.Evicted && e.EmptyDir && keeps && GroupOf(e.Machine) == Workers:
		return "deleteEmptyDir: false"
	case slices.Contains(stoppingKinds, e.Kind) && e.Pod:
		return "the budget of its pod"
	case deleted && e.Volumes:
		return "its local volumes"
	case deleted && slices.Contains(g.survivors, e.Machine):
		return "the protection of survivors"
	}
	return ""
}

// judgeInPlace finishes a node whose work has begun in its turn.
func (g *ledger) judgeInPlace(e world.Event) string {
	c := g.changeAt(e.Begun)
	if c == nil {
		return "since nobody has asked for it"
	}
	needed := 1
	if e.Kind == world.Rebooted {
		c.reboots[e.Machine]++
		needed = c.reboots[e.Machine]
	}
	if approved := c.approved(e, true); c.file.Limits.approve != "" && (len(approved) < needed || approved[0].After(e.Begun)) {
		return "the approval"
	}
	if !c.wasOpen(g.decided(e.Begun), e.Begun) {
		return "the window"
	}
	return g.pauseAt(e.Begun)
}

// judgeRemoval judges what an operation itself does to a node of a removed group, or to a control plane.
func (g *ledger) judgeRemoval(e world.Event) string {
	c, began := g.changeAt(e.At), e.At
	if c == nil {
		return "since nobody has asked for it"
	}
	if e.Kind != world.Cordoned && !e.Drained.Before(c.From) {
		began = e.Drained // a window that closes keeps no node whose drain has begun
	}
	if approved := c.approved(e, false); c.file.Limits.approve != "" && (len(approved) == 0 || approved[0].After(began)) {
		return "the approval"
	}
	if !c.wasOpen(g.decided(began), began) {
		return "the window"
	}
	return g.pauseOfRemoval(e)
}

// judgeByGroup lets a group finish a removal for which a change has had its turn. It replaces one node at a time.
func (g *ledger) judgeByGroup(e world.Event) string {
	if limit := g.pauseOfRemoval(e); limit != "" {
		return limit
	}
	h, group, limit := g.of(e.Machine), GroupOf(e.Machine), "since nobody has asked for it"
	for _, c := range g.recent {
		replaces := group == Workers && h.flavor != c.file.flavorOf(Workers)
		if !replaces && c.sizes[group] <= c.file.most(group) {
			continue
		}
		from, to := []time.Time{c.From, h.created}, e.At
		if replaces {
			from = append(from, c.replaced)
		}
		if !c.To.IsZero() && c.To.Before(to) {
			to = c.To
		}
		if approved := c.approved(e, replaces); len(approved) > 0 {
			from = append(from, approved[0])
		} else if c.file.Limits.approve != "" {
			limit = "the approval"
			continue
		}
		if limit = "the window"; c.wasOpen(slices.MaxFunc(from, time.Time.Compare), to) {
			if replaces && e.Kind == world.Deleted {
				c.replaced = e.At
			}
			return ""
		}
	}
	return limit
}

// pauseOfRemoval lets only the drains go on that have begun.
func (g *ledger) pauseOfRemoval(e world.Event) string {
	if e.Kind == world.Evicted && g.pauseAt(e.Drained) == "" {
		return ""
	}
	return g.pauseAt(e.At)
}

// pauseAt names the pause if one has held ever since an act at a time may have been decided.
func (g *ledger) pauseAt(t time.Time) string {
	if slices.ContainsFunc(g.pauses, func(p Span) bool { return p.Has(t) && p.Has(g.decided(t)) }) {
		return "the pause"
	}
	return ""
}

// inFlight is the longest time from a decision to its act while all systems answer.
const inFlight = 10 * time.Second

// decided returns the earliest time of the decision for an act.
func (g *ledger) decided(act time.Time) time.Time {
	for _, d := range slices.Backward(g.delays) {
		if d.Has(act) {
			act = d.From
		}
	}
	return act.Add(-inFlight)
}

// wasOpen reports whether the window was open at some time between two others.
func (c *change) wasOpen(from, to time.Time) bool { return !c.file.Limits.Window.next(from).After(to) }

// approved returns the times of the approvals that cover the machine of an event, in a stage or else in a removal.
func (c *change) approved(e world.Event, inStage bool) (out []time.Time) {
	group, byStage := GroupOf(e.Machine), c.file.Limits.approve == "stage"
	for _, a := range c.approvals {
		ofGroup, ofPlanes := strings.HasPrefix(a.step, "remove group ") || strings.HasPrefix(a.step, "reduce group "), a.step == "other control planes"
		switch ofTalos := strings.HasPrefix(strings.ToLower(a.step), "talos "); {
		case e.Kind == world.Installed && !ofTalos, slices.Contains(configKinds, e.Kind) && ofTalos:
			continue
		case ofGroup && strings.HasSuffix(a.step, " "+group), strings.HasSuffix(a.step, " "+e.Machine):
		case byStage && ofPlanes && group == Planes && !inStage:
		case byStage && !ofGroup && !ofPlanes && inStage:
		default:
			continue
		}
		out = append(out, a.at)
	}
	return out
}
