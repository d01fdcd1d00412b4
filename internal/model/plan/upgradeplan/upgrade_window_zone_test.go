package upgradeplan

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Zurich skips 02:00 to 03:00 on Sunday, 28 March 2027, and repeats it on Sunday, 31 October. Both happen at 01:00 UTC.
func TestOpeningsInATimeZone(t *testing.T) {
	const layout = "2006-01-02 15:04"
	sunday := []string{"sun"}
	for _, c := range []struct {
		name             string
		window           Window
		now, from, until string
	}{
		{"winter", Window{Start: "22:00", Length: hours(2)}, "2027-03-27 12:00", "2027-03-27 21:00", "2027-03-27 23:00"},
		{"into summer", Window{Start: "22:00", Length: hours(2)}, "2027-03-27 23:00", "2027-03-28 20:00", "2027-03-28 22:00"},
		{"into winter", Window{Start: "22:00", Length: hours(2)}, "2027-10-30 22:00", "2027-10-31 21:00", "2027-10-31 23:00"},
		{"a short night ends at 04:00", Window{Start: "22:00", Length: hours(6)}, "2027-03-28 01:00", "2027-03-28 01:00", "2027-03-28 02:00"},
		{"and so does a long one", Window{Start: "22:00", Length: hours(6)}, "2027-10-31 01:00", "2027-10-31 01:00", "2027-10-31 03:00"},
		{"a start that does not exist", Window{Start: "02:30", Length: hours(1)}, "2027-03-27 12:00", "2027-03-28 01:00", "2027-03-28 01:30"},
		{"a window that does not", Window{Days: sunday, Start: "02:00", Length: hours(1)}, "2027-03-22 12:00", "2027-04-04 00:00", "2027-04-04 01:00"},
		{"a start that exists twice", Window{Start: "02:30", Length: hours(0.25)}, "2027-10-30 12:00", "2027-10-31 00:30", "2027-10-31 00:45"},
		{"its second time", Window{Start: "02:30", Length: hours(0.25)}, "2027-10-31 00:45", "2027-10-31 01:30", "2027-10-31 01:45"},
		{"the day is the local one", Window{Days: sunday, Start: "00:30", Length: hours(1)}, "2027-01-01 12:00", "2027-01-02 23:30", "2027-01-03 00:30"},
		{"the last day of a leap year", Window{Start: "22:00", Length: hours(1)}, "2040-12-30 23:00", "2040-12-31 21:00", "2040-12-31 22:00"},
	} {
		now, err := time.Parse(layout, c.now)
		if err != nil {
			t.Fatal(err)
		}
		c.window.TimeZone = "Europe/Zurich"
		if got := NextOpening([]Window{c.window}, now); got.From.Format(layout) != c.from || got.Until.Format(layout) != c.until {
			t.Errorf("%s: %v, want %s to %s", c.name, got, c.from, c.until)
		}
	}
}

func TestNamesOfTimeZones(t *testing.T) {
	for name, valid := range map[string]bool{
		"": true, "UTC": true, "America/Argentina/Buenos_Aires": true, "America/Port-au-Prince": true, "Etc/GMT+5": true,
		"Local": false, "localtime": false, "right/UTC": false, "europe/zurich": false, "Europe/Bern": false, "Europe": false, "CEST": false,
		"+01:00": false, "UTC+1": false,
	} {
		w := []Window{{Start: "22:00", Length: hours(1), TimeZone: name}}
		found := CheckStrategy(UpgradeStrategy{Windows: w}, nil)
		if _, ever := NextWindow(w, noon); ever != valid || valid != (len(found) == 0) || !valid && found[0].Field != "strategy.windows[0].timeZone" {
			t.Errorf("%q: opens %v, %v", name, ever, found)
		}
	}
}

// shownWithin reads a clock in the window's zone, and counts the minutes of the week since each of its starts.
func shownWithin(w Window, start int, clock time.Time) bool {
	const perDay, perWeek = 24 * 60, 7 * 24 * 60
	shown := int(clock.Weekday())*perDay + clock.Hour()*60 + clock.Minute()
	for d := range 7 {
		if opensOn(w.Days, time.Weekday(d)) && (shown-d*perDay-start+perWeek)%perWeek < int(time.Duration(w.Length).Minutes()) {
			return true
		}
	}
	return false
}

// Around changes of clocks, a window is closed in each minute before its next opening, and open in each minute of it.
func TestOpeningsFollowTheClock(t *testing.T) {
	// Lord Howe changes by half an hour, Santiago at midnight, and Samoa has skipped a day.
	changes := [][2]string{
		{"Europe/Zurich", "2027-03-28T01:00:00Z"},
		{"Europe/Zurich", "2027-10-31T01:00:00Z"},
		{"Europe/Zurich", "2041-01-01T00:00:00Z"},
		{"Australia/Lord_Howe", "2027-04-03T15:00:00Z"},
		{"Australia/Lord_Howe", "2027-10-02T15:30:00Z"},
		{"America/Santiago", "2027-04-04T03:00:00Z"},
		{"America/Santiago", "2027-09-05T04:00:00Z"},
		{"Pacific/Apia", "2011-12-30T10:00:00Z"},
		{"Asia/Kathmandu", "2027-01-01T00:00:00Z"},
	}
	for _, change := range changes {
		zone, err := time.LoadLocation(change[0])
		at, errAt := time.Parse(time.RFC3339, change[1])
		if err != nil || errAt != nil {
			t.Fatal(err, errAt)
		}
		rapid.Check(t, func(t *rapid.T) {
			start := (rapid.IntRange(-8, 87).Draw(t, "quarter")*15 + 24*60) % (24 * 60)
			w := Window{
				Days:  rapid.SliceOfNDistinct(rapid.SampledFrom(weekdays[:]), 0, 2, rapid.ID).Draw(t, "days"),
				Start: fmt.Sprintf("%02d:%02d", start/60, start%60), TimeZone: change[0],
				Length: cluster.Duration(rapid.SampledFrom([]time.Duration{15 * time.Minute, time.Hour, 6 * time.Hour, day, MaxWindow}).Draw(t, "length")),
			}
			now := at.Add(time.Duration(rapid.IntRange(-8*24*60, 3*60).Draw(t, "minutes")) * time.Minute)
			o := NextOpening([]Window{w}, now)
			if o.From.Before(now) || !o.Until.After(o.From) {
				t.Fatalf("%v after %v", o, now)
			}
			for m := now; m.Before(o.Until); m = m.Add(time.Minute) {
				if want := shownWithin(w, start, m.In(zone)); want == m.Before(o.From) {
					t.Fatalf("%v after %v, but open at %v: %v", o, now, m.In(zone), want)
				}
			}
		})
	}
}
