package upgradeplan

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// RolloutState is the progress of a node in a rollout.
type RolloutState string

// States of nodes in a rollout.
const (
	RolloutPending RolloutState = "pending"
	RolloutRunning RolloutState = "running"
	RolloutDone    RolloutState = "done"
	RolloutFailed  RolloutState = "failed"
	RolloutSkipped RolloutState = "skipped"
)

// RolloutNode is a node in a rollout.
type RolloutNode struct {
	Machine string       `json:"machine"`
	Name    string       `json:"name"`
	Group   string       `json:"group"`
	Role    cluster.Role `json:"role"`
	State   RolloutState `json:"state"`
	// Ended is when its change was complete.
	Ended time.Time `json:"ended,omitzero"`
	// GroupSize is the number of all nodes of its group, of which percentages are taken; 0 means those
	// in the rollout.
	GroupSize int `json:"groupSize,omitempty"`
	// Reboots says in a plan that the stage drains and reboots it for its machine config.
	Reboots bool `json:"reboots,omitempty"`
	// Trial names a change that can cut it off, while no node has kept that; see WithTrials.
	Trial string `json:"trial,omitempty"`
}

// RolloutDecision is the next step of a rollout.
type RolloutDecision struct {
	// Start are the ids of the machines to start now, in order.
	Start []string
	// Wait is the time until which no node is started, because of a maintenance window or the soak of
	// the canary; zero when it depends on a node that is being changed. Reason says why.
	Wait   time.Time
	Reason string
	// Done is true when every node is done or skipped.
	Done bool
	// Stop says why no further node is started although some are left. Nodes that are being changed are
	// still finished.
	Stop string
}

// RolloutOrder returns the nodes that need a stage, in the order in which they are changed: control
// planes by name with the leader of etcd last, then workers by group, Room and name. The order of the input
// does not matter. With a canary, the first healthy worker comes before all others.
func RolloutOrder(stage Stage, nodes []UpgradeNode, s UpgradeStrategy) []RolloutNode {
	items := rolloutNodes(nodes, func(n UpgradeNode) bool { return NeedsStage(n, stage) })
	if !s.Canary {
		return items
	}
	first := slices.IndexFunc(items, func(i RolloutNode) bool { return i.Role != cluster.RoleControlPlane })
	works := slices.IndexFunc(items, func(i RolloutNode) bool {
		return i.Role != cluster.RoleControlPlane && slices.ContainsFunc(nodes, func(n UpgradeNode) bool {
			return n.Machine == i.Machine && n.Problem == "" && n.Ready && n.NodeReady && !n.Cordoned
		})
	})
	if works <= first {
		return items
	}
	canary := items[works]
	return slices.Insert(slices.Delete(items, works, works+1), first, canary)
}

// rolloutNodes returns the nodes for which needs is true, in order.
func rolloutNodes(nodes []UpgradeNode, needs func(UpgradeNode) bool) []RolloutNode {
	sorted := slices.Clone(nodes)
	slices.SortFunc(sorted, compareNodes)
	var out []RolloutNode
	for _, n := range sorted {
		if !needs(n) {
			continue
		}
		size := 0
		for _, o := range nodes {
			if o.Group == n.Group && o.Role == n.Role {
				size++
			}
		}
		out = append(out, RolloutNode{Machine: n.Machine, Name: n.Name, Group: n.Group, Role: n.Role, State: RolloutPending, GroupSize: size})
	}
	return out
}

// compareNodes orders nodes for a rollout.
func compareNodes(a, b UpgradeNode) int {
	return cmp.Or(
		falseFirst(a.Role != cluster.RoleControlPlane, b.Role != cluster.RoleControlPlane),
		falseFirst(a.Role == cluster.RoleControlPlane && a.Leader, b.Role == cluster.RoleControlPlane && b.Leader),
		strings.Compare(a.Group, b.Group),
		a.Room-b.Room,
		strings.Compare(a.Name, b.Name),
		strings.Compare(a.Machine, b.Machine),
	)
}

