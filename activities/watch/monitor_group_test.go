package watch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// waitingGroup is a group that has begun to wait at the time of its last comparison.
type waitingGroup struct {
	Monitored
	in AwaitChangeInput
}

func (g waitingGroup) Describe(context.Context, string) (GroupWaits, error) {
	return GroupWaits{Current: Wait{ActivityID: "1"}, Started: g.in.Comparison.Last}, nil
}

func (g waitingGroup) Input(context.Context, Wait) (AwaitChangeInput, error) { return g.in, nil }

// Whenever a monitor finds a wait, no read and no comparison comes later than the group would have made it. Each fourth one is the group's.
func TestTimesOfTheMonitor(t *testing.T) {
	for name, tc := range map[string]struct {
		// found is when the monitor finds the wait, and read when the previous one has read the nodes.
		found, read time.Duration
		// first is the first read, and compares are the comparisons of 80 minutes, in seconds.
		first    time.Duration
		compares []int
	}{
		"a new wait":                  {found: 15 * time.Second, first: time.Minute, compares: []int{840, 1740, 2640, 4440}},
		"after another worker":        {found: 620 * time.Second, read: 590 * time.Second, first: 650 * time.Second, compares: []int{890, 1790, 2690, 4490}},
		"one was due between the two": {found: 910 * time.Second, read: 790 * time.Second, first: 910 * time.Second, compares: []int{910, 1750, 2650, 4450}},
		"after an outage":             {found: 2000 * time.Second, read: 100 * time.Second, first: 2000 * time.Second, compares: []int{2660, 4460}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				group := waitingGroup{in: AwaitChangeInput{Every: time.Minute, Comparison: &Comparison{Last: began, Every: 15 * time.Minute}}}
				f := &follower{monitor: &monitor{Watch: &Watch{Monitored: group}}, inherited: began.Add(tc.read)}
				time.Sleep(tc.found)
				if _, err := f.learn(t.Context()); err != nil {
					t.Fatal(err)
				}
				first := max(f.due.Sub(began), tc.found)
				var compares []int
				for at := first; at < 80*time.Minute; at += time.Minute {
					if f.comparisonIsDue(began.Add(at)) {
						compares = append(compares, int(at.Seconds()))
					}
				}
				if diff := cmp.Diff(tc.compares, compares); diff != "" || first != tc.first {
					t.Errorf("the first read is after %s, want %s; comparisons (-want +got):\n%s", first, tc.first, diff)
				}
			})
		})
	}
}
