package main

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestNamesOfSections(t *testing.T) {
	var have []string
	for _, s := range sections {
		have = append(have, s.name)
	}
	if diff := cmp.Diff(have, names()); diff != "" {
		t.Error(diff)
	}
}

func TestParseSections(t *testing.T) {
	s, err := parse([]string{"-only", "idle,provider", "-sizes", "2x3"})
	if err != nil || !cmp.Equal(s.only, []string{"idle", "provider"}) || !cmp.Equal(s.sizes, []size{{2, 3}}, cmp.AllowUnexported(size{})) {
		t.Errorf("%+v %v", s, err)
	}
	for _, bad := range [][]string{
		{"-only", "everything"},
		{"-only", ""},
		{"-sizes", "20"},
		{"-sizes", "0x5"},
		{"-sizes", "5x-1"},
		{"-calls", "0"},
		{"-burst", "0"},
		{"-idle", "0"},
		{"-large", "1000"},
		{"-idle-every", "1ms"},
		{"-idle-rounds", "0"},
		{"-runs", "0"},
		{"-rolls", "0"},
		{"-window", "0"},
		{"-pods", "300,0"},
		{"-datastore-rounds", "0"},
		{"-objects", "0"},
		{"-roll-speed", "0.5"},
	} {
		if _, err := parse(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

// TestTexts writes each section with round figures.
func TestTexts(t *testing.T) {
	sec := time.Second
	s := settings{runs: 1, speed: 10, calls: 100, burst: 10, idle: 100, idleEvery: time.Minute, idleRounds: 3, window: 2, rollSpeed: 4}
	s.rolls, s.podStop = []int{3}, 10*time.Second
	calls := func(n int) []request { return make([]request, n) }
	run := func(last time.Duration) burst {
		return burst{lastCreate: last, running: last + 30*sec, callsBefore: 20, spent: spending{actions: 23, requests: calls(25)}}
	}
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"provisioning": {
			clustersText(s, onCloudscale, "a machine", []series{{shape{1, 2}, []measurement{{
				provisioned: operation{46 * sec, 40 * sec}, deleted: operation{6 * sec, 5 * sec}, spent: spending{actions: 9, requests: calls(6)},
			}}}}),
			[]string{
				"-only provisioning -shapes 1+2 -runs 1 -speed 10\n", "\n\na machine\n", "| What | 1 control planes, 2 workers |",
				"| Provisioned in | 46.00 s |",
				"| – **ratio** | **1.15** |", "| Deleted in | 6.00 s |", "| – **ratio** | **1.20** |", "| Temporal actions per node, for provisioning | 3.0 |",
				"| API calls per node, for provisioning | 2.0 |",
			},
		},
		"provider": {
			providerText(s, "a machine", []served{{
				size: size{2, 10}, reads: latency{time.Millisecond}, quiet: latency{sec}, noCloud: refreshed{upTo(1000), 7}, loop: 11 * sec, memory: 50 << 20,
			}}),
			[]string{
				"-only provider -sizes 2x10 -calls 100\n", "| Slowest read method | 1.00 ms |",
				"| – cloud API unresponsive | 0.99 s, 7 of 1000 refused |",
				"| Autoscaler loop, median | 11.00 s |", "| Resident memory of `ichor-grpcprovider` | 50 MiB |",
			},
		},
		"scale-up": {
			scaleUpText(s, "a machine",
				[]variant{{title: "Spread", runs: []burst{run(9 * sec), run(4 * sec), run(5 * sec)}}, {title: "Not spread", runs: []burst{run(2 * sec)}}}),
			[]string{
				"-only scale-up -burst 10 -runs 1\n", "| **Time until the last create call** | 5.00 s | 2.00 s |",
				"| – API calls per machine until then | 2.00 | 2.00 |", "| – API calls per machine until then | 2.50 | 2.50 |",
				"| Time until all machines run | 35.00 s | 32.00 s |", "| – Temporal actions per machine | 2.30 | 2.30 |",
			},
		},
		// 100 groups that were compared with the cloud three times are so four times an hour by default.
		"idle": {
			idleText(s, "a machine",
				idleness{groups: 100, memoryBefore: 50 << 20, memory: 60 << 20, processor: 9 * sec, actions: 600, shared: 90, cloudCalls: 300}),
			[]string{
				"-only idle -idle 100 -idle-every 1m0s -idle-rounds 3\n", "every 15m", "| Worker CPU usage (100% is one core) | 0.33% |",
				"| Temporal actions per group per hour | 8.0 |", "| API calls per group per hour | 4.0 |",
				"| Temporal actions of the node monitor per hour | 120 |",
			},
		},
		"fleet": {
			gitFleetsText("a machine", []gitFleet{{clusters: 20, base: cost{4 * sec, 6 * sec, 90 << 20}, list: cost{took: sec}}}),
			[]string{
				"-only fleet -fleets 20\n", "| **Commit to the base, read and planned by the worker** | **4.00 s** |", "| – CPU time per cluster | 0.30 s |",
				"| – peak memory | 90 MiB |", "| **`ichor list`** | **1.00 s** |",
			},
		},
		"size": {
			sizesText("a machine", []large{{
				size: size{2, 5}, memory: 70 << 20,
				created: effort{took: 18 * sec, processor: sec, spent: spending{actions: 15, requests: calls(600)}, events: 100, bytes: 1_500_000},
				deleted: effort{took: 12 * sec, spent: spending{requests: calls(10)}, events: 200},
			}}),
			[]string{
				"-only size -large 2x5\n", "| What | 10 workers in 2 groups |", "| **API calls per node**: creation | **60.0** |",
				"| – deletion | **1.0** |", "| Total API calls divided by the rate limit: creation | 1m |",
				"| Elapsed time: creation | 1m30s |",
				"| Temporal actions per node: creation | 1.5 |", "| Largest workflow history | 200 events, 1.5 MB |",
				"| Ichor worker peak memory | 70 MiB |",
			},
		},
		"upgrade": {
			upgradeText(s, "a machine", []rollout{someRollout(), someRollout()}),
			[]string{
				"-only upgrade -rolls 3 -window 2 -pod-stop 10s -roll-speed 4\n", "| Time to upgrade all worker nodes | 13.00 s | 13.00 s |",
				"| Baseline | 12.00 s | 12.00 s |",
				"| **Ratio** | **1.08** | **1.08** |", "| Time per node, median | 6.00 s | 6.00 s |", "| Temporal actions per node | 7.5 | 7.5 |",
			},
		},
	} {
		for _, want := range c.want {
			if !strings.Contains(c.text, want) {
				t.Errorf("%s lacks %q:\n%s", name, want, c.text)
			}
		}
	}
}
