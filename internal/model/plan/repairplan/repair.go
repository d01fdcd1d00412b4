// Package repairplan decides which nodes are rebooted or replaced when they stay not ready.
package repairplan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

const (
	// maxNotReadyShare limits the nodes of a group that may be not ready while one is repaired: one of five. If there
	// are more, the cause is not a node, and new machines have it, too.
	maxNotReadyShare = 5
	// maxRepairAttempts is how many replacements in a row may not help before only people continue.
	maxRepairAttempts = 3
	// silentReads is how many reads in a row a machine API must leave without an answer before its machine counts as dead.
	silentReads = 3
	// leastControlPlanes is how many must stand for one to be replaced without a person.
	leastControlPlanes = 3
	// idlePauses is how much longer the pause is while no time is measured.
	idlePauses = 5
	// latePauses is how many pauses a look may be late before all times start anew.
	latePauses = 2
)

// RepairTimes are the time between two looks, and how long the drain of a replaced node may take before people are told.
type RepairTimes struct{ Every, Drain time.Duration }

// NextRepair returns what to do after a look at the nodes of a cluster that began at a time. At most one node is under
// repair: it is rebooted, gets the same time again, and is replaced. Nothing happens while the cause may be another
// than the node, or while an operation or a person works on it. A stopped machine is started instead of rebooted, however many there are.
func NextRepair(s RepairState, v RepairView, at time.Time, t RepairTimes) (RepairState, RepairStep) {
	step := RepairStep{Pause: t.Every}
	s.Nodes = slices.Clone(s.Nodes)
	if v.Unknown != "" {
		s.Next = time.Time{}
		return s, step
	}
	if s.Work != nil && !v.has(s.Work.Group) {
		s.Work = nil // its group was removed
	}
	s.follow(v.Replacement, at)
	s.observe(v, at)
	step.Release = s.release(v.Busy != "")
	measures := s.choose(v, at, &step)
	if w := s.Work; w != nil && !w.Draining.IsZero() && at.Sub(w.Draining) >= t.Drain {
		step.Notes = append(step.Notes, RepairNote{
			Group: w.Group, Node: w.Node.Name, Text: "replaced by " + w.By + ", but some of its pods may not be evicted", Do: remedy.Group(v.Cluster, w.Group),
		})
	}
	step.Over = len(s.Nodes) == 0 && s.Work == nil
	if !measures && s.Work == nil && step.Do == "" {
		step.Pause *= idlePauses
	}
	s.Next = at.Add(step.Pause + latePauses*t.Every)
	return s, step
}

// repairCase is a node that is not ready, with everything that decides what happens to it.
type repairCase struct {
	view   RepairView
	group  RepairGroup
	node   RepairNode
	record RepairRecord
	// replaced counts the nodes of the group that are ready and were replaced not long ago.
	replaced int
	at       time.Time
}

// choose finds the next node to repair, and writes the notes. It reports whether the time of a node is measured.
func (s *RepairState) choose(v RepairView, at time.Time, step *RepairStep) (measures bool) {
	var all []repairCase
	current := s.current(v)
	for _, g := range v.Groups {
		for _, n := range g.NotReady {
			c := repairCase{v, g, n, *s.record(g.Name, n.Name), s.replaced(g.Name), at}
			all = append(all, c)
			if why, _ := c.spared(); current == "" && why == "" && c.rebooted() && !c.due() {
				current = n.Name // it gets its time
			}
		}
	}
	slices.SortFunc(all, func(a, b repairCase) int {
		return cmp.Or(a.rank()-b.rank(), a.record.Since.Compare(b.record.Since), strings.Compare(a.node.Name, b.node.Name))
	})
	for _, c := range all {
		note := RepairNote{Group: c.group.Name, Node: c.node.Name, Lose: c.node.Lose}
		why, do := c.sparedOrPinned()
		if c.needsHold() {
			step.Hold = append(step.Hold, RepairStep{Group: c.group.Name, Node: c.node})
		}
		switch {
		case s.Work != nil && s.Work.Node.Name == c.node.Name:
			note.Text = "is being replaced by " + s.Work.By
		case c.starts() && (!c.due() || step.Do != ""):
			measures = true
			note.Text, note.Do = c.startForecast()
		case c.starts():
			current = cmp.Or(current, c.node.Name)
			step.Do, step.Group, step.Node = RepairStart, c.group.Name, c.node
			note.Text = "Ichor starts its machine"
		case !c.due():
			measures = true
			note.Text = c.forecast(why)
		case why != "":
			note.Text, note.Do, note.Extent = "not repaired: "+why, do, v.Extent(c.group)
		case current != "":
			note.Text = "repaired after " + current
		default:
			current = c.node.Name
			step.Do, step.Group, step.Node, step.After = c.action(), c.group.Name, c.node, c.group.After
			step.Keep, step.Delegate = c.kept(), step.Do == RepairControlPlane && v.Replaces
			note.Text = "Ichor repairs it: " + string(step.Do)
		}
		if note.Text != "" {
			step.Notes = append(step.Notes, note)
		}
	}
	return measures
}

