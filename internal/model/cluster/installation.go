package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// TemporalNamespace is the installation that manages a cluster, and what it needs to start the cluster's workflows again. Apart from
// MoveTo, no change of it counts as one of the record: UpdatedAt has to show the age of an outdated store.
type TemporalNamespace struct {
	// ID is that of the namespace. A Temporal that has lost its data gets another one.
	ID string `json:"id"`
	// Since is when the cluster was created, recovered or taken over by a person.
	Since time.Time `json:"since"`
	// Store is the store.Store.Place that the workers use; empty until one has looked. A record elsewhere is a copy.
	Store string `json:"store,omitempty"`
	// Claimants are namespaces that succeed this one unless a worker of it answers, by moving them to Refused.
	Claimants []string `json:"asking,omitempty"`
	// Refused are former owners and second installations. Only a person can give them the cluster.
	Refused []string `json:"refused,omitempty"`
	// Outdated says that the OwnerMark of the cluster was ahead of this record.
	Outdated bool `json:"outdated,omitempty"`
	// Restart says that the namespace has got the cluster without its workflows, and has not started them yet.
	Restart bool `json:"restart,omitempty"`
	// RepairOff says that no node is repaired until the next apply, since the node groups of an older release were ended.
	RepairOff bool `json:"repairOff,omitempty"`
	// LockedOut says that the nodes seem to refuse the workers, while no group of the control planes runs that would tell.
	LockedOut bool `json:"lockedOut,omitempty"`
	// Paused has the pauses of node groups and schedules, by their ids.
	Paused map[string]Pause `json:"paused,omitempty"`
}

// Ownership is what a Temporal namespace may do with a cluster.
type Ownership int

// Kinds of ownership.
const (
	// Manages lets it work on the cluster.
	Manages Ownership = iota
	// Undecided lets it wait: it has no claim, and the owner may be lost.
	Undecided
	// Barred refuses it until a person takes the cluster over.
	Barred
)

// Ownership returns what a namespace may do with the cluster.
func (t TemporalNamespace) Ownership(namespace string) Ownership {
	switch {
	case t.Outdated || slices.Contains(t.Refused, namespace):
		return Barred
	case t.ID == namespace:
		return Manages
	}
	return Undecided
}

// Refusal says why a namespace is barred from a cluster, and how to end that.
func (t TemporalNamespace) Refusal(name, namespace string) (what string, do remedy.Remedy) {
	if t.ID == namespace {
		return fmt.Sprintf("the store is outdated: cluster %q was changed after this copy of its record was made", name),
			"put the current store back, or continue with this one: " + remedy.TakeOver(name)
	}
	return fmt.Sprintf("cluster %q belongs to another installation, in another Temporal namespace", name),
		"use that one, or stop it and manage the cluster from here: " + remedy.TakeOver(name)
}

// Claim gives a cluster without an owner to a namespace, and reports whether it had none.
func (r *Record) Claim(namespace, store string) bool {
	t := &r.Temporal
	if t.ID != "" || t.Ownership(namespace) == Barred {
		return false
	}
	t.ID, t.Since, t.Store = namespace, r.CreatedAt, store
	t.Claimants = withoutID(t.Claimants, namespace)
	return true
}

// Ask notes that an undecided namespace would manage the cluster.
func (t *TemporalNamespace) Ask(namespace string) {
	if t.Ownership(namespace) == Undecided && !slices.Contains(t.Claimants, namespace) {
		t.Claimants = append(slices.Clip(t.Claimants), namespace)
	}
}

// Refuse bars namespaces, except the owner.
func (t *TemporalNamespace) Refuse(namespaces ...string) {
	for _, id := range namespaces {
		if id != "" && id != t.ID && !slices.Contains(t.Refused, id) {
			t.Refused = append(slices.Clip(t.Refused), id)
		}
		t.Claimants = withoutID(t.Claimants, id)
	}
}

// TransferTo gives the cluster to a namespace whose question has no answer. Since stays, so that a takeover by a person, of which this store
// does not know, still wins.
func (r *Record) TransferTo(namespace, store string) {
	if t := &r.Temporal; t.Ownership(namespace) == Undecided && slices.Contains(t.Claimants, namespace) {
		r.Claim(namespace, store)
		t.handOver(namespace)
		t.Store, t.Restart = store, true
	}
}

// MoveTo makes a namespace the only one that manages the cluster, with this record, whatever the cluster's mark says. It reports whether the
// namespace did not manage it.
func (r *Record) MoveTo(namespace string, now time.Time) bool {
	t := &r.Temporal
	moved := t.Ownership(namespace) != Manages
	if t.ID != namespace {
		r.Epoch++
	}
	t.handOver(namespace)
	t.Store, t.Outdated = "", false
	if t.Since = t.Since.Add(time.Nanosecond); now.After(t.Since) { // clocks differ
		t.Since = now.UTC()
	}
	return moved
}

func (t *TemporalNamespace) handOver(namespace string) {
	former := t.ID
	t.ID, t.Refused, t.LockedOut = namespace, withoutID(t.Refused, namespace), false
	t.Refuse(append(slices.Clone(t.Claimants), former)...)
}

func withoutID(ids []string, id string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(o string) bool { return o == id })
}

// SetPaused records the pause of a node group or a schedule, or its end if p is nil. A pause that is recorded stays as it is.
func (t *TemporalNamespace) SetPaused(id string, p *Pause) {
	switch _, paused := t.Paused[id]; {
	case p == nil:
		delete(t.Paused, id)
	case t.Paused == nil:
		t.Paused = map[string]Pause{id: *p}
	case !paused:
		t.Paused[id] = *p
	}
}

// OwnerMark is what a cluster itself says about the installation that manages it. No copy of a store has it, so it tells an outdated one.
type OwnerMark struct {
	// Namespace and Since are those of Record.Temporal.
	Namespace string
	Since     time.Time
	// Updated is the UpdatedAt of the newest record.
	Updated time.Time
}

// Mark returns the mark that the cluster should have.
func (r Record) Mark() OwnerMark {
	return OwnerMark{Namespace: r.Temporal.ID, Since: r.Temporal.Since, Updated: r.UpdatedAt}
}

// Equal reports whether two marks say the same.
func (m OwnerMark) Equal(o OwnerMark) bool {
	return m.Namespace == o.Namespace && m.Since.Equal(o.Since) && m.Updated.Equal(o.Updated)
}

// AheadOf reports whether the mark knows of an owner or a change that a record lacks. The record must be read after the mark. One that is
// behind proves nothing: it is written after the record, and goes back with a restore. A recovery overrules any.
func (m OwnerMark) AheadOf(r Record) bool {
	t := r.Temporal
	switch {
	case m.Namespace == "" || t.Outdated || r.Recovery != nil:
		return false
	case !m.Since.Equal(t.Since):
		return m.Since.After(t.Since)
	}
	return m.Updated.After(r.UpdatedAt) || m.Namespace != t.ID && !slices.Contains(t.Refused, m.Namespace)
}

// BarIfOutdated bars all namespaces from a record that a mark is ahead of. That lasts when the cluster is silent.
func (r *Record) BarIfOutdated(m OwnerMark) {
	if m.AheadOf(*r) {
		r.Temporal.handOver(m.Namespace)
		r.Temporal.Since, r.Temporal.Outdated = m.Since, true
	}
}
