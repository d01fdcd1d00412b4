package upgradeplan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/plan"
)

// triple reads a release without the code under test.
func triple(t *rapid.T, s string) [3]int {
	var v [3]int
	if s[0] != 'v' {
		s = "v" + s
	}
	if _, err := fmt.Sscanf(s, "v%d.%d.%d", &v[0], &v[1], &v[2]); err != nil {
		t.Fatalf("%q: %v", s, err)
	}
	return v
}

func ruleOf(t *rapid.T, rules plan.VersionRules, talos string) *plan.TalosRule {
	v := triple(t, talos)
	for i, r := range rules.Talos {
		if r.Minor == fmt.Sprintf("%d.%d", v[0], v[1]) {
			return &rules.Talos[i]
		}
	}
	return nil
}

func between(t *rapid.T, version, from, below string) bool {
	v, a, b := triple(t, version), triple(t, from), triple(t, below)
	return slices.Compare(v[:], a[:]) >= 0 && slices.Compare(v[:], b[:]) < 0
}

func runs(t *rapid.T, rules plan.VersionRules, talos, kubernetes string) bool {
	r := ruleOf(t, rules, talos)
	return r != nil && between(t, kubernetes, r.KubernetesFrom, r.KubernetesBelow)
}

func takes(t *rapid.T, rules plan.VersionRules, talos, host string) bool {
	r := ruleOf(t, rules, talos)
	return r != nil && between(t, host, r.HostFrom, r.HostBelow)
}

// worlds draws rules that are like the real ones, or stranger: narrow and
// shifted ranges, patches in bounds, unknown minors and releases.
func worlds() *rapid.Generator[plan.VersionRules] {
	return rapid.Custom(func(t *rapid.T) plan.VersionRules {
		var v plan.VersionRules
		shift := rapid.IntRange(18, 20).Draw(t, "shift")
		for m := 8; m <= 14; m++ {
			if rapid.IntRange(0, 19).Draw(t, "rule") < 19 {
				from := m + shift + rapid.IntRange(-1, 2).Draw(t, "from")
				host := m - rapid.IntRange(1, 3).Draw(t, "skip")
				v.Talos = append(v.Talos, plan.TalosRule{
					Minor:           fmt.Sprintf("1.%d", m),
					KubernetesFrom:  fmt.Sprintf("1.%d.%d", from, rapid.SampledFrom([]int{0, 0, 0, 2}).Draw(t, "patch")),
					KubernetesBelow: fmt.Sprintf("1.%d.99", from+rapid.IntRange(1, 5).Draw(t, "width")),
					HostFrom:        fmt.Sprintf("1.%d.%d", host, rapid.SampledFrom([]int{0, 0, 3}).Draw(t, "patch")), HostBelow: fmt.Sprintf("1.%d.0", m+2),
				})
			}
			for range (11 - rapid.IntRange(0, 9).Draw(t, "releases")) / 3 {
				v.TalosReleases = append(v.TalosReleases, fmt.Sprintf("v1.%d.%d", m, rapid.IntRange(0, 11).Draw(t, "patch")))
			}
		}
		for m := 26; m <= 40; m++ {
			for range (9 - rapid.IntRange(0, 8).Draw(t, "releases")) / 2 {
				v.KubernetesReleases = append(v.KubernetesReleases, fmt.Sprintf("v1.%d.%d", m, rapid.IntRange(0, 11).Draw(t, "patch")))
			}
		}
		if rapid.Bool().Draw(t, "bounded") {
			v.KubernetesMax = fmt.Sprintf("1.%d", rapid.IntRange(30, 40).Draw(t, "max"))
		}
		return v
	})
}

func schematics() *rapid.Generator[string] { return rapid.SampledFrom([]string{"s1", "s2"}) }

