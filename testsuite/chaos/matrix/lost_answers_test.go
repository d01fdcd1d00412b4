//go:build systems

package matrix

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// TestKillMatrixLostResponses loses the answer to every create, in three ways.
func TestKillMatrixLostResponses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		effect string
		// all gives the fault to the first request for every resource, otherwise to the
		// first of each route.
		all      bool
		delay    time.Duration // real
		settings map[string]string
	}{
		{name: "done but not answered", effect: faults.CommitThenDrop, all: true},
		{name: "lost on the way", effect: faults.DropBeforeCommit},
		{
			name: "done after the caller has given up", effect: faults.DelayThenCommit, delay: harness.Late, settings: harness.LateSettings(),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := harness.Start(t, harness.Options{Settings: c.settings, SharedAPIServers: true})
			for route, n := range current.creates {
				f := faults.Fault{Route: route, Effect: c.effect, Count: 1, Delay: faults.Duration(float64(c.delay) * harness.Speed)}
				if c.all {
					f.Count = n
				}
				if err := h.AddFaults(t.Context(), f); err != nil {
					t.Fatal(err)
				}
			}
			h.MustProvision(t)
			if err := h.CheckFaultsFired(t.Context()); err != nil {
				t.Error(err)
			}
			everyCreateIsListed(t, h)
			h.MustDelete(t)
		})
	}
}

func everyCreateIsListed(t *testing.T, h *harness.Harness) {
	t.Helper()
	requests, err := h.Requests(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for _, q := range requests {
		if !current.creating(q) {
			continue
		}
		seen++
		route := faults.RouteOf(q.Method, q.Path)
		if _, ok := current.creates[route]; !ok {
			t.Errorf("the product creates by %s, which cloudCase.creates lacks", route)
		}
	}
	if seen == 0 {
		t.Error("the log of requests shows no create at all")
	}
}

// TestKillMatrixRealTimes uses the default waits: a lost create that would have a second
// effect is repeated only after 30 s of settling and an absence of 60 s.
func TestKillMatrixRealTimes(t *testing.T) {
	t.Parallel()
	const settle, window = 30 * time.Second, time.Minute
	h := harness.Start(t, harness.Options{SharedAPIServers: true, Settings: map[string]string{
		"ICHOR_SETTLE": settle.String(), "ICHOR_ABSENCE_WINDOW": window.String(), "ICHOR_HEARTBEAT": "30s", "ICHOR_NODE_INTERVAL": "1h",
		"ICHOR_CREATE_TIMEOUT": "2m", "ICHOR_POST_WINDOW": "20s", "ICHOR_POLL": "2s", "ICHOR_CLOUD_POLL": "2s", "ICHOR_BACKOFF": "2s",
	}})
	if err := h.AddFaults(t.Context(), faults.Fault{Route: current.unique, Effect: faults.DropBeforeCommit}); err != nil {
		t.Fatal(err)
	}
	h.MustProvision(t)
	if err := h.CheckFaultsFired(t.Context()); err != nil {
		t.Error(err)
	}
	requests, err := h.Requests(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	requests = slices.DeleteFunc(requests, func(q faults.Request) bool { return faults.RouteOf(q.Method, q.Path) != current.unique })
	if len(requests) != current.creates[current.unique]+1 {
		t.Fatalf("%d requests, want one for each and one more", len(requests))
	}
	lost, again := requests[0].Time, requests[len(requests)-1].Time
	if again.Sub(lost) < settle+window {
		t.Errorf("the create was repeated %s after it was lost, before absence was proven", again.Sub(lost))
	}
	t.Logf("the lost create was repeated after %s", again.Sub(lost).Round(time.Second))
	h.MustDelete(t)
}
