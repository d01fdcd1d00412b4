package upgradeplan

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// versionGrid has the versions of Talos and Kubernetes between the running and the wanted ones, both
// ascending. A path goes from the first pair of versions to the last.
type versionGrid struct {
	rules      plan.VersionRules
	talos      []string
	kubernetes []string
}

// versionPair has the indices of a version of Talos and of one of Kubernetes.
type versionPair struct{ talos, kubernetes int }

// newGrid takes the latest known patch of each minor in between. The latest patch of the running
// minor of Talos is one of them, since the next minor may require it.
func newGrid(from, to plan.Versions, rules plan.VersionRules) versionGrid {
	g := versionGrid{rules: rules, talos: []string{from.Talos}, kubernetes: []string{from.Kubernetes}}
	if from.Talos != to.Talos {
		a, _ := cluster.ParseVersion(from.Talos)
		b, _ := cluster.ParseVersion(to.Talos)
		for m := a.Minor; a.Major == b.Major && m < b.Minor; m++ {
			v := plan.Latest(rules.TalosReleases, plan.MinorLine{Major: a.Major, Minor: m})
			if _, known := rules.Rule(v); known && plan.Newer(v, from.Talos) {
				g.talos = append(g.talos, v)
			}
		}
		g.talos = append(g.talos, to.Talos)
	}
	if from.Kubernetes != to.Kubernetes {
		a, _ := cluster.ParseVersion(from.Kubernetes)
		b, _ := cluster.ParseVersion(to.Kubernetes)
		for m := a.Minor + 1; m < b.Minor; m++ {
			g.kubernetes = append(g.kubernetes, plan.Latest(rules.KubernetesReleases, plan.MinorLine{Major: a.Major, Minor: m}))
		}
		g.kubernetes = append(g.kubernetes, to.Kubernetes)
	}
	return g
}

// supports reports whether a Talos runs a Kubernetes.
func (g versionGrid) supports(talos, kubernetes int) bool {
	ok, _ := g.rules.SupportsKubernetes(g.talos[talos], g.kubernetes[kubernetes])
	return ok
}

// installable reports whether a node with one Talos can be upgraded to another.
func (g versionGrid) installable(from, to int) bool {
	ok, _ := g.rules.UpgradeableFrom(g.talos[to], g.talos[from])
	return ok
}

// nextSteps lists the pairs that one step leads to: of Talos before Kubernetes, the newest first. Each
// is supported; the pair at which it begins need not be.
func (g versionGrid) nextSteps(at versionPair) []versionPair {
	var out []versionPair
	for t := len(g.talos) - 1; t > at.talos; t-- {
		if g.installable(at.talos, t) && g.supports(t, at.kubernetes) {
			out = append(out, versionPair{t, at.kubernetes})
		}
	}
	if k := at.kubernetes + 1; k < len(g.kubernetes) && g.supports(at.talos, k) {
		out = append(out, versionPair{at.talos, k})
	}
	return out
}

func (g versionGrid) last() versionPair { return versionPair{len(g.talos) - 1, len(g.kubernetes) - 1} }

// path returns the path with the fewest steps of Talos, since each of them restarts every node. The
// number of Kubernetes' steps is the same on all paths.
func (g versionGrid) path() ([]versionPair, bool) {
	const never = 1 << 20
	steps := make([][]int, len(g.talos))
	best := make([][]versionPair, len(g.talos))
	for t := len(g.talos) - 1; t >= 0; t-- {
		steps[t], best[t] = make([]int, len(g.kubernetes)), make([]versionPair, len(g.kubernetes))
		for k := len(g.kubernetes) - 1; k >= 0; k-- {
			if (versionPair{t, k}) == g.last() {
				continue
			}
			steps[t][k] = never
			for _, n := range g.nextSteps(versionPair{t, k}) {
				if c := 1 + steps[n.talos][n.kubernetes]; c < steps[t][k] {
					steps[t][k], best[t][k] = c, n
				}
			}
		}
	}
	if steps[0][0] >= never {
		return nil, false
	}
	var out []versionPair
	for at := (versionPair{}); at != g.last(); {
		at = best[at.talos][at.kubernetes]
		out = append(out, at)
	}
	return out, true
}