func states() *rapid.Generator[plan.Versions] {
	return rapid.Custom(func(t *rapid.T) plan.Versions {
		m := rapid.IntRange(8, 14).Draw(t, "minor")
		return plan.Versions{
			Talos:      fmt.Sprintf("v1.%d.%d", m, rapid.IntRange(0, 12).Draw(t, "patch")),
			Kubernetes: fmt.Sprintf("v1.%d.%d", m+rapid.IntRange(18, 22).Draw(t, "kubernetes"), rapid.IntRange(0, 12).Draw(t, "patch")),
			Schematic:  schematics().Draw(t, "schematic"),
		}
	})
}

// wanted draws what may be asked for in a state: mostly something newer.
func wanted(from plan.Versions) *rapid.Generator[plan.Versions] {
	return rapid.Custom(func(t *rapid.T) plan.Versions {
		// Small numbers are drawn more often, so what is of interest comes first.
		higher := func(version, label string) string {
			v := triple(t, version)
			if n := rapid.SampledFrom([]int{1, 0, 2, 3, 4, 5, -1}).Draw(t, label); n != 0 {
				return fmt.Sprintf("v1.%d.%d", min(v[1]+n, 40), rapid.IntRange(0, 12).Draw(t, "patch"))
			}
			return version
		}
		return plan.Versions{
			Talos: higher(from.Talos, "talos"), Kubernetes: higher(from.Kubernetes, "kubernetes"),
			Schematic: schematics().Draw(t, "schematic"),
		}
	})
}

// leastTalosSteps searches all orders without the code under test; -1 when there
// is none.
func leastTalosSteps(t *rapid.T, from, to plan.Versions, rules plan.VersionRules) int {
	best := func(releases []string, major, minor int) string {
		found := ""
		for _, r := range releases {
			if v := triple(t, r); v[0] == major && v[1] == minor {
				if w := [3]int{}; found == "" || func() bool { w = triple(t, found); return slices.Compare(v[:], w[:]) > 0 }() {
					found = r
				}
			}
		}
		return found
	}
	a, b := triple(t, from.Talos), triple(t, to.Talos)
	var between []string
	for m := a[1]; m < b[1]; m++ {
		if v := best(rules.TalosReleases, 1, m); v != "" && ruleOf(t, rules, v) != nil {
			between = append(between, v)
		}
	}
	var search func(at plan.Versions) int
	known := map[plan.Versions]int{}
	search = func(at plan.Versions) int {
		if at.Talos == to.Talos && at.Kubernetes == to.Kubernetes {
			return 0
		}
		if n, ok := known[at]; ok {
			return n
		}
		least := -1
		try := func(next plan.Versions, cost int) {
			if !runs(t, rules, next.Talos, next.Kubernetes) {
				return
			}
			if n := search(next); n >= 0 && (least < 0 || n+cost < least) {
				least = n + cost
			}
		}
		v, k, end := triple(t, at.Talos), triple(t, at.Kubernetes), triple(t, to.Kubernetes)
		for _, next := range append(slices.Clone(between), to.Talos) {
			if w := triple(t, next); slices.Compare(w[:], v[:]) > 0 && takes(t, rules, next, at.Talos) {
				try(plan.Versions{Talos: next, Kubernetes: at.Kubernetes}, 1)
			}
		}
		switch {
		case at.Kubernetes == to.Kubernetes:
		case end[1]-k[1] <= 1:
			try(plan.Versions{Talos: at.Talos, Kubernetes: to.Kubernetes}, 0)
		default:
			if next := best(rules.KubernetesReleases, 1, k[1]+1); next != "" {
				try(plan.Versions{Talos: at.Talos, Kubernetes: next}, 0)
			}
		}
		known[at] = least
		return least
	}
	return search(plan.Versions{Talos: from.Talos, Kubernetes: from.Kubernetes})
}

// Every plan leads from what runs to what is wanted by steps of which each is
// allowed and ends in a supported pair; it takes no more restarts than needed,
// and there is a plan whenever there is a way.
func TestPlanStagesSupported(t *testing.T) {
	planned := 0
	rapid.Check(t, func(t *rapid.T) {
		rules := worlds().Draw(t, "rules")
		for range 20 {
			if checkStages(t, rules) {
				planned++
			}
		}
	})
	if planned == 0 {
		t.Fatal("no plan was made at all")
	}
}

