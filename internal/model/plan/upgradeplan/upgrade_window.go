package upgradeplan

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the images of Ichor have no time zone database
)

const day = 24 * time.Hour

// MaxWindow is the longest maintenance window: a week, which is always open.
const MaxWindow = 7 * day

// weekdays are the names of days, in the order of time.Weekday.
var weekdays = [...]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}

// OpenWindow is a time in which a maintenance window is open. From belongs to it, Until does not. Another one may follow at once.
type OpenWindow struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// NextWindow returns the next time at which a maintenance window is open: now, when one is open or there
// are none. It returns false when none of them can ever open. See NextOpening.
func NextWindow(windows []Window, now time.Time) (time.Time, bool) {
	if len(windows) == 0 {
		return now, true
	}
	next := NextOpening(windows, now)
	return next.From, !next.From.IsZero()
}

// NextOpening returns the first opening of some windows from now on, in UTC; zero if there is none. A window is open while the clocks of
// its zone show a time within it. So it lacks the hour that they skip, and has an hour twice that they repeat.
//
// For a window with a time zone, the result depends on the time zone database of the machine, so a workflow must record it.
func NextOpening(windows []Window, now time.Time) OpenWindow {
	var first OpenWindow
	for _, w := range windows {
		if o := inZone(w, now.UTC()); !o.From.IsZero() && (first.From.IsZero() || o.From.Before(first.From)) {
			first = o
		}
	}
	return first
}

// inZone searches the periods in which the window's zone keeps its offset, one after the other.
func inZone(w Window, now time.Time) OpenWindow {
	zone, ok := zoneOf(w.TimeZone)
	if !ok {
		return OpenWindow{}
	}
	for {
		_, seconds := now.In(zone).Zone()
		offset := time.Duration(seconds) * time.Second
		o := onClock(w, now.Add(offset))
		if o.From.IsZero() {
			return o
		}
		o = OpenWindow{From: o.From.Add(-offset), Until: o.Until.Add(-offset)}
		_, end := now.In(zone).ZoneBounds()
		if !end.IsZero() && !end.After(now) { // Go ends the last period of a leap year a day early
			end = now.Truncate(day).Add(day)
		}
		switch {
		case end.IsZero() || !o.Until.After(end):
			return o
		case o.From.Before(end):
			return OpenWindow{From: o.From, Until: end.UTC()}
		}
		now = end.UTC()
	}
}

// onClock returns the next opening on a clock that is never changed. The times that it shows are written as if they were in UTC.
func onClock(w Window, now time.Time) OpenWindow {
	start, ok := parseClock(w.Start)
	length := min(time.Duration(w.Length), MaxWindow)
	if !ok || length <= 0 {
		return OpenWindow{}
	}
	// A window may have opened up to a week ago, and the next one may be a week away.
	for n := -7; n <= 7; n++ {
		midnight := now.Truncate(day).AddDate(0, 0, n)
		if opens := midnight.Add(start); opensOn(w.Days, midnight.Weekday()) && now.Before(opens.Add(length)) {
			return OpenWindow{From: later(opens, now), Until: opens.Add(length)}
		}
	}
	return OpenWindow{}
}

// zoneName matches the names of the IANA database, and not the other files in a machine's copy, such as localtime.
var zoneName = regexp.MustCompile(`^[A-Z][-+\w]*(/[A-Z][-+\w]*)*$`)

// zoneOf returns the time zone with a name; UTC for none.
func zoneOf(name string) (*time.Location, bool) {
	if name == "" {
		return time.UTC, true
	}
	if name == "Local" || !zoneName.MatchString(name) {
		return nil, false
	}
	zone, err := time.LoadLocation(name)
	return zone, err == nil
}

func opensOn(days []string, d time.Weekday) bool {
	return len(days) == 0 || slices.Contains(days, weekdays[d])
}

// parseClock reads "22:00" as the time since midnight.
func parseClock(s string) (time.Duration, bool) {
	h, m, found := strings.Cut(s, ":")
	hours, errH := strconv.ParseUint(h, 10, 8)
	minutes, errM := strconv.ParseUint(m, 10, 8)
	if !found || errH != nil || errM != nil || len(h) != 2 || len(m) != 2 || hours > 23 || minutes > 59 {
		return 0, false
	}
	return time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute, true
}
