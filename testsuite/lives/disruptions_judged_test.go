package lives

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Each event passes without limits, and fails with one.
func TestInvariantSeesEachLimit(t *testing.T) {
	const node, byNode, byGroup, byChange = "demo-worker-a", api.TypeUpgradeNode, api.TypeScaleNodeGroup, api.TypeApplyCluster
	began := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)
	type setter func(*ledger, *change, *world.Event)
	approves := func(what, step string) setter {
		return func(_ *ledger, c *change, _ *world.Event) {
			c.file.Limits.approve, c.approvals = what, []approval{{began, step}}
		}
	}
	turns := map[string]setter{
		"the pause": func(g *ledger, _ *change, _ *world.Event) { g.pauses = []Span{{From: began}} },
		"the window": func(_ *ledger, c *change, _ *world.Event) {
			c.file.Limits.Window = Window{Opens: began.Add(week / 2), Length: time.Hour}
		},
		"the approval": approves("node", "config on demo-worker-b"),

		"since nobody has asked for it": func(g *ledger, _ *change, _ *world.Event) { g.recent = nil },
	}
	hasPod := map[string]setter{"the budget of its pod": func(_ *ledger, _ *change, e *world.Event) { e.Pod = true }}
	for _, tc := range []struct {
		by     string
		kinds  []world.Kind
		limits map[string]setter
	}{
		{byNode, append([]world.Kind{world.Cordoned, world.Evicted, world.Rebooted, world.Installed}, configKinds...), turns},
		{byGroup, []world.Kind{world.Cordoned, world.Evicted, world.Deleted}, turns},
		{byChange, []world.Kind{world.Cordoned, world.Evicted, world.MemberRemoved}, turns},
		{api.TypeRotateSecrets, []world.Kind{world.RolledOut}, map[string]setter{"the pause": turns["the pause"]}},
		{byNode, []world.Kind{world.Installed}, map[string]setter{"the approval": approves("stage", "machine configs")}},
		{byNode, configKinds, map[string]setter{"the approval": approves("stage", "Talos v1.13.5 to v1.13.9")}},
		{byNode, stoppingKinds, hasPod},
		{byGroup, stoppingKinds, hasPod},
		{byNode, []world.Kind{world.Evicted}, map[string]setter{
			"deleteEmptyDir: false": func(_ *ledger, c *change, e *world.Event) { c.file.Limits.keepsEmptyDirs, e.EmptyDir = true, true },
		}},
		{byGroup, []world.Kind{world.Evicted}, map[string]setter{"deleteEmptyDir: false": func(_ *ledger, _ *change, e *world.Event) { e.EmptyDir = true }}},
		{byGroup, []world.Kind{world.Deleted}, map[string]setter{
			"its local volumes":           func(_ *ledger, _ *change, e *world.Event) { e.Volumes = true },
			"the protection of survivors": func(g *ledger, _ *change, _ *world.Event) { g.survivors = []string{node} },
		}},
	} {
		for _, kind := range tc.kinds {
			judge := func(set setter) string {
				at := began.Add(time.Hour)
				c := &change{Span: Span{From: began}, file: File{Flavor: 1, Max: 3}, reboots: map[string]int{}}
				g := &ledger{recent: []*change{c}, machines: map[string]*history{node: {served: true, flavor: Flavors[0]}}}
				e := world.Event{At: at, Begun: at, Drained: at, Kind: kind, Machine: node, By: world.Caller{WorkflowType: tc.by}}
				set(g, c, &e)
				return g.judge(e)
			}
			if got := judge(func(*ledger, *change, *world.Event) {}); got != "" {
				t.Errorf("%s by %s without limits: %s", kind, tc.by, got)
			}
			for want, set := range tc.limits {
				if got := judge(set); got != want {
					t.Errorf("%s by %s: %q, want %q", kind, tc.by, got, want)
				}
			}
		}
	}
}
