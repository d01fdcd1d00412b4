package attempt

import (
	"fmt"
	"strings"
	"time"
)

// Stable measures for how long a condition has held without interruption.
type Stable struct {
	Need  time.Duration
	since time.Time
}

// Broken notes that the condition does not hold, so that the time starts again.
func (s *Stable) Broken() { s.since = time.Time{} }

// Holds notes that the condition holds, and reports whether it has for the time Need.
func (s *Stable) Holds() (done bool, saw string) {
	if s.since.IsZero() {
		s.since = time.Now()
	}
	held := time.Since(s.since)
	return held >= s.Need, strings.TrimSpace(fmt.Sprintf("healthy for %s of %s", held.Round(time.Second), s.Need))
}
