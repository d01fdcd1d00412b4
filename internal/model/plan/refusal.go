package plan

// Refusal is a reason why an upgrade is refused, or why a check before one fails.
type Refusal struct {
	// Field is a path into the request, or the name of a node, group or Kubernetes object.
	Field  string `json:"field"`
	Reason string `json:"reason"`
	// Kind tells refusals apart where a program decides by them.
	Kind RefusalKind `json:"kind,omitempty"`
	// Lose is the consent that ends a refusal for local volumes: live.LossesOn, separated by spaces.
	Lose string `json:"lose,omitempty"`
}

// Together merges the refusals that have the same reason, so that it is said once, after all their fields.
func Together(all []Refusal) (out []Refusal) {
	at := map[string]int{}
	for _, r := range all {
		if i, known := at[r.Reason]; known && r.Field != "" {
			out[i].Field += ", " + r.Field
			continue
		}
		at[r.Reason], out = len(out), append(out, r)
	}
	return out
}

// StuckBudget is a disruption budget that holds a drain even while all its pods are healthy.
type StuckBudget struct {
	Refusal
	// Nodes are those whose drain it certainly holds until a person acts, sorted.
	Nodes []string
	// NeedsNode says that the budget allows evictions, and that one more node would end that hold.
	NeedsNode bool
}

// RefusalKind is a class of refusals.
type RefusalKind string

// Kinds of refusals.
const (
	RefusedInvalid     RefusalKind = "invalid"     // the value cannot be read
	RefusedUnknown     RefusalKind = "unknown"     // this Ichor does not know the version or the state
	RefusedUnsupported RefusalKind = "unsupported" // known not to work
	RefusedDowngrade   RefusalKind = "downgrade"   // an older version than the running one
	RefusedUnhealthy   RefusalKind = "unhealthy"   // a part of the cluster does not work now
)