// current returns the node that is being replaced, or that was rebooted and whose group gives no answer; empty if there is none.
func (s *RepairState) current(v RepairView) string {
	if s.Work != nil {
		return s.Work.Node.Name
	}
	for _, r := range s.Nodes {
		if slices.Contains(v.Silent, r.Group) && !r.Rebooted.IsZero() && !r.Since.IsZero() {
			return r.Name
		}
	}
	return ""
}

func (c repairCase) rebooted() bool { return !c.record.Rebooted.IsZero() }

// starts reports whether the machine of the node is started when it is due. That destroys nothing, so only people and operations hold it up.
func (c repairCase) starts() bool {
	g := c.group
	return c.node.Starts && !c.record.Started && (!g.Manual || g.Reboots) && c.node.Held+g.Held+c.view.Busy == ""
}

// startForecast says when a stopped machine is started. If that has failed, a person may want to replace it.
func (c repairCase) startForecast() (text string, do remedy.Remedy) {
	text = "Ichor starts its machine at " + c.record.Since.Add(c.group.After).UTC().Format("15:04 UTC")
	if c.record.Unstarted == "" {
		return text + ", unless the node is cordoned", ""
	}
	return "its machine could not be started: " + c.record.Unstarted + "; " + text, c.replaceCommand()
}

// kept reports whether only a person may replace the node.
func (c repairCase) kept() bool { return c.node.Volumes != "" || c.group.Reboots }

func (c repairCase) changed() bool {
	return slices.Contains(c.view.Changed, c.node.ID) || slices.Contains(c.view.Changed, c.node.Name)
}

// rank puts a node first whose repair has begun.
func (c repairCase) rank() int {
	if c.rebooted() || c.record.Silent > 0 {
		return 0
	}
	return 1
}

// due reports whether the node has been not ready for long enough.
func (c repairCase) due() bool { return c.at.Sub(c.record.Since) >= c.group.After }

// action returns how a node is repaired. A second reboot would not help.
func (c repairCase) action() RepairAction {
	dead := c.record.Silent >= silentReads
	switch {
	case c.group.ControlPlanes && dead:
		return RepairControlPlane
	case c.group.ControlPlanes:
		return RepairAsk
	case dead || c.rebooted() || c.node.Off:
		return RepairReplace
	}
	return RepairReboot
}

// sparedOrPinned is spared for a node that may be kept. Each advice to replace it names its pinned volumes.
func (c repairCase) sparedOrPinned() (why string, do remedy.Remedy) {
	why, do = c.spared()
	if why == "" && c.group.Reboots && c.due() && c.action() == RepairReplace {
		why, do = c.unhelped()+", and its group has repair: reboot, so check its machine before you replace it", c.replaceCommand()
	}
	loss := "a replacement would delete the local volumes of " + c.node.Volumes
	if c.node.Off {
		loss += ", so first try to start its machine"
	}
	switch {
	case c.node.Volumes == "":
	case why != "" && do == c.replaceCommand():
		return why + "; " + loss, do
	case why == "" && c.due() && (c.action() == RepairReplace || c.action() == RepairControlPlane):
		return loss, c.replaceCommand()
	}
	return why, do
}

// unhelped says why a reboot does not repair a node.
func (c repairCase) unhelped() string {
	switch {
	case c.node.Off:
		return "its machine is stopped"
	case c.rebooted():
		return "a reboot did not help"
	}
	return "its machine API does not answer"
}

// needsHold reports whether the autoscaler has to be kept from removing a kept node, as it removes others that are not ready.
func (c repairCase) needsHold() bool {
	return c.kept() && !c.group.ControlPlanes && !c.record.Held && c.node.Held == "" && c.view.Busy == ""
}

func (c repairCase) replaceCommand() remedy.Remedy {
	return remedy.Losing(remedy.Replace(c.view.Cluster, c.node.Name), strings.Fields(c.node.Lose)...)
}

