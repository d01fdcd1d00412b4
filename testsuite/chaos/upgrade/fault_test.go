//go:build systems

package upgrade

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
)

// fault is one failure during an upgrade.
type fault struct {
	kind string
	// node is the one that fails; empty if the fault belongs to none.
	node string
	// at is the activity, of a node or of any, before which the fault begins. Without one it
	// begins before the upgrade.
	at moment
	// after is how long the fault lasts; zero is until the upgrade is blocked.
	after time.Duration
	// arm prepares the fault before the upgrade, trigger begins it and returns false if it
	// does not, and undo ends it. Each may be nil.
	arm, undo func(context.Context) error
	trigger   func(context.Context) (bool, error)
	// says are words of which the upgrade's report of the fault has one, as well as the name
	// of the node.
	says []string

	mu       sync.Mutex
	taken    bool
	since    time.Time
	repaired bool
}

type moment struct{ activity, node string }

// due returns true once, when the fault begins with this attempt.
func (x *fault) due(task temporalproxy.Task) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.taken || x.at.activity == "" || task.Activity != x.at.activity || x.at.node != "" && nodeOf(task.Workflow) != x.at.node {
		return false
	}
	x.taken = true
	return true
}

func (x *fault) began() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.since = time.Now()
}

func (x *fault) started() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return !x.since.IsZero()
}

// ripe reports that the fault has lasted long enough.
func (x *fault) ripe() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return !x.since.IsZero() && !x.repaired && x.after > 0 && time.Since(x.since) > x.after
}

func (x *fault) repair(ctx context.Context) error {
	x.mu.Lock()
	repaired := x.repaired
	x.repaired = true
	x.mu.Unlock()
	if repaired || x.undo == nil {
		return nil
	}
	if err := x.undo(ctx); err != nil {
		return fmt.Errorf("end the fault %s of %s: %w", x.kind, x.node, err)
	}
	return nil
}

// told reports that a text names the fault.
func (x *fault) told(text string) bool {
	if x.node != "" && !strings.Contains(text, x.node) {
		return false
	}
	for _, word := range x.says {
		if strings.Contains(text, word) {
			return true
		}
	}
	return false
}

func (x *fault) String() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	s := x.kind
	if x.node != "" {
		s += " of " + x.node
	}
	if x.at.activity != "" {
		s += " at " + x.at.activity
		if x.at.node != "" && x.at.node != x.node {
			s += " of " + x.at.node
		}
	}
	switch {
	case x.since.IsZero():
		s += " (did not happen)"
	case x.after > 0:
		s += " for " + x.after.Round(100*time.Millisecond).String()
	}
	return s
}
