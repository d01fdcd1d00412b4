package preview

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// A group that was not asked, or does not answer, never makes a reboot look harmless.
func TestAnotherImageInAPool(t *testing.T) {
	const entries, sure = "changes a", "changes a; another image for a"
	had := cluster.Pool{}
	had.Spec.Machines = []cluster.PoolMachine{{Name: "a"}, {Name: "b"}}
	gets := had
	gets.Spec.Machines = []cluster.PoolMachine{{Name: "a", Installer: "registry.example/board"}, {Name: "b"}}
	members := func(name string) map[string]map[string]string {
		return map[string]map[string]string{"web": {name: "192.0.2.1"}}
	}
	for name, tc := range map[string]struct {
		group   string
		seen    Observed
		effect  plan.Effect
		note    string
		counted bool
	}{
		"a node":              {"web", Observed{Addresses: members("a")}, plan.EffectReboot, sure, true},
		"a former node":       {"web", Observed{Addresses: members("b")}, plan.EffectNow, entries, false},
		"no answer":           {"web", Observed{}, plan.EffectReboot, sure + ", if still in the cluster", false},
		"only the size":       {"web", Observed{Sizes: map[string]int{"web": 1}}, plan.EffectReboot, sure + ", if still in the cluster", false},
		"a control plane":     {cluster.ControlPlaneGroup, Observed{}, plan.EffectReboot, sure + ", if still in the cluster", false},
		"an empty group":      {"web", Observed{Sizes: map[string]int{"web": 0}}, plan.EffectNow, entries, false},
		"a group of the past": {"db", Observed{}, plan.EffectNow, entries, false},
	} {
		t.Run(name, func(t *testing.T) {
			rec := cluster.Record{Spec: specOf(1, cluster.NodeGroup{Name: "web", Max: 3}), Nodes: map[string]cluster.NodeRecord{"a": {Group: tc.group}}}
			rec.Pinned.TalosVersion = "v1.13.0"
			p := Preview{Changes: []plan.FieldChange{{SettingChange: plan.SettingChange{Field: cluster.PoolField}}}}
			tc.seen.Had, tc.seen.Gets = &had, &gets
			p.explainPool(rec, tc.seen)
			if c := p.Changes[0]; c.Effect != tc.effect || c.Note != tc.note || (c.Machines != nil) != tc.counted {
				t.Errorf("got %+v, want the effect %s and the note %q", c, tc.effect, tc.note)
			}
		})
	}
}