// checkStages tells whether there was a plan that changes a version.
func checkStages(t *rapid.T, rules plan.VersionRules) bool {
	from := states().Draw(t, "from")
	to := wanted(from).Draw(t, "to")
	config := rapid.Bool().Draw(t, "config")
	stages, refusals := PlanStages(from, to, config, rules)
	if again, refused := PlanStages(from, to, config, rules); !cmp.Equal(stages, again) || !cmp.Equal(refusals, refused) {
		t.Fatal("the same question has two answers")
	}
	a, b := triple(t, from.Talos), triple(t, to.Talos)
	c, d := triple(t, from.Kubernetes), triple(t, to.Kubernetes)
	backwards := slices.Compare(a[:], b[:]) > 0 || slices.Compare(c[:], d[:]) > 0
	if len(refusals) > 0 {
		if len(stages) > 0 {
			t.Fatal("stages in spite of refusals")
		}
		for _, r := range refusals {
			if r.Reason == "" || r.Kind == "" || r.Field != "talos" && r.Field != "kubernetes" {
				t.Fatalf("refused without a reason: %+v", r)
			}
		}
		unknown := slices.ContainsFunc(refusals, func(r plan.Refusal) bool { return r.Kind == plan.RefusedUnknown })
		if !backwards && !unknown && leastTalosSteps(t, from, to, rules) >= 0 {
			t.Fatalf("refused although there is a way: %v", refusals)
		}
		return false
	}
	if backwards {
		t.Fatalf("goes back: %v", lines(stages))
	}
	at, talosStages, schematics := from, 0, 0
	for i, l := range stages {
		if l.From != at {
			t.Fatalf("stage %d begins at %v, not %v", i, l.From, at)
		}
		v, k, w, n := triple(t, at.Talos), triple(t, at.Kubernetes), triple(t, l.To.Talos), triple(t, l.To.Kubernetes)
		if at.Schematic != l.To.Schematic {
			schematics++
		}
		switch l.Kind {
		case StageTalos:
			if v != w {
				talosStages++
				if slices.Compare(w[:], v[:]) < 0 || !takes(t, rules, l.To.Talos, at.Talos) {
					t.Fatalf("%s does not take %s", l.To.Talos, at.Talos)
				}
			} else if at.Schematic == l.To.Schematic {
				t.Fatalf("stage %d changes nothing", i)
			}
			if k != n {
				t.Fatalf("stage %d changes two things", i)
			}
		case StageKubernetes:
			if v != w || at.Schematic != l.To.Schematic {
				t.Fatalf("stage %d changes two things", i)
			}
			if slices.Compare(n[:], k[:]) <= 0 || n[0] != k[0] || n[1] > k[1]+1 {
				t.Fatalf("from %s to %s in one step", at.Kubernetes, l.To.Kubernetes)
			}
		case StageConfig:
			if i != len(stages)-1 || l.To != at {
				t.Fatal("configs are not the last, or change versions")
			}
		}
		if (v != w || k != n) && !runs(t, rules, l.To.Talos, l.To.Kubernetes) {
			t.Fatalf("stage %d ends at Talos %s with Kubernetes %s, which is not supported", i, l.To.Talos, l.To.Kubernetes)
		}
		at = l.To
	}
	if at != to {
		t.Fatalf("ends at %v instead of %v", at, to)
	}
	if schematics > 1 {
		t.Fatal("the schematic changes more than once")
	}
	if stages, refusals := PlanStages(to, to, false, rules); len(stages)+len(refusals) > 0 {
		t.Fatalf("what is reached needs %v, %v", stages, refusals)
	}
	if from.Talos == to.Talos && from.Kubernetes == to.Kubernetes {
		return false
	}
	if least := leastTalosSteps(t, from, to, rules); talosStages != least {
		t.Fatalf("%d steps of Talos where %d do", talosStages, least)
	}
	return true
}