// falseFirst orders false before true.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// MaxUnavailable returns how many nodes of a group of this size may be changed or broken at once, at
// least one. A value that cannot be read counts as one.
func MaxUnavailable(s UpgradeStrategy, group string, size int) int {
	value := s.MaxUnavailable
	for _, g := range s.Groups {
		if g.Group == group && g.Surge > 0 {
			return g.Surge
		}
		if g.Group == group && g.MaxUnavailable != "" {
			value = g.MaxUnavailable
		}
	}
	n, percent, ok := ParseAmount(value)
	if ok && percent {
		n = size * n / 100
	}
	return max(n, 1)
}

// ParseAmount reads "3" and "10%".
func ParseAmount(s string) (n int, percent, ok bool) {
	digits, percent := strings.CutSuffix(s, "%")
	v, err := strconv.ParseUint(digits, 10, 31)
	if err != nil { // v is the highest number when there are too many digits
		return 0, percent, false
	}
	return int(v), percent, true
}

// NextNodes decides which nodes to start next. items is the state of the rollout, in the order of
// RolloutOrder. Trials come first, see WithTrials. Control planes are changed one at a time and before all workers; one that fails stops
// the rollout. Groups of workers follow each other in the order of their first node. Within a group,
// running and failed nodes together never exceed MaxUnavailable. When no node is to be started, a node
// is still running, or Wait, Done or Stop is set. nextWindow is NextWindow, or gives its recorded answers.
func NextNodes(items []RolloutNode, s UpgradeStrategy, now time.Time, nextWindow func([]Window, time.Time) (time.Time, bool)) RolloutDecision {
	if !slices.ContainsFunc(items, func(i RolloutNode) bool { return unfinished(i) || i.State == RolloutFailed }) {
		return RolloutDecision{Done: true}
	}
	running := countIn(items, RolloutRunning)
	d := nextOutsideWindows(items, s, now)
	switch {
	case d.Stop != "":
		return d
	case len(d.Start) == 0 && running == 0 && d.Wait.IsZero():
		// Only failed nodes are left, so the rollout is not done.
		return RolloutDecision{Stop: namesIn(items, RolloutFailed) + " failed"}
	case len(d.Start) == 0 && d.Wait.IsZero():
		return d
	}
	opening, ever := nextWindow(s.Windows, later(now, d.Wait))
	switch {
	case !ever:
		return RolloutDecision{Stop: "none of the maintenance windows can ever open"}
	case !d.Wait.IsZero():
		d.Wait = opening
	case opening.After(now):
		d = RolloutDecision{Wait: opening, Reason: "waits for the maintenance window"}
	}
	return d
}

// NextInLine returns the machines that start when those in progress have succeeded; none if no node is in progress.
// Maintenance windows and the soak of the canary are left aside.
func NextInLine(items []RolloutNode, s UpgradeStrategy) []string {
	if countIn(items, RolloutRunning) == 0 {
		return nil
	}
	then := slices.Clone(items)
	for i := range then {
		if then[i].State == RolloutRunning {
			then[i].State = RolloutDone
		}
		then[i].Ended = time.Time{}
	}
	s.Soak = 0
	return nextOutsideWindows(then, s, time.Time{}).Start
}

