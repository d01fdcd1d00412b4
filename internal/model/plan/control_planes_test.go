package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestNextControlPlane(t *testing.T) {
	old := func(c ControlPlane) ControlPlane { c.Former = true; return c }
	in := func(s ControlPlaneState, id string) ControlPlane { return ControlPlane{ID: id, State: s} }
	a, b, c, d := in(ControlPlaneServes, "a"), in(ControlPlaneServes, "b"), in(ControlPlaneServes, "c"), in(ControlPlaneServes, "d")
	for name, tc := range map[string]struct {
		all  []ControlPlane
		want int
		step ControlPlaneStep
		id   string
	}{
		"as wanted":                        {[]ControlPlane{a, b, c}, 3, ControlPlanesDone, ""},
		"their number is not known":        {nil, 3, ControlPlanesDone, ""},
		"the wanted number is not known":   {[]ControlPlane{a, b, c}, 0, ControlPlanesDone, ""},
		"one is missing":                   {[]ControlPlane{a, b}, 3, AddControlPlane, ""},
		"one is on its way":                {[]ControlPlane{a, in(ControlPlaneJoins, "b")}, 3, FinishControlPlane, "b"},
		"one that is too many may join":    {[]ControlPlane{a, in(ControlPlaneJoins, "b")}, 1, FinishControlPlane, "b"},
		"one has failed":                   {[]ControlPlane{a, in(ControlPlaneFailed, "b"), c}, 3, FinishControlPlane, "b"},
		"a failed one is too many":         {[]ControlPlane{a, in(ControlPlaneFailed, "b")}, 1, RemoveControlPlane, "b"},
		"a failed one has former settings": {[]ControlPlane{a, old(in(ControlPlaneFailed, "b")), c}, 3, RemoveControlPlane, "b"},
		"the only one has failed":          {[]ControlPlane{old(in(ControlPlaneFailed, "a"))}, 1, FinishControlPlane, "a"},
		"former settings":                  {[]ControlPlane{old(a), old(b), old(c)}, 3, AddControlPlane, ""},
		"the new one serves":               {[]ControlPlane{old(a), old(b), old(c), d}, 3, RemoveControlPlane, "a"},
		"two are too many":                 {[]ControlPlane{a, b, c}, 1, RemoveControlPlane, "a"},
	} {
		if step, id := NextControlPlane(tc.all, tc.want); step != tc.step || id != tc.id {
			t.Errorf("%s: %q %q, want %q %q", name, step, id, tc.step, tc.id)
		}
	}
}

// No file asks for fewer control planes than a stopped run has left.
func TestControlPlanesToKeep(t *testing.T) {
	for have, want := range map[string]map[int]int{ // by the recorded number
		"serves":                              {0: 0, 1: 1, 3: 3},
		"serves serves serves":                {0: 0, 1: 3, 3: 3, 5: 5},
		"serves serves serves serves":         {1: 4, 3: 4, 5: 5},
		"serves joins joins":                  {1: 3},
		"serves failed":                       {1: 1, 3: 3},
		"serves serves failed":                {1: 3, 3: 3},
		"serves serves serves failed":         {1: 3, 3: 3, 5: 5},
		"former serves":                       {1: 1},
		"serves serves left":                  {1: 3, 3: 3},
		"serves serves serves left":           {1: 3, 3: 3},
		"former serves serves":                {1: 3, 3: 3},
		"former former former serves":         {1: 3, 3: 3},
		"former serves serves serves":         {3: 3},
		"former former former failed":         {3: 3},
		"former former serves serves serves":  {3: 5, 5: 5},
		"serves serves serves serves serves ": {1: 5},
	} {
		var all []ControlPlane
		for _, state := range strings.Fields(have) {
			c := ControlPlane{State: ControlPlaneState(state)}
			if state == "former" || state == "left" {
				c = ControlPlane{State: ControlPlaneServes, Former: state == "former", LeftEtcd: state == "left"}
			}
			all = append(all, c)
		}
		for recorded, want := range want {
			if got := ControlPlanesToKeep(all, recorded); got != want {
				t.Errorf("%s, %d recorded: %d, want %d", have, recorded, got, want)
			}
		}
	}
}

func TestControlPlaneToRemove(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 1, 2, 3, minute, 0, 0, time.UTC) }
	all := []ControlPlane{
		{ID: "oldest", State: ControlPlaneServes, Zone: "z1", Since: at(1)},
		{ID: "leader", State: ControlPlaneServes, Zone: "z1", Since: at(4), Leader: true},
		{ID: "youngest", State: ControlPlaneServes, Zone: "z1", Since: at(3)},
		{ID: "crowded", State: ControlPlaneServes, Zone: "z2", Since: at(1)},
		{ID: "no VIP", State: ControlPlaneServes, LacksVIP: true, Zone: "z1", Since: at(1)},
		{ID: "down", State: ControlPlaneServes, NotReady: true, Zone: "z1", Since: at(1)},
		{ID: "former", State: ControlPlaneServes, Former: true, Zone: "z1", Since: at(1)},
		{ID: "failed", State: ControlPlaneFailed, Zone: "z1", Since: at(1)},
		{ID: "left", State: ControlPlaneServes, LeftEtcd: true, Zone: "z1", Since: at(1)},
	}
	var got []string
	for len(all) > 1 {
		id := ControlPlaneToRemove(all)
		got = append(got, id)
		all = slices.DeleteFunc(all, func(c ControlPlane) bool { return c.ID == id })
	}
	if want := []string{"left", "failed", "former", "down", "no VIP", "youngest", "oldest", "crowded"}; !slices.Equal(got, want) {
		t.Errorf("removed %v, want %v", got, want)
	}
}

