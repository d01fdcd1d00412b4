package httpcall

import "github.com/ichor-project/ichor/internal/base/fault"

// Verb is the effect of a call. It decides the kind of an error without a known outcome.
type Verb int

// Verbs.
const (
	Read Verb = iota
	// Create creates a resource. If it is repeated, there may be two.
	Create
	// Change and Remove have the same effect when they are repeated.
	Change
	Remove
)

// Unknown returns the kind of a call without a known outcome: Ambiguous for a create, NotYet for a
// call that can be repeated, Unavailable for a read. It is never NotFound.
func (v Verb) Unknown() fault.Kind {
	switch v {
	case Create:
		return fault.Ambiguous
	case Change, Remove:
		return fault.NotYet
	case Read:
	}
	return fault.Unavailable
}
