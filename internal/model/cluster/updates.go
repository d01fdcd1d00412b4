package cluster

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// UpgradeStrategy says how an upgrade goes over the nodes. The zero value changes
// one node at a time and starts no node after a failure.
type UpgradeStrategy struct {
	// MaxUnavailable is how many nodes of a node group are changed at once: a number,
	// or a percentage of the group, rounded down but at least one; default "1".
	MaxUnavailable string `json:"maxUnavailable,omitempty"`
	// Groups has other settings for single node groups.
	Groups []GroupStrategy `json:"groups,omitempty"` // sorted by group
	// Canary changes one worker first.
	Canary bool `json:"canary,omitempty"`
	// Soak is how long the canary must be healthy before other nodes follow.
	Soak Duration `json:"soak,omitempty" jsonschema:"type=string"`
	// FailureBudget is how many workers may fail before no further node is started.
	FailureBudget int `json:"failureBudget,omitempty" jsonschema:"minimum=0"`
	// Windows are the times at which a node may be started; none means always.
	Windows []Window `json:"windows,omitempty"`
	// Approve demands an operator's approval before each "stage" or each "node";
	// default is none.
	Approve string `json:"approve,omitempty" jsonschema:"enum=stage,enum=node"`
	// DrainTimeout is how long a drain may take before the upgrade of the node is
	// blocked and waits for an operator; default "10m".
	DrainTimeout Duration `json:"drainTimeout,omitempty" jsonschema:"type=string"`
	// Stable is for how long the gates must hold after a node; default "10s".
	Stable Duration `json:"stable,omitempty" jsonschema:"type=string"`
	// SingleControlPlane allows the upgrade of a cluster with one control plane, whose
	// Kubernetes API is down meanwhile.
	SingleControlPlane bool `json:"singleControlPlane,omitempty"`
	// Gates are checked after each node.
	Gates []Gate `json:"gates,omitempty"`
}

// GroupStrategy has the settings of one node group.
type GroupStrategy struct {
	// Group is the name of the node group.
	Group string `json:"group"`
	// MaxUnavailable is that of the group.
	MaxUnavailable string `json:"maxUnavailable,omitempty"`
	// Surge replaces machines instead of changing them, that many at a time: a new
	// machine is ready before the old one is drained. 0 changes machines.
	Surge int `json:"surge,omitempty" jsonschema:"minimum=0"`
	// Force evicts pods without a controller too, which are not started again.
	Force bool `json:"force,omitempty"`
	// DeleteEmptyDir evicts pods with an emptyDir, whose data is lost; default true.
	DeleteEmptyDir *bool `json:"deleteEmptyDir,omitempty"`
	// DeleteLocalVolumes deletes machines with local PersistentVolumes too, whose data is lost.
	DeleteLocalVolumes bool `json:"deleteLocalVolumes,omitempty"`
	// Grace overrides the pods' own grace period when it is positive.
	Grace Duration `json:"grace,omitempty" jsonschema:"type=string"`
}

// normalise makes a strategy nil that says nothing.
func (s *UpgradeStrategy) normalise() *UpgradeStrategy {
	if s == nil {
		return nil
	}
	out := *s
	out.Groups, out.Windows, out.Gates = copyList(s.Groups), copyList(s.Windows), copyList(s.Gates)
	slices.SortStableFunc(out.Groups, func(a, b GroupStrategy) int { return strings.Compare(a.Group, b.Group) })
	if out.IsZero() {
		return nil
	}
	return &out
}

// IsZero reports whether a strategy says nothing.
//
//workflowcheck:ignore The checker cannot see that reflection only reads the value.
func (s UpgradeStrategy) IsZero() bool { return reflect.ValueOf(s).IsZero() }

// Window is a maintenance window.
type Window struct {
	// Days are "mon" … "sun"; none means every day.
	Days []string `json:"days,omitempty"`
	// Start is the time at which it opens, for example "22:00".
	Start string `json:"start"`
	// Length is how long it is open on the clocks of its time zone, for example "6h".
	Length Duration `json:"length" jsonschema:"type=string"`
	// TimeZone is an IANA name, for example "Europe/Zurich"; default UTC.
	TimeZone string `json:"timeZone,omitempty"`
}

// MarshalJSON writes the time zone as part of the start, "22:00 Europe/Zurich". Older workers would drop a field of its own, and take the
// window for one in UTC. This start they keep as it is, and refuse to upgrade by it.
func (w Window) MarshalJSON() ([]byte, error) {
	type plain Window
	if w.TimeZone != "" {
		w.Start, w.TimeZone = w.Start+" "+w.TimeZone, ""
	}
	return json.Marshal(plain(w))
}

// UnmarshalJSON reads both forms.
func (w *Window) UnmarshalJSON(b []byte) error {
	type plain Window
	*w = Window{}
	err := json.Unmarshal(b, (*plain)(w))
	w.SplitStart()
	return err
}

// SplitStart takes the time zone out of the start. With two zones, the start stays invalid.
func (w *Window) SplitStart() {
	if start, zone, has := strings.Cut(w.Start, " "); has && w.TimeZone == "" {
		w.Start, w.TimeZone = start, zone
	}
}