// From any control planes to any others, each step leaves etcd its quorum, and the steps end. A machine may fail
// at any time before it serves.
func TestControlPlanesKeepQuorum(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zones := []string{"z1", "z2", "z3"}[:rapid.IntRange(1, 3).Draw(t, "zones")]
		var all []ControlPlane
		for i := range rapid.IntRange(1, 5).Draw(t, "had") {
			all = append(all, ControlPlane{
				ID: fmt.Sprint("old", i), State: ControlPlaneServes, Former: rapid.Bool().Draw(t, "former"), Zone: zones[i%len(zones)],
			})
		}
		had, want := len(all), rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "want")
		failures := rapid.IntRange(0, 3).Draw(t, "failures")
		voters := func() int {
			return len(slices.DeleteFunc(slices.Clone(all), func(c ControlPlane) bool { return c.State != ControlPlaneServes }))
		}
		for n := 0; ; n++ {
			step, id := NextControlPlane(all, want)
			i := slices.IndexFunc(all, func(c ControlPlane) bool { return c.ID == id })
			switch step {
			case ControlPlanesDone:
				if len(all) != want || slices.ContainsFunc(all, func(c ControlPlane) bool { return c.Former || c.State != ControlPlaneServes }) {
					t.Fatalf("it ends with %+v, want %d", all, want)
				}
				return
			case AddControlPlane:
				all = append(all, ControlPlane{ID: fmt.Sprint("new", n), State: ControlPlaneJoins, Zone: ZoneForControlPlane(zones, all)})
			case FinishControlPlane:
				all[i].State = ControlPlaneServes
				if failures > 0 {
					failures--
					all[i].State = ControlPlaneFailed
				}
			case RemoveControlPlane:
				if ok, why := QuorumAllowsLeaving(voters(), voters(), 0); !ok && all[i].State == ControlPlaneServes {
					t.Fatalf("removes %s of %+v: %s", id, all, why)
				}
				all = slices.Delete(all, i, i+1)
			}
			if most := max(had, want) + 1; len(all) > most || voters() < min(had, want) || n > 40 {
				t.Fatalf("after %d steps: %+v", n, all)
			}
		}
	})
}

func TestZoneForControlPlane(t *testing.T) {
	all := []ControlPlane{{Zone: "z1"}, {Zone: "z2", Former: true}, {Zone: "z3"}}
	if got := ZoneForControlPlane([]string{"z1", "z2", "z3"}, all); got != "z2" {
		t.Errorf("%q, want the zone of the one that goes", got)
	}
	if got := ZoneForControlPlane(nil, all); got != "" {
		t.Errorf("%q without zones", got)
	}
}

func TestEffectsOnControlPlanes(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*cluster.ControlPlane)
		want   string
	}{
		"more":            {func(c *cluster.ControlPlane) { c.Replicas = 5 }, "replicas create 2 "},
		"fewer":           {func(c *cluster.ControlPlane) { c.Replicas = 1 }, "replicas delete 2 "},
		"another flavor":  {func(c *cluster.ControlPlane) { c.Flavor = "flex-8-4" }, "flavor replace 3 "},
		"another disk":    {func(c *cluster.ControlPlane) { c.DiskGiB = 80 }, "diskGiB replace 3 "},
		"shared hosts":    {func(c *cluster.ControlPlane) { c.AntiAffinity = new(bool) }, "antiAffinity replace 3 "},
		"another zone":    {func(c *cluster.ControlPlane) { c.Zone = "rma1" }, "zone replace 3 "},
		"one more zone":   {func(c *cluster.ControlPlane) { c.Zones = []string{"lpg1", "rma1"} }, "zones replace - those beyond an even share of their zone"},
		"only other ones": {func(c *cluster.ControlPlane) { c.Zones = []string{"rma1", "rma2"} }, "zones replace 3 "},
	} {
		want := recordedSpec()
		tc.change(&want.ControlPlane)
		var got []string
		for _, c := range ChangedFields(recordedSpec(), want, map[string]int{cluster.ControlPlaneGroup: 3}) {
			n := "-"
			if c.Machines != nil {
				n = valueText(c.Machines)
			}
			got = append(got, strings.TrimPrefix(c.Field, "spec.controlPlane.")+" "+string(c.Effect)+" "+n+" "+c.Note)
		}
		if !slices.Equal(got, []string{tc.want}) {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
	was, want := recordedSpec(), recordedSpec()
	was.ControlPlane.Zones, want.ControlPlane.Zones = []string{"a", "b", "c"}, []string{"a", "b"}
	got := ChangedFields(was, want, map[string]int{cluster.ControlPlaneGroup: 3})
	if len(got) != 1 || got[0].Effect != EffectReplace || got[0].Machines != nil || got[0].Note != "those in c, and those beyond an even share of their zone" {
		t.Errorf("one zone less: %+v", got)
	}
}
