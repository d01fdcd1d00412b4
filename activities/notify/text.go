package notify

import (
	"fmt"
	"strings"
	"time"
)

// over reports whether the message says that the notice is over.
func (d delivery) over() bool { return !d.Ended.IsZero() }

// headline is the message in one line.
func (d delivery) headline() string {
	switch {
	case !d.over():
		return d.Cluster + ": " + d.What
	case d.Outcome != "" && d.Info:
		return d.Cluster + ": " + d.Outcome
	case d.Outcome != "":
		return fmt.Sprintf("%s: resolved (%s): %s", d.Cluster, d.Outcome, d.What)
	}
	return fmt.Sprintf("%s: resolved after %s: %s", d.Cluster, lasted(d.Ended.Sub(d.Since)), d.What)
}

// text is the message for people: what has happened, what it means, and what to type.
func (d delivery) text() string {
	lines := []string{d.headline()}
	if !d.over() && d.Impact != "" {
		lines = append(lines, d.Impact)
	}
	if !d.over() && d.Do != "" {
		lines = append(lines, "→ "+string(d.Do))
	}
	return strings.Join(lines, "\n")
}

// lasted writes a duration to the minute, or to the second if it is short.
func lasted(d time.Duration) string {
	if d < time.Minute {
		return max(d, 0).Round(time.Second).String()
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

// shortened cuts a text to the length that a receiver accepts, in characters.
func shortened(text string, most int) string {
	if r := []rune(text); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return text
}
