// Package health derives the conditions of nodes, node groups, addons and clusters from what was observed of them, on every provider alike.
// Those of sources come from gitops. Status, alerts, metrics and custom resources show these conditions. All functions are pure.
package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Status says whether a condition holds. True is the healthy one for every type.
type Status string

// The statuses, as in Kubernetes.
const (
	True    Status = "True"
	False   Status = "False"
	Unknown Status = "Unknown"
)

// Condition is one aspect of the health of a node, a node group, an addon, a cluster or a source.
type Condition struct {
	Type    Type          `json:"type"`
	Status  Status        `json:"status"`
	Reason  Reason        `json:"reason"`
	Message string        `json:"message,omitempty"`
	Remedy  remedy.Remedy `json:"remedy,omitempty"`
	// Since is when the status last changed; zero if that is not known.
	Since time.Time `json:"since,omitzero"`

	// Key tells apart the things that are wrong under one type, such as two volumes. It is the id of their alerts, so it never changes.
	Key string `json:"key,omitempty"`
	// Node is the one that it concerns, if any, and Impact what it means for the cluster.
	Node   string `json:"node,omitempty"`
	Impact string `json:"impact,omitempty"`
}

// Conditions has for each type that applies to a subject one condition for each thing that is wrong or unknown, or else one that is True.
// ByType returns the list as people get it.
type Conditions []Condition

// because returns a condition with the type and the status of a reason.
func because(r Reason, key, message string) Condition {
	rule := r.rule()
	return Condition{Type: rule.Type, Status: rule.Status, Reason: r, Key: key, Message: message}
}

// Condition returns one with the reason, its type and its status.
func (r Reason) Condition(key, message string, do remedy.Remedy) Condition {
	return because(r, key, message).advise("", do)
}

// advise adds what a condition means, and what helps.
func (c Condition) advise(impact string, do remedy.Remedy) Condition {
	c.Impact, c.Remedy = impact, do
	return c
}

// OrTrue adds a condition that is True for each of some types that the list lacks.
func (all Conditions) OrTrue(types ...Type) Conditions {
	for _, t := range types {
		if !all.Has(t) {
			all = append(all, Condition{Type: t, Status: True, Reason: AsExpected})
		}
	}
	return all
}

// Has reports whether a type is among them.
func (all Conditions) Has(t Type) bool {
	return slices.ContainsFunc(all, func(c Condition) bool { return c.Type == t })
}

// Failing returns the conditions of some types that are False, in the order of the list.
func (all Conditions) Failing(types ...Type) (out Conditions) {
	for _, c := range all {
		if c.Status == False && slices.Contains(types, c.Type) {
			out = append(out, c)
		}
	}
	return out
}

// AllTrue reports whether nothing is wrong or unknown.
func (all Conditions) AllTrue() bool {
	return !slices.ContainsFunc(all, func(c Condition) bool { return c.Status != True })
}

// severity orders the statuses.
func (s Status) severity() int { return slices.Index([]Status{True, Unknown, False}, s) }

// ByType returns one condition for each type, as Kubernetes has them, in the order of Types. That is the first with the worst status,
// and its message counts the others. Its time is the earliest of theirs or, while all are True, the latest.
func (all Conditions) ByType() (out Conditions) {
	for _, t := range Types {
		var worst Condition
		more := 0
		for _, c := range all {
			switch {
			case c.Type != t || c.Status.severity() < worst.Status.severity():
			case c.Status != worst.Status:
				worst, more = c, 0
			case c.Status == True:
				worst.Since = slices.MaxFunc([]time.Time{worst.Since, c.Since}, time.Time.Compare)
			default:
				more++
				worst.Since = slices.MinFunc([]time.Time{cmp.Or(worst.Since, c.Since), cmp.Or(c.Since, worst.Since)}, time.Time.Compare)
			}
		}
		if more > 0 {
			worst.Message += fmt.Sprintf(", and %d more", more)
		}
		if worst.Type != "" {
			worst.Key, worst.Impact = "", ""
			out = append(out, worst)
		}
	}
	return out
}

// Following returns a result of ByType with the times of an earlier one, where the status is unchanged. Any other condition without a
// time of its own gets now, which may be zero.
func (all Conditions) Following(before Conditions, now time.Time) Conditions {
	out := slices.Clone(all)
	for i, c := range out {
		var kept time.Time
		if at := slices.IndexFunc(before, func(b Condition) bool { return b.Type == c.Type && b.Status == c.Status }); at >= 0 {
			kept = before[at].Since
		}
		out[i].Since = cmp.Or(kept, c.Since, now)
	}
	return out
}

// Worse returns the conditions of after that keep a disruption from going on: each thing that is wrong and was not, and each type that is
// unknown and was known. What was unknown is not held to have been wrong, and a type that after lacks does not apply any more. It takes
// the lists of one subject before ByType, which would hide a second fault behind the first.
func Worse(before, after Conditions) (out Conditions) {
	for _, c := range after {
		if c.Status != True && !slices.ContainsFunc(before, func(b Condition) bool {
			return b.Type == c.Type && b.Status == c.Status && b.Node == c.Node && b.Key == c.Key
		}) {
			out = append(out, c)
		}
	}
	return out
}
