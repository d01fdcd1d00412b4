package repairplan

import (
	"cmp"
	"slices"
	"time"
)

// RepairState is what is remembered between two looks at the nodes of a cluster.
type RepairState struct {
	// Next is when the next look has to begin at the latest. Otherwise it is not known whether a node was ready in
	// between, and all times start anew, as after a look that could not read the nodes.
	Next  time.Time      `json:"next,omitzero"`
	Nodes []RepairRecord `json:"nodes,omitempty"`
	// Work is the replacement under way.
	Work *RepairWork `json:"work,omitempty"`
}

// RepairRecord is what is remembered of a node.
type RepairRecord struct {
	Group string `json:"group"`
	Name  string `json:"name"`
	// Machine is the id of its machine, once it was found not ready. A later machine may have the same name.
	Machine string `json:"machine,omitempty"`
	// Since is the first of the looks in a row that found it not ready; zero while it is ready.
	Since time.Time `json:"since,omitzero"`
	// Rebooted is when it was rebooted. Answers says that the machine API of a control plane answers although the node
	// is not ready.
	Rebooted time.Time `json:"rebooted,omitzero"`
	Answers  bool      `json:"answers,omitempty"`
	// Started says that this was the start of its stopped machine. Unstarted is why the last start has failed.
	Started   bool   `json:"started,omitempty"`
	Unstarted string `json:"unstarted,omitempty"`
	// Silent counts the reads in a row that its machine API has not answered.
	Silent int `json:"silent,omitempty"`
	// Held says that the autoscaler is kept from removing it.
	Held bool `json:"held,omitempty"`
	// Attempts counts the replacements in a row that did not help: those that led to this machine, and those of it
	// that failed. Why is the last failure.
	Attempts int    `json:"attempts,omitempty"`
	Why      string `json:"why,omitempty"`
	// Until is when it is forgotten if it stays ready.
	Until time.Time `json:"until,omitzero"`
}

// RepairWork is a replacement under way.
type RepairWork struct {
	Group string     `json:"group"`
	Node  RepairNode `json:"node"`
	// By is the name of the new machine.
	By    string        `json:"by"`
	Since time.Time     `json:"since"`
	After time.Duration `json:"after"`
	// Draining is since when the old node is drained.
	Draining time.Time `json:"draining,omitzero"`
	Attempts int       `json:"attempts,omitempty"`
}

const (
	// repairMemory is for how long a repaired node must stay ready, as a multiple of the time that it must be not
	// ready before. If it fails sooner, the repair did not help.
	repairMemory = 6
	// replacementTimeout is longer than a group tries to get a new machine.
	replacementTimeout = time.Hour
)

// record returns what is remembered of a node, and begins to remember it. The pointer is valid until the next call.
func (s *RepairState) record(group, node string) *RepairRecord {
	i := slices.IndexFunc(s.Nodes, func(r RepairRecord) bool { return r.Name == node })
	if i < 0 {
		i = len(s.Nodes)
		s.Nodes = append(s.Nodes, RepairRecord{Group: group, Name: node})
	}
	return &s.Nodes[i]
}

// observe notes which nodes are not ready.
func (s *RepairState) observe(v RepairView, at time.Time) {
	anew := s.Next.IsZero() || at.After(s.Next)
	down := map[string]bool{}
	for _, g := range v.Groups {
		for _, n := range g.NotReady {
			down[n.Name] = true
			r := s.record(g.Name, n.Name)
			if r.Machine != "" && r.Machine != n.ID {
				*r = RepairRecord{Name: n.Name}
			}
			r.Group, r.Machine = g.Name, n.ID
			if anew || r.Since.IsZero() {
				r.Since, r.Answers, r.Silent = at, false, 0
			}
			r.Until = at.Add(repairMemory * g.After)
		}
	}
	for i := range s.Nodes {
		r := &s.Nodes[i]
		switch {
		case down[r.Name]:
		case slices.Contains(v.Silent, r.Group) && !r.Since.IsZero():
			r.Since = at // nothing is known of it, so its time starts anew
		default:
			r.Since, r.Answers, r.Silent, r.Unstarted = time.Time{}, false, 0, ""
		}
		if g := v.group(r.Group); r.Attempts > 0 && g != nil && len(g.NotReady) > 0 {
			r.Until = at.Add(repairMemory * g.After) // one fault may take node after node
		}
	}
	s.Nodes = slices.DeleteFunc(s.Nodes, func(r RepairRecord) bool {
		return r.Since.IsZero() && !r.Held && (at.After(r.Until) || r.Rebooted.IsZero() && r.Attempts == 0)
	})
}

