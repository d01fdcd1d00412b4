// Package plan has the decisions of Ichor as pure functions: no clock, no calls, the same answer
// for the same input. They decide
//
//   - whether a machine or resource may be created again after a create without an answer (create.go),
//   - which machines a node group removes, and when it tries again after failures (nodegroup.go),
//   - what a node of a group offers to pods (node_resources.go),
//   - what each field of a changed spec does to a cluster (spec_fields.go, spec_changes.go),
//   - whether etcd allows work on a member (etcd_*.go).
//
// The packages below it have the decisions of upgrades, repairs, drift, pools, backups and rotations. Activities carry them out.
package plan

import "time"

// CreateAttempt is what is known about the last create request for a machine or resource. It is
// part of workflow state, so it survives a restart of the worker.
type CreateAttempt struct {
	// Unanswered is true when a create was sent, or may have been, and no answer is recorded.
	Unanswered bool `json:"pending,omitempty"`
	// SentAt is the latest time at which that create may have been sent.
	SentAt time.Time `json:"since,omitzero"`
	// NotFoundAt are the times of complete lookups that found nothing, oldest first.
	NotFoundAt []time.Time `json:"empty,omitempty"`
}

// CreateAction is the next step of a create.
type CreateAction string

// Next steps of a create.
const (
	// Wait for the returned time.
	Wait CreateAction = "wait"
	// Lookup searches the cloud for the machine or resource by its tags: adopt what is found,
	// record the time when nothing is.
	Lookup CreateAction = "look"
	// Create sends the request: no earlier one can still take effect.
	Create CreateAction = "create"
)

// NextCreateAction decides whether a create request may be sent. After a request without an answer
// it demands proof that nothing was made, so that nothing is made twice:
//
//  1. One lookup at once, which finds most of what was made.
//  2. The cloud gets the time settle to finish the request.
//  3. At least two later lookups, window apart, find nothing.
//
// Where the cloud deduplicates requests by a token, the same request is sent again at once.
func NextCreateAction(a CreateAttempt, now time.Time, settle, window time.Duration, dedupes bool) (CreateAction, time.Duration) {
	if !a.Unanswered || dedupes {
		return Create, 0
	}
	if len(a.NotFoundAt) == 0 {
		return Lookup, 0
	}
	settled := a.SentAt.Add(settle)
	if now.Before(settled) {
		return Wait, settled.Sub(now)
	}
	var first, last time.Time
	count := 0
	for _, t := range a.NotFoundAt {
		if t.Before(settled) {
			continue // the request could still take effect after this lookup
		}
		if count == 0 || t.Before(first) {
			first = t
		}
		if count == 0 || t.After(last) {
			last = t
		}
		count++
	}
	switch {
	case count == 0:
		return Lookup, 0
	case count > 1 && last.Sub(first) >= window:
		return Create, 0
	case now.Sub(first) < window:
		return Wait, first.Add(window).Sub(now)
	}
	return Lookup, 0
}