// forecast says what happens to a node that has still time.
func (c repairCase) forecast(spared string) string {
	when := c.record.Since.Add(c.group.After).UTC().Format("15:04 UTC")
	tried := "rebooted at "
	if c.record.Started {
		tried = "started at "
	}
	tried += c.record.Rebooted.UTC().Format("15:04 UTC")
	switch {
	case spared != "":
		return ""
	case c.rebooted() && c.kept():
		return tried + "; needs manual action if it is not ready by " + when
	case c.node.Volumes != "" && (c.node.Off || c.group.ControlPlanes):
		return "it has local volumes, and needs manual action if it is not ready by " + when
	case c.node.Off && c.kept():
		return "it needs manual action if it is not ready by " + when
	case c.rebooted():
		return tried + ", and replaced if it is not ready by " + when
	}
	return "Ichor repairs it if it is not ready by " + when
}

// spared returns why a node is not repaired, and a command if that needs a person. Others solve the remaining cases.
// People have to know when a group has no ready node left, whatever else is going on there.
func (c repairCase) spared() (why string, do remedy.Remedy) {
	g, down := c.group, len(c.group.NotReady)
	replace, cancel, examine := c.replaceCommand(), remedy.Cancel(c.view.Cluster), remedy.Group(c.view.Cluster, g.Name)
	switch {
	case !g.ControlPlanes && g.Size > 1 && down == g.Size:
		return fmt.Sprintf("all %d nodes of its group are not ready, so check the network first", g.Size), examine
	case !g.ControlPlanes && c.view.workersDown():
		return "no worker node of the cluster is ready, so check the network first", examine
	case c.node.Held != "":
		return c.node.Held, ""
	case c.view.Busy != "":
		return c.view.Busy + " is changing the cluster", ""
	case c.view.Waiting != "" && !c.view.Replaces && g.ControlPlanes:
		return c.view.Waiting + " holds the lock, and no control plane is replaced until it ends, so first run: " + string(cancel), cancel
	case c.changed() && (!g.ControlPlanes || !c.view.Replaces): // a control plane has passed its checks before the first worker is drained
		return c.view.Waiting + " has changed it, which may be the cause; to revert that or to replace it, first run: " + string(cancel), cancel
	case g.Held != "":
		return "its group " + g.Held, ""
	case c.record.Attempts >= maxRepairAttempts:
		return strings.TrimSuffix(fmt.Sprintf("%d replacements in a row did not help: %s", c.record.Attempts, c.record.Why), ": "), replace
	case g.ControlPlanes:
		return c.sparedControlPlane(), replace
	case down > g.spare():
		return fmt.Sprintf("%d of %d nodes of its group are not ready, more than a fifth, so the cause may not be the node", down, g.Size), examine
	case g.Manual && !g.Reboots:
		return "repair is off for its group", replace
	case down+c.replaced > g.spare():
		return fmt.Sprintf("%d of %d nodes of its group have failed one after the other, more than a fifth, so the cause may not be the node",
			down+c.replaced, g.Size), replace
	}
	return "", ""
}

func (c repairCase) sparedControlPlane() string {
	g, down := c.group, len(c.group.NotReady)
	switch {
	case g.Manual:
		return "control planes must be replaced manually"
	case g.Size < leastControlPlanes:
		return fmt.Sprintf("with only %s, none can be taken out", phrase.Count(g.Size, "control plane"))
	case down > 1:
		return fmt.Sprintf("%d of %d control planes are not ready", down, g.Size)
	case c.record.Answers:
		return "its machine API answers, so it is not lost"
	}
	return ""
}

// spare returns how many nodes of a group may fail while Ichor still repairs them: a fifth, and at least one.
func (g RepairGroup) spare() int { return max(1, g.Size/maxNotReadyShare) }

// Extent returns how many worker nodes of a group are not ready.
func (v RepairView) Extent(g RepairGroup) RepairExtent {
	switch down := len(g.NotReady); {
	case g.ControlPlanes || down == 0:
		return RepairFew
	case g.Size > 1 && down == g.Size, v.workersDown():
		return RepairAll
	case down > g.spare():
		return RepairMany
	}
	return RepairFew
}

// workersDown reports whether the cluster has several worker nodes and none of them is ready. A group that does not answer
// may have some, and proves nothing.
func (v RepairView) workersDown() bool {
	size, down := 0, 0
	for _, g := range v.Groups {
		if !g.ControlPlanes {
			size, down = size+g.Size, down+len(g.NotReady)
		}
	}
	return down == size && (size > 1 || len(v.Silent) > 0)
}

// has reports whether a group belongs to the cluster.
func (v RepairView) has(group string) bool {
	return slices.Contains(v.Silent, group) || v.group(group) != nil
}

// group returns a group that has answered, or nil.
func (v RepairView) group(name string) *RepairGroup {
	i := slices.IndexFunc(v.Groups, func(g RepairGroup) bool { return g.Name == name })
	if i < 0 {
		return nil
	}
	return &v.Groups[i]
}
