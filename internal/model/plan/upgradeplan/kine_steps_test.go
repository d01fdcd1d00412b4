package upgradeplan

import (
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/plan"
)

func TestKineSteps(t *testing.T) {
	states := []KineNode{
		{Problem: "no answer"},
		{},
		{Serves: true},
		{Differs: true},
		{Differs: true, Serves: true},
		{Differs: true, Lost: true},
		{Differs: true, Lost: true, Serves: true},
	}
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.SliceOfN(rapid.SampledFrom(states), 1, 5).Draw(t, "nodes")
		byName, unproven, given := map[string]KineNode{}, map[string]bool{}, map[string]int{}
		for i := range nodes {
			name := strconv.Itoa(i)
			nodes[i].Node.Name = name
			if byName[name] = nodes[i]; nodes[i].Problem == "" && !nodes[i].Differs {
				unproven[name] = true
			}
		}
		steps := KineSteps(nodes)
		for i, s := range steps {
			n := byName[s.Node.Name]
			switch {
			case n.Problem != "":
				t.Fatalf("%+v waits for a silent node", s)
			case s.Reason == "":
			case n.Lost != (s.Reason == plan.ForOutage), n.Lost && slices.ContainsFunc(steps[:i], func(o KineStep) bool { return o.Reason != plan.ForOutage }):
				t.Fatalf("only lost nodes wait for no limit, and all of them: %+v", steps)
			case n.IsDown() && slices.ContainsFunc(steps[:i], func(o KineStep) bool { return o.Proves }):
				t.Fatalf("another node can keep the settings from %+v", n)
			case !n.IsDown() && len(unproven) > 0:
				t.Fatalf("%+v is changed while %v may not serve", n, unproven)
			default:
				given[s.Node.Name]++
				unproven[s.Node.Name] = true
			}
			if s.Proves {
				delete(unproven, s.Node.Name)
			}
		}
		for name, n := range byName {
			if n.Differs && (given[name] != 1 || unproven[name]) || !n.Differs && given[name] > 0 {
				t.Fatalf("%+v is changed %d times, unproven: %t", n, given[name], unproven[name])
			}
		}
	})
}
