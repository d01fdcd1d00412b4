package cluster

import (
	"strings"
	"time"
)

// Pause is the latest pause of a cluster's changes. It holds for every run until a person resumes it.
type Pause struct {
	// Since identifies it.
	Since  time.Time `json:"since"`
	Reason string    `json:"reason,omitempty"`
	// By is the name that the requester gives.
	By    string `json:"by,omitempty"`
	Ended bool   `json:"ended,omitempty"`
}

// Active reports whether there is a pause that has not ended.
func (p Pause) Active() bool { return !p.Since.IsZero() && !p.Ended }

// OfHalt reports whether the halt of a source has made it. By is the GitSourceID of that source then. A person's pause takes its place.
func (p Pause) OfHalt() bool { return strings.HasPrefix(p.By, GitSourceID("")) }

// Follows reports whether this is a later pause than another, or its end. Only then it takes its place, so a late write changes nothing.
func (p Pause) Follows(o Pause) bool {
	return p.Since.After(o.Since) || p.Since.Equal(o.Since) && p.Ended && o.Active()
}

// Soak is the latest soak of a canary node. It holds for every run of the same stage.
type Soak struct {
	// Since is when the canary was done. It identifies the soak.
	Since  time.Time `json:"since"`
	Length Duration  `json:"length"`
	// OfSpec is the soak that the spec had then. It differs from Length if a flag or an input has set that.
	OfSpec Duration `json:"ofSpec,omitempty"`
	// Canary is the name of the node, and Stage identifies the work on it and the versions that it has got.
	Canary string `json:"canary"`
	Stage  string `json:"stage"`
	// Groups had nodes that waited for the canary, or the canary itself.
	Groups []string `json:"groups,omitempty"`
	// Faults name what was wrong with the cluster before the canary's turn.
	Faults []string `json:"faults,omitempty"`
	// Ended says that a change has succeeded since.
	Ended bool `json:"ended,omitempty"`
}

// Active reports whether there is a soak whose change has not finished. Its time may be over.
func (s Soak) Active() bool { return !s.Since.IsZero() && !s.Ended }

// Until is when other nodes may follow.
func (s Soak) Until() time.Time { return s.Since.Add(time.Duration(s.Length)) }

// Follows is Pause.Follows for a soak.
func (s Soak) Follows(o Soak) bool {
	return s.Since.After(o.Since) || s.Since.Equal(o.Since) && s.Ended && o.Active()
}
