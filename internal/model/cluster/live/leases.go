package live

import (
	"strings"
	"time"
)

// LeaseName names a Lease object.
type LeaseName struct{ Namespace, Name string }

func (n LeaseName) String() string { return n.Namespace + "/" + n.Name }

// Election is how the controller manager or the scheduler of a node takes part in leader election.
type Election struct {
	Lease LeaseName
	// Settings is a digest of what the machine config says about the component. Nodes that run it alike have the same.
	Settings string
}

// Lease is the content of a Lease object. Its times are by the clock of its holder.
type Lease struct {
	// Holder is a host name, an underscore and an id of the process; empty if there is none.
	Holder            string
	Duration          time.Duration
	Acquired, Renewed time.Time
	// Transitions counts how often a candidate has taken it.
	Transitions int
	// Coordinated says that the API server chooses the holder.
	Coordinated bool
}

// RevokedHolder is the holder of a Lease that Ichor has taken from a leader, until it expires.
const RevokedHolder = "ichor-handover"

// Host returns the host name of the holder.
func (l Lease) Host() string { return l.Holder[:max(strings.LastIndexByte(l.Holder, '_'), 0)] }

// IsHostOf reports whether a host name is that of a node, whose name may have a domain, too.
func IsHostOf(host, node string) bool {
	host = strings.ReplaceAll(strings.ToLower(host), "_", "-") // as Talos makes the name of a node
	return host != "" && (node == host || strings.HasPrefix(node, host+"."))
}
