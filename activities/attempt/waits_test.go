package attempt

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/activities/wire"
)

// signalsIn returns the times at which an activity signals that observes something every second.
func signalsIn(total time.Duration, sees func(time.Duration) wire.Observation) (at []time.Duration) {
	var waited time.Duration
	r := reporter{send: func(wire.Observation) bool { at = append(at, waited); return true }}
	for waited = time.Second; waited <= total; waited += time.Second {
		r.observe(sees(waited), waited)
	}
	return at
}

func TestFirstSignal(t *testing.T) {
	for name, c := range map[string]struct {
		sees wire.Observation
		want time.Duration
	}{
		"an obstacle with a remedy": {wire.Observation{Saw: "a budget", Remedy: "relax it"}, obstacleAfter},
		"a node that reboots":       {wire.Observation{Saw: "does not answer", LastError: "refused"}, slowAfter},
	} {
		at := signalsIn(time.Hour, func(time.Duration) wire.Observation { return c.sees })
		if at[0] != c.want || len(at) > 9 {
			t.Errorf("%s: signals at %v, want the first at %s, and at most 9", name, at, c.want)
		}
	}
	if at := signalsIn(time.Hour, func(time.Duration) wire.Observation { return wire.Observation{} }); at != nil {
		t.Errorf("signals without an observation at %v", at)
	}
}

func TestSignalsAreFewAndNeverOld(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		every := time.Duration(rapid.IntRange(1, 3600).Draw(t, "seconds between changes")) * time.Second
		at := signalsIn(4*time.Hour, func(d time.Duration) wire.Observation {
			return wire.Observation{Saw: fmt.Sprint(d / every), Remedy: "relax it"}
		})
		for i := 1; i < len(at); i++ {
			if gap := at[i] - at[i-1]; gap < obstacleAfter || gap > longestGap {
				t.Fatalf("a gap of %s in %v", gap, at)
			}
		}
		if len(at) > 25 && at[25] <= time.Hour {
			t.Fatalf("more than 25 signals in the first hour: %v", at)
		}
	})
}

func TestPassingErrorIsNotSignalled(t *testing.T) {
	at := signalsIn(slowAfter+time.Minute, func(d time.Duration) wire.Observation {
		if d >= slowAfter && d < slowAfter+5*time.Second {
			return wire.Observation{Saw: "importing", LastError: "502"}
		}
		return wire.Observation{Saw: "importing"}
	})
	if len(at) != 1 || at[0] != slowAfter+5*time.Second {
		t.Errorf("signals at %v, want one after the error", at)
	}
}

// A queue that moves is no obstacle, however long it is. Once the workflow has a cause, that is kept current.
func TestProgressDefersTheFirstSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at []time.Duration
		start := time.Now()
		r := &reporter{begun: start, send: func(wire.Observation) bool { at = append(at, time.Since(start)); return true }}
		ctx := context.WithValue(t.Context(), reporterKey{}, r)
		wait := func(total time.Duration, moves bool) {
			for range total / time.Second {
				time.Sleep(time.Second)
				if moves {
					Progressed(ctx)
				}
				observed(ctx, wire.Observation{Saw: "a budget", Remedy: "relax it"})
			}
		}
		wait(time.Hour, true)
		wait(obstacleAfter, false)
		wait(obstacleAfter, true)
		if want := []time.Duration{time.Hour + obstacleAfter, time.Hour + 2*obstacleAfter}; !slices.Equal(at, want) {
			t.Errorf("signals at %v, want %v", at, want)
		}
	})
}
