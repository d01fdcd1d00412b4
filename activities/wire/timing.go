package wire

import (
	"time"
)

// Timing has the intervals and time limits of workflows. They are settings of the worker, and
// are pinned when a workflow starts.
type Timing struct {
	// Heartbeat is the time without a heartbeat after which an activity counts as lost.
	Heartbeat time.Duration `json:"heartbeat"`
	// Poll is the time between two checks of a node.
	Poll time.Duration `json:"poll"`
	// Running limits the time until the cloud reports a machine as running, Joined the time
	// from then until its node is Ready.
	Running time.Duration `json:"running"`
	Joined  time.Duration `json:"joined"`
	// Boot is how long Talos may not answer on a new machine that runs, before the machine is restarted.
	Boot time.Duration `json:"boot,omitempty"`
	// Image limits an import, Bootstrap the time from the bootstrap of etcd to a healthy API,
	// Delete the deletion of one resource.
	Image     time.Duration `json:"image"`
	Bootstrap time.Duration `json:"bootstrap"`
	Delete    time.Duration `json:"delete"`
	// Backoff is the first pause before a failed call is repeated.
	Backoff time.Duration `json:"backoff"`
	// Provision limits the time from the request for a machine to its ready node, replacements
	// included. It must be shorter than the autoscaler's --max-node-provision-time, so that the
	// autoscaler gets the error before it gives up by itself.
	Provision time.Duration `json:"provision,omitempty"`
	// Replacements is how often a machine that did not join is replaced within that time, which
	// is shared evenly.
	Replacements int `json:"replacements,omitempty"`
	// GroupBackoff is the first pause of a group that cannot create its machines; it doubles up to
	// six times that.
	GroupBackoff time.Duration `json:"groupBackoff,omitempty"`
	// Drain limits one attempt to drain a node.
	Drain time.Duration `json:"drain,omitempty"`
	// Reconcile is the time between two comparisons of a group with the cloud; 0 disables them.
	Reconcile time.Duration `json:"reconcile,omitempty"`
	// Nodes is the time between two checks of the ready nodes of a group.
	Nodes time.Duration `json:"nodes,omitempty"`
	// Repair is how long a node must be not ready before it is repaired.
	Repair time.Duration `json:"repair,omitempty"`
	// HistoryLimit is the number of events after which a group continues as new; 0 means that the
	// server decides.
	HistoryLimit int `json:"historyLimit,omitempty"`
}

// DefaultTiming returns the defaults for real clouds. A server of cloudscale.ch runs within a minute
// and a Talos node joins within five; Running and Joined are at least three times that. Provision
// is a minute less than the autoscaler's default of 15 minutes. GroupBackoff is the autoscaler's
// own first pause, and Repair is what managed Kubernetes services wait. Boot leaves a restarted machine about
// three minutes of its share of Provision to answer.
func DefaultTiming() Timing {
	return Timing{
		Heartbeat: 30 * time.Second,
		Poll:      2 * time.Second,
		Running:   6 * time.Minute,
		Joined:    15 * time.Minute,
		Boot:      3 * time.Minute,
		Image:     30 * time.Minute,
		Bootstrap: 20 * time.Minute,
		Delete:    20 * time.Minute,
		Backoff:   2 * time.Second,

		Provision:    14 * time.Minute,
		Replacements: 1,
		GroupBackoff: 5 * time.Minute,
		Drain:        10 * time.Minute,
		Reconcile:    15 * time.Minute,
		Nodes:        time.Minute,
		Repair:       10 * time.Minute,
	}
}

// QuickPoll is the time between two checks of a server that is about to answer. These checks are no calls
// of the cloud's API.
func (t Timing) QuickPoll() time.Duration { return t.Poll / 4 }

// Settle is how long a node is observed after a call whose answer was lost. A reboot begins within a
// second of the call, so a node that still runs ten checks later has not received it.
func (t Timing) Settle() time.Duration { return 10 * t.Poll }