// reason says why a step is needed, or why it comes in this order.
func (g versionGrid) reason(before []versionPair, step versionPair) string {
	at, last := versionPair{}, g.last()
	if len(before) > 0 {
		at = before[len(before)-1]
	}
	if step.talos == at.talos {
		var why []string
		if last.kubernetes > 1 {
			why = append(why, "Kubernetes is upgraded one minor at a time")
		}
		if step.talos < last.talos && !g.supports(last.talos, at.kubernetes) {
			why = append(why, fmt.Sprintf("Talos %s no longer supports Kubernetes %s", g.talos[last.talos], g.kubernetes[at.kubernetes]))
		}
		return strings.Join(why, "; ")
	}
	if step.talos < last.talos {
		if !g.installable(at.talos, last.talos) {
			return fmt.Sprintf("%s, so %s is upgraded to %s first, the latest known patch of its minor",
				g.rules.Hosts(g.talos[last.talos]), g.talos[at.talos], g.talos[step.talos])
		}
		return fmt.Sprintf("Talos %[1]s does not support Kubernetes %[2]s, and Talos %[3]s does not support the versions that %[1]s does", g.talos[last.talos],
			g.kubernetes[at.kubernetes], g.talos[at.talos])
	}
	for k := at.kubernetes + 1; k <= last.kubernetes; k++ {
		if !g.supports(at.talos, k) {
			return fmt.Sprintf("Talos %s does not support Kubernetes %s yet", g.talos[at.talos], g.kubernetes[k])
		}
	}
	if step.kubernetes < last.kubernetes {
		return "Talos is upgraded before Kubernetes where both orders are supported"
	}
	return ""
}

// noPath says why there is no path from the running versions to the wanted ones.
func (g versionGrid) noPath() plan.Refusal {
	last := g.last()
	field := "talos"
	if last.kubernetes > 0 {
		field = "kubernetes"
	}
	if !g.supports(last.talos, last.kubernetes) {
		return plan.Refusal{Field: field, Kind: plan.RefusedUnsupported, Reason: fmt.Sprintf("Talos %s does not support Kubernetes %s; it supports %s",
			g.talos[last.talos], g.kubernetes[last.kubernetes], g.kubernetesRange(last.talos))}
	}
	if r, broken := g.noTalosPath(); broken {
		return r
	}
	at := g.farthest()
	var why []string
	for t := at.talos + 1; t <= last.talos; t++ {
		if !g.installable(at.talos, t) {
			why = append(why, g.rules.Hosts(g.talos[t]))
		} else if !g.supports(t, at.kubernetes) {
			why = append(why, fmt.Sprintf("Talos %s supports Kubernetes %s", g.talos[t], g.kubernetesRange(t)))
		}
	}
	if k := at.kubernetes + 1; k <= last.kubernetes && !g.supports(at.talos, k) {
		why = append(why, fmt.Sprintf("the next Kubernetes is %s, and Talos %s supports %s", g.kubernetes[k], g.talos[at.talos], g.kubernetesRange(at.talos)))
	}
	return plan.Refusal{Field: field, Kind: plan.RefusedUnsupported, Reason: fmt.Sprintf("there is no supported upgrade from Talos %s with Kubernetes %s: %s",
		g.talos[at.talos], g.kubernetes[at.kubernetes], strings.Join(why, "; "))}
}

// noTalosPath says why Talos cannot be upgraded, whichever Kubernetes runs; false when it can.
func (g versionGrid) noTalosPath() (plan.Refusal, bool) {
	reached := make([]bool, len(g.talos))
	reached[0] = true
	far := 0
	for t := range g.talos {
		for from := range t {
			reached[t] = reached[t] || reached[from] && g.installable(from, t)
		}
		if reached[t] {
			far = t
		}
	}
	last := len(g.talos) - 1
	if reached[last] {
		return plan.Refusal{}, false
	}
	r := plan.Refusal{
		Field: "talos", Kind: plan.RefusedUnsupported,
		Reason: fmt.Sprintf("%s, and %s cannot be upgraded to that", g.rules.Hosts(g.talos[last]), g.talos[far]),
	}
	a, _ := cluster.ParseVersion(g.talos[far])
	b, _ := cluster.ParseVersion(g.talos[last])
	for m := a.Minor + 1; m < b.Minor; m++ {
		if line := (plan.MinorLine{Major: a.Major, Minor: m}); plan.Latest(g.rules.TalosReleases, line) == "" {
			r.Kind = plan.RefusedUnknown
			r.Reason += fmt.Sprintf("; this Ichor knows no release of %s: upgrade to one of them first", line)
			break
		}
	}
	return r, true
}

// farthest returns the pair nearest to the wanted versions that a path leads to.
func (g versionGrid) farthest() versionPair {
	seen := make([][]bool, len(g.talos))
	for t := range seen {
		seen[t] = make([]bool, len(g.kubernetes))
	}
	seen[0][0] = true
	best := versionPair{}
	for t := range g.talos {
		for k := range g.kubernetes {
			if !seen[t][k] {
				continue
			}
			if t+k >= best.talos+best.kubernetes {
				best = versionPair{t, k}
			}
			for _, n := range g.nextSteps(versionPair{t, k}) {
				seen[n.talos][n.kubernetes] = true
			}
		}
	}
	return best
}

// kubernetesRange says which versions of Kubernetes a Talos supports.
func (g versionGrid) kubernetesRange(talos int) string {
	rule, _ := g.rules.Rule(g.talos[talos])
	return shown(rule.KubernetesFrom) + " to below " + shown(rule.KubernetesBelow)
}