// nextOutsideWindows is NextNodes without maintenance windows; Wait is the end of the canary's soak.
func nextOutsideWindows(items []RolloutNode, s UpgradeStrategy, now time.Time) RolloutDecision {
	controlPlanes, workers := splitByRole(items)
	if failed := namesIn(controlPlanes, RolloutFailed); failed != "" {
		return RolloutDecision{Stop: "control plane " + failed + " failed"}
	}
	if failed := countIn(workers, RolloutFailed); failed > max(s.FailureBudget, 0) {
		return RolloutDecision{Stop: namesIn(workers, RolloutFailed) + " failed, which is more than the failure budget"}
	}
	if d, holds := trial(controlPlanes, workers, s, now); holds {
		return d
	}
	if slices.ContainsFunc(controlPlanes, unfinished) {
		if countIn(items, RolloutRunning) > 0 {
			return RolloutDecision{Reason: "control planes are upgraded one at a time"}
		}
		return RolloutDecision{Start: pendingMachines(controlPlanes, 1)}
	}
	if s.Canary {
		if d, holds := canary(workers, s, now); holds {
			return d
		}
	}
	for _, group := range splitByGroup(workers) {
		if !slices.ContainsFunc(group, unfinished) {
			continue
		}
		size := max(group[0].GroupSize, len(group))
		limit := MaxUnavailable(s, group[0].Group, size)
		failed := countIn(group, RolloutFailed)
		free := limit - countIn(group, RolloutRunning) - failed
		if start := pendingMachines(group, free); len(start) > 0 {
			return RolloutDecision{Start: start}
		}
		if countIn(group, RolloutRunning) == 0 {
			return RolloutDecision{Stop: namesIn(group, RolloutFailed) + " failed, so group " + group[0].Group + " may have no further node unavailable"}
		}
		return RolloutDecision{Reason: "group " + group[0].Group + " waits for the nodes that are being upgraded"}
	}
	return RolloutDecision{}
}

// canary decides until the first worker that is not skipped has run for the time of the soak. Its
// failure stops the rollout, whatever the failure budget.
func canary(workers []RolloutNode, s UpgradeStrategy, now time.Time) (RolloutDecision, bool) {
	i := slices.IndexFunc(workers, func(w RolloutNode) bool { return w.State != RolloutSkipped })
	if i < 0 {
		return RolloutDecision{}, false
	}
	first := workers[i]
	soaked := first.Ended.Add(time.Duration(s.Soak))
	switch {
	case first.State == RolloutFailed:
		return RolloutDecision{Stop: "canary " + first.Name + " failed"}, true
	case first.State == RolloutPending && countIn(workers, RolloutRunning) == 0:
		return RolloutDecision{Start: []string{first.Machine}, Reason: "canary"}, true
	case first.State != RolloutDone:
		return RolloutDecision{Reason: "waits for the canary"}, true
	case now.Before(soaked) && slices.ContainsFunc(workers, func(w RolloutNode) bool { return w.State == RolloutPending }):
		return RolloutDecision{Wait: soaked, Reason: "canary " + first.Name + " soaks before other workers follow"}, true
	}
	return RolloutDecision{}, false
}

func unfinished(i RolloutNode) bool { return i.State == RolloutPending || i.State == RolloutRunning }

func splitByRole(items []RolloutNode) (controlPlanes, workers []RolloutNode) {
	for _, i := range items {
		if i.Role == cluster.RoleControlPlane {
			controlPlanes = append(controlPlanes, i)
		} else {
			workers = append(workers, i)
		}
	}
	return controlPlanes, workers
}

// splitByGroup returns the nodes of each group, in the order of the groups' first nodes.
func splitByGroup(items []RolloutNode) [][]RolloutNode {
	var out [][]RolloutNode
	for _, i := range items {
		at := slices.IndexFunc(out, func(g []RolloutNode) bool { return g[0].Group == i.Group })
		if at < 0 {
			out, at = append(out, nil), len(out)
		}
		out[at] = append(out[at], i)
	}
	return out
}

func countIn(items []RolloutNode, state RolloutState) int {
	n := 0
	for _, i := range items {
		if i.State == state {
			n++
		}
	}
	return n
}

func pendingMachines(items []RolloutNode, most int) []string {
	var out []string
	for _, i := range items {
		if i.State == RolloutPending && len(out) < most {
			out = append(out, i.Machine)
		}
	}
	return out
}

func namesIn(items []RolloutNode, state RolloutState) string {
	var out []string
	for _, i := range items {
		if i.State == state {
			out = append(out, i.Name)
		}
	}
	return strings.Join(out, ", ")
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}
