package gitops

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

// The cluster has the control plane one and the worker node two. The machine three belongs to another.
func TestMissedParts(t *testing.T) {
	type edit func(*SpecAndPool)
	sysctl := func(name string, value int) []cluster.Source {
		return []cluster.Source{{Inline: fmt.Sprintf("machine: {sysctls: {%s: '%d'}}", name, value)}}
	}
	machines := func(change func(*cluster.PoolMachine), which ...int) edit {
		return func(s *SpecAndPool) {
			for _, i := range which {
				change(&s.Pool.Spec.Machines[i])
			}
		}
	}
	var (
		schematic = func(m *cluster.PoolMachine) { m.Schematic = "own" }
		installer = func(m *cluster.PoolMachine) { m.Installer = "example.com/own" }
		setsA     = func(m *cluster.PoolMachine) { m.Patches = sysctl("a", 9) }
		setsB     = func(m *cluster.PoolMachine) { m.Patches = sysctl("b", 9) }
		gateway   = func(m *cluster.PoolMachine) { m.Network = &cluster.PoolNetwork{Gateway: "10.0.0.1"} }

		nothing        edit = func(*SpecAndPool) {}
		extension      edit = func(s *SpecAndPool) { s.Spec.Talos.Extensions = []string{"zfs"} }
		groupExtension edit = func(s *SpecAndPool) { s.Spec.NodeGroups[0].Extensions = []string{"gpu"} }
		patch          edit = func(s *SpecAndPool) { s.Spec.Talos.Patches = sysctl("a", 1) }
		rolePatch      edit = func(s *SpecAndPool) { s.Spec.ControlPlane.Patches = sysctl("a", 2) }
		groupPatch     edit = func(s *SpecAndPool) { s.Spec.NodeGroups[0].Patches = sysctl("a", 3) }
		flavor         edit = func(s *SpecAndPool) { s.Spec.NodeGroups[0].Flavor = "large" }
		zone           edit = func(s *SpecAndPool) { s.Spec.NodeGroups[0].Zone = "b" }
		alternative    edit = func(s *SpecAndPool) {
			s.Spec.NodeGroups[0].Alternatives = []cluster.Alternative{{Flavor: "small", Zone: "a"}}
		}
	)
	both := func(a, b edit) edit { return func(s *SpecAndPool) { a(s); b(s) } }
	addon := func(name string) edit {
		return func(s *SpecAndPool) {
			s.Spec.Addons = []cluster.Addon{{Name: name, Rendered: cluster.Rendering{From: "new"}}}
		}
	}
	for name, c := range map[string]struct {
		has, change edit
		missed      int
	}{
		"an extension":                           {nothing, extension, 0},
		"that one machine overrides":             {machines(schematic, 0), extension, 0},
		"that all machines override":             {both(machines(schematic, 0), machines(installer, 1)), extension, 1},
		"that a machine and a group override":    {both(machines(schematic, 0), groupExtension), extension, 1},
		"a group's extension":                    {machines(schematic, 0), groupExtension, 0},
		"that its machine overrides":             {machines(installer, 1), groupExtension, 1},
		"a patch":                                {machines(setsB, 0, 1), patch, 0},
		"that all machines take back":            {machines(setsA, 0, 1), patch, 1},
		"that a role and a machine take back":    {both(rolePatch, machines(setsA, 1)), patch, 1},
		"a role's patch":                         {machines(setsA, 1), rolePatch, 0},
		"that its control plane takes back":      {machines(setsA, 0), rolePatch, 1},
		"a group's patch that is taken back":     {machines(setsA, 1), groupPatch, 1},
		"one of two edits":                       {machines(schematic, 0, 1), both(extension, patch), 1},
		"the same edit of all entries":           {nothing, machines(setsA, 0, 1, 2), 0},
		"the image of another's machine":         {nothing, machines(schematic, 2), 1},
		"its patch, beside one of an own":        {nothing, both(machines(setsA, 2), machines(setsB, 0)), 1},
		"a network that only that one is in":     {nothing, machines(gateway, 2), 1},
		"a flavor and a zone":                    {nothing, both(flavor, zone), 0},
		"while the former are an alternative":    {alternative, both(flavor, zone), 2},
		"an addon":                               {nothing, addon("shop"), 0},
		"an addon that is unhealthy":             {nothing, addon("sick"), 1},
		"an unhealthy addon that stays the same": {addon("sick"), patch, 0},
	} {
		of := func(edits ...edit) (s SpecAndPool) {
			s.Spec.NodeGroups = []cluster.NodeGroup{{Name: "worker", Flavor: "small", Zone: "a"}}
			s.Pool.Spec.Machines = []cluster.PoolMachine{{Name: "one"}, {Name: "two"}, {Name: "three"}}
			for _, e := range edits {
				e(&s)
			}
			return s
		}
		target := ChangeTarget{Nodes: map[string]string{"one": cluster.ControlPlaneGroup, "two": "worker"}, UnhealthyAddons: []string{"sick"}}
		got := MissedParts(of(c.has), of(c.has, c.change), target, func(d cluster.Source) decode.DocumentSettings {
			return decode.SettingsOfDocument([]byte(d.Inline))
		})
		if len(strings.Fields(got)) != c.missed {
			t.Errorf("%s: %q are missed, want %d", name, got, c.missed)
		}
	}
}

func TestAMissedPartProvesNothing(t *testing.T) {
	// story lets a0 miss a part from one minute to another, and the others always miss theirs.
	story := func(from, until int, others, want string) func(*testing.T, *modelFleet) {
		return func(t *testing.T, m *modelFleet) {
			m.clusters[1].missed, m.clusters[2].missed = others, others
			m.push("v1")
			for i := range 9 {
				if m.clusters[0].missed = ""; from <= i && i < until {
					m.clusters[0].missed = "image"
				}
				m.run(1)
			}
			m.wants(t, want)
			m.run(20)
			m.wants(t, "applied applied applied")
		}
	}
	const alone, together = "done changing canary", "done changing changing"
	runFleetStories(t, map[string]func(*testing.T, *modelFleet){
		"for clusters that get it":        story(0, 9, "", alone),
		"nor for those that miss another": story(0, 9, "patch", alone),
		"nor one that is missed once":     story(5, 6, "", alone),
		"except for those that miss it":   story(0, 9, "image patch", together),
		"unless that is after the soak":   story(7, 9, "", together),
	})
}
