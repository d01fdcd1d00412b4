package activities

import (
	"fmt"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/plan"
)

// NoticeMessage is the beginning or the end of a notice, for one receiver.
type NoticeMessage struct {
	Cluster string `json:"cluster"`
	// ID is that of the notice: the run that sends the messages and the notice's number in it. The message about the end has
	// the same one.
	ID string `json:"id"`
	plan.StandingNotice
}

// over reports whether the message says that the notice is over.
func (m NoticeMessage) over() bool { return !m.Ended.IsZero() }

// headline is the message in one line.
func (m NoticeMessage) headline() string {
	switch {
	case !m.over():
		return m.Cluster + ": " + m.What
	case m.Outcome != "" && m.Info:
		return m.Cluster + ": " + m.Outcome
	case m.Outcome != "":
		return fmt.Sprintf("%s: resolved (%s): %s", m.Cluster, m.Outcome, m.What)
	}
	return fmt.Sprintf("%s: resolved after %s: %s", m.Cluster, lasted(m.Ended.Sub(m.Since)), m.What)
}

// text is the message for people: what has happened, what it means, and what to type.
func (m NoticeMessage) text() string {
	lines := []string{m.headline()}
	if !m.over() && m.Means != "" {
		lines = append(lines, m.Means)
	}
	if !m.over() && m.Do != "" {
		lines = append(lines, "→ "+m.Do)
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