// replaced counts the nodes of a group that are ready and are still remembered as replaced.
func (s *RepairState) replaced(group string) int {
	n := 0
	for _, r := range s.Nodes {
		if r.Group == group && r.Attempts > 0 && r.Since.IsZero() {
			n++
		}
	}
	return n
}

// release returns the nodes that the autoscaler may remove again: they are ready, or an upgrade has to hold them.
func (s *RepairState) release(busy bool) []string {
	var out []string
	for i := range s.Nodes {
		if r := &s.Nodes[i]; r.Held && (busy || r.Since.IsZero()) {
			r.Held = false
			out = append(out, r.Name)
		}
	}
	return out
}

// follow continues the replacement under way.
func (s *RepairState) follow(p *RepairProgress, at time.Time) {
	if s.Work == nil || p == nil {
		return
	}
	w := *s.Work
	s.Work = &w
	switch {
	case p.Gone:
		s.Work = nil
		s.Nodes = slices.DeleteFunc(s.Nodes, func(r RepairRecord) bool { return r.Name == w.Node.Name })
		r := s.record(w.Group, cmp.Or(p.By, w.By))
		r.Attempts, r.Until = w.Attempts+1, at.Add(repairMemory*w.After)
	case p.Failed != "" || !p.Draining && at.Sub(w.Since) > replacementTimeout:
		s.Work = nil
		r := s.record(w.Group, w.Node.Name)
		r.Since, r.Silent, r.Attempts, r.Why = at, 0, w.Attempts+1, cmp.Or(p.Failed, "the new machine was not ready in time")
		r.Until = at.Add(repairMemory * w.After)
	case p.Draining && w.Draining.IsZero():
		w.Draining = at
	}
}

// change returns the state with another record of a node.
func (s RepairState) change(step RepairStep, f func(*RepairRecord)) RepairState {
	s.Nodes = slices.Clone(s.Nodes)
	f(s.record(step.Group, step.Node.Name))
	return s
}

// Holding notes that the autoscaler is kept from removing the node of a step.
func (s RepairState) Holding(step RepairStep) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Held = true })
}

// Rebooted notes that the node of a step was rebooted. It gets the same time again to become ready.
func (s RepairState) Rebooted(step RepairStep, at time.Time) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Since, r.Rebooted = at, at })
}

// Started notes that the stopped machine of a step was started, which counts as its reboot.
func (s RepairState) Started(step RepairStep, at time.Time) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Since, r.Rebooted, r.Started, r.Unstarted = at, at, true, "" })
}

// NotStarted notes why a stopped machine was not started. That is tried again after the whole time.
func (s RepairState) NotStarted(step RepairStep, at time.Time, why string) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Since, r.Unstarted = at, why })
}

// Answering notes that the machine API of a control plane answers, so that it is not lost.
func (s RepairState) Answering(step RepairStep) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Answers, r.Silent = true, 0 })
}

// Unanswered notes that the machine API of a node did not answer once more.
func (s RepairState) Unanswered(step RepairStep) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Silent++ })
}

// Postponed notes that a step could not begin. The node is looked at for the whole time again.
func (s RepairState) Postponed(step RepairStep, at time.Time) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Since = at })
}

// Failed notes that a replacement of the node failed.
func (s RepairState) Failed(step RepairStep, at time.Time, why string) RepairState {
	return s.change(step, func(r *RepairRecord) { r.Since, r.Silent, r.Attempts, r.Why = at, 0, r.Attempts+1, why })
}

// Replacing notes the new machine for the node of a step.
func (s RepairState) Replacing(step RepairStep, at time.Time, by string) RepairState {
	s.Nodes = slices.Clone(s.Nodes)
	s.Work = &RepairWork{
		Group: step.Group, Node: step.Node, By: by, Since: at, After: step.After, Attempts: s.record(step.Group, step.Node.Name).Attempts,
	}
	return s
}
