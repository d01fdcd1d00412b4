package upgradeplan

import (
	"cmp"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// The versions that clusters begin with and are asked for. v1.35.9 is newer than all patches that the rules know.
var (
	someTalos      = []string{"v1.11.2", "v1.12.7", "v1.13.0", "v1.13.9", "v1.14.1"}
	someKubernetes = []string{"v1.31.1", "v1.32.0", "v1.33.1", "v1.34.2", "v1.35.4", "v1.35.9", "v1.36.3"}
)

// releaseFacts answers questions about versions from tables, without the code under test.
type releaseFacts struct {
	rules     plan.VersionRules
	rank      map[string]int // 100 for each minor, 1 for each patch
	supported map[[2]string]bool
	// numbers are generators, which cost more to make than to use.
	numbers [41]*rapid.Generator[int]
}

func newReleaseFacts(t *rapid.T) *releaseFacts {
	f := &releaseFacts{rules: rulesNow(), rank: map[string]int{}, supported: map[[2]string]bool{}}
	f.rules.TalosReleases = []string{"v1.11.5", "v1.12.7", "v1.13.9", "v1.14.1"}
	f.rules.KubernetesReleases = []string{"v1.32.9", "v1.33.5", "v1.34.10", "v1.35.4", "v1.36.3"}
	for _, talos := range slices.Concat(someTalos, f.rules.TalosReleases) {
		for _, kubernetes := range slices.Concat(someKubernetes, f.rules.KubernetesReleases) {
			a, b := triple(t, talos), triple(t, kubernetes)
			f.rank[talos], f.rank[kubernetes] = 100*a[1]+a[2], 100*b[1]+b[2]
			f.supported[[2]string{talos, kubernetes}] = runs(t, f.rules, talos, kubernetes)
		}
	}
	return f
}

func (f *releaseFacts) below(a, b string) bool { return a != b && f.rank[a] < f.rank[b] }

func (f *releaseFacts) runs(talos, kubernetes string) bool {
	return f.supported[[2]string{talos, kubernetes}]
}

// lag is by how many minors a kubelet is older than a version of Kubernetes.
func (f *releaseFacts) lag(n UpgradeNode, kubernetes string) int {
	return f.rank[kubernetes]/100 - f.rank[n.Kubelet]/100
}

// fleet is a cluster and its record, which upgrades change in the order of RollingUpgrade. Each change checks that no
// version goes down.
type fleet struct {
	*releaseFacts
	t     *rapid.T
	rec   cluster.Record
	nodes []UpgradeNode
	// data is the newest API server that an upgrade has seen or started.
	data string
	// tidy says that only Ichor has set versions, so that the record is behind no node.
	tidy bool
	// steps is how many changes are made until the upgrade is cancelled.
	steps int
}

// draw returns a number below n.
func (f *fleet) draw(n int, label string) int {
	if f.numbers[n] == nil {
		f.numbers[n] = rapid.IntRange(0, n-1)
	}
	return f.numbers[n].Draw(f.t, label)
}

// pair draws supported versions, mostly not older than some.
func (f *fleet) pair(least plan.Versions) plan.Versions {
	from := func(all []string, least, label string) string {
		if f.draw(8, "may be older") < 7 {
			all = all[slices.IndexFunc(all, func(v string) bool { return !f.below(v, least) }):]
		}
		return all[f.draw(len(all), label)]
	}
	v := plan.Versions{
		Talos: from(someTalos, least.Talos, "talos"), Schematic: []string{"s1", "s2"}[f.draw(2, "schematic")],
		Kubernetes: from(someKubernetes, least.Kubernetes, "kubernetes"),
	}
	if !f.runs(v.Talos, v.Kubernetes) {
		v.Talos = "v1.13.9" // it runs all of them
	}
	return v
}

// populate draws a record and nodes that all have the same versions, or each version of one of two states.
func (f *fleet) populate() {
	a := f.pair(plan.Versions{})
	b := a
	if f.tidy = f.draw(2, "mixed") == 0; !f.tidy {
		b = f.pair(a)
	}
	pick := func() plan.Versions {
		if f.tidy || f.draw(2, "second") == 0 {
			return a
		}
		return b
	}
	f.pin(pick())
	planes := 1 + 2*f.draw(2, "planes")
	for i := range planes + f.draw(4, "workers") {
		name := "n" + string(rune('0'+i))
		n := UpgradeNode{
			Machine: name, Name: name, Group: "cp", Role: cluster.RoleControlPlane, Ready: true, NodeReady: true, Leader: i == 0,
			Talos: pick().Talos, Schematic: pick().Schematic, Kubelet: pick().Kubernetes,
		}
		if i < planes {
			n.APIServer, n.ControllerManager, n.Scheduler = pick().Kubernetes, pick().Kubernetes, pick().Kubernetes
		} else {
			n.Group, n.Role = []string{"g0", "g1"}[i%2], cluster.RoleWorker
		}
		f.nodes = append(f.nodes, n)
	}
}

func (f *fleet) recorded() plan.Versions {
	return plan.Versions{Talos: f.rec.Pinned.TalosVersion, Schematic: f.rec.Pinned.Schematic, Kubernetes: f.rec.Pinned.KubernetesVersion}
}

func (f *fleet) pin(v plan.Versions) {
	f.rec.Pinned = cluster.Pinned{TalosVersion: v.Talos, Schematic: v.Schematic, KubernetesVersion: v.Kubernetes}
	f.rec.VersionsAhead = VersionsAhead(f.rec, cluster.Components{})
}

// step reports whether the upgrade goes on.
func (f *fleet) step() bool {
	f.steps--
	return f.steps >= 0
}

// commit records versions. Only a Talos that no node runs gives way, and only to the wanted one.
func (f *fleet) commit(v, goal plan.Versions) {
	if !f.step() {
		return
	}
	was := f.recorded()
	inUse := slices.ContainsFunc(f.nodes, func(n UpgradeNode) bool { return f.below(v.Talos, n.Talos) })
	switch {
	case f.below(v.Kubernetes, was.Kubernetes), f.below(v.Talos, was.Talos) && (inUse || v.Talos != goal.Talos):
		f.t.Fatalf("the record goes down from %v to %v", was, v)
	case v.Schematic != was.Schematic && v.Schematic != goal.Schematic:
		f.t.Fatalf("the record gets the schematic of a node: %v after %v", v, was)
	case f.tidy && !f.runs(v.Talos, v.Kubernetes):
		f.t.Fatalf("the record has %v, which is not supported", v)
	}
	for _, n := range f.nodes {
		if n.Role == cluster.RoleControlPlane && f.below(n.APIServer, v.Kubernetes) && v.Kubernetes != was.Kubernetes {
			f.t.Fatalf("new kubelets are %s, and %s has the API server %s", v.Kubernetes, n.Name, n.APIServer)
		}
	}
	f.pin(v)
}

// set changes a node, or replaces its machine.
func (f *fleet) set(i int, next UpgradeNode) {
	was := f.nodes[i]
	for _, v := range [][2]string{
		{was.Talos, next.Talos},
		{was.Kubelet, next.Kubelet},
		{was.APIServer, next.APIServer},
		{was.ControllerManager, next.ControllerManager},
		{was.Scheduler, next.Scheduler},
	} {
		if f.below(v[1], v[0]) {
			f.t.Fatalf("%s goes down from %s to %s:\n%+v\n%+v", was.Name, v[0], v[1], was, next)
		}
	}
	if f.runs(was.Talos, was.Kubelet) && !f.runs(next.Talos, next.Kubelet) {
		f.t.Fatalf("%s is left with Talos %s and Kubernetes %s", was.Name, next.Talos, next.Kubelet)
	}
	f.nodes[i] = next
}

// configured returns a node with the config for a version, in which some components have others.
func configured(n UpgradeNode, version string, c cluster.Components) UpgradeNode {
	n.Kubelet, n.ConfigSHA256 = cmp.Or(c.Kubelet, version), n.WantSHA256
	if n.Role == cluster.RoleControlPlane {
		n.APIServer, n.ControllerManager, n.Scheduler = cmp.Or(c.APIServer, version), cmp.Or(c.ControllerManager, version), cmp.Or(c.Scheduler, version)
	}
	return n
}

// note tells the record what a node runs.
func (f *fleet) note(n UpgradeNode) {
	if n.Role != cluster.RoleControlPlane {
		return
	}
	f.rec.VersionsAhead = VersionsAhead(f.rec, n.Components())
	if f.below(f.data, n.APIServer) {
		f.data = n.APIServer
	}
}

// fresh returns the node of a new machine in place of another.
func (f *fleet) fresh(n UpgradeNode) UpgradeNode {
	n = configured(n, f.rec.Pinned.KubernetesVersion, NewMachineVersions(f.rec, n.Role))
	n.Talos, n.Schematic, n.Former = f.rec.Pinned.TalosVersion, f.rec.Pinned.Schematic, false
	if n.Role == cluster.RoleControlPlane && f.below(n.APIServer, f.data) {
		f.t.Fatalf("a new control plane starts the API server %s on data of %s", n.APIServer, f.data)
	}
	return n
}

// attempt is one upgrade.
type attempt struct {
	goal     plan.Versions
	config   bool
	surge    bool
	skipped  string
	strategy UpgradeStrategy
}

func (f *fleet) plan(a attempt, nodes []UpgradeNode) UpgradePlan {
	return PlanUpgrade(f.recorded(), a.goal, nodes, a.config, f.rules, a.strategy)
}

// roll does one kind of work on the nodes that need it. component is empty unless it is a stage of Kubernetes.
func (f *fleet) roll(a attempt, s StagePlan, component string) {
	for i, n := range f.nodes {
		needs := component == "" && NeedsStage(n, s.Stage) || component != "" && ComponentOutdated(n, component, s.To.Kubernetes)
		if !needs || n.Name == a.skipped || s.Kind != StageMachines && LeavesOut(n, a.goal.Kubernetes) || !f.step() {
			continue
		}
		switch {
		case !slices.ContainsFunc(s.Nodes, func(o RolloutNode) bool { return o.Name == n.Name }):
			f.t.Fatalf("%s needs %s, and the plan does not say so", n.Name, line(s.Stage))
		case n.Former && s.Kind != StageMachines && f.lag(n, a.goal.Kubernetes) <= 3:
			f.t.Fatalf("%s disturbs %s, which is replaced later", line(s.Stage), n.Name)
		case s.Kind == StageMachines, a.surge && n.Role == cluster.RoleWorker && s.Kind != StageKubernetes:
			n = f.fresh(n)
		case s.Kind == StageTalos:
			n.Talos, n.Schematic = s.To.Talos, s.To.Schematic
		default:
			n = configured(n, s.To.Kubernetes, ComponentVersions(n, component, s.To.Kubernetes))
			f.note(n)
		}
		f.set(i, n)
	}
}

// carryOut follows a plan until it is cancelled, and reports whether it has come to the end.
func (f *fleet) carryOut(a attempt, p UpgradePlan) bool {
	for _, n := range f.nodes {
		f.note(n)
	}
	for _, s := range p.Stages {
		if slices.ContainsFunc(s.Nodes, func(n RolloutNode) bool { return slices.Contains(p.Unchanged, n.Name) }) {
			f.t.Fatalf("%s changes one of %v, which are called unchanged", line(s.Stage), p.Unchanged)
		}
		last := ""
		if s.Kind == StageKubernetes {
			last = ComponentKubelet
			for _, component := range []string{ComponentAPIServer, ComponentControllerManager, ComponentScheduler} {
				f.roll(a, s, component)
			}
		}
		f.commit(s.Recorded(), a.goal)
		if f.roll(a, s, last); f.steps < 0 {
			return false
		}
		for _, n := range f.nodes {
			if behind := f.lag(n, s.To.Kubernetes); s.Kind == StageKubernetes && behind > 3 && n.Name != a.skipped {
				f.t.Fatalf("after %s the kubelet of %s is %d minors behind", line(s.Stage), n.Name, behind)
			}
		}
	}
	f.commit(a.goal, a.goal)
	return f.steps >= 0
}

// sameWork reports whether two stages do the same to a node. A Talos on the way has the schematic of any node.
func sameWork(a, b Stage, goal plan.Versions) bool {
	switch {
	case a.Kind != b.Kind:
		return false
	case a.Kind == StageTalos:
		return a.To.Talos == b.To.Talos && (a.To.Talos != goal.Talos || a.To.Schematic == b.To.Schematic)
	}
	return a.To.Kubernetes == b.To.Kubernetes
}

// upgrade draws a goal and other settings, and upgrades until a drawn step. It reports whether there was a plan.
func (f *fleet) upgrade() bool {
	a := attempt{goal: f.pair(f.recorded()), config: f.draw(2, "config") == 1, surge: f.tidy && f.draw(4, "surge") == 3}
	a.strategy = UpgradeStrategy{MaxUnavailable: []string{"", "2", "50%"}[f.draw(3, "max")], Canary: f.draw(2, "canary") == 1}
	for i := range f.nodes {
		n := &f.nodes[i]
		if a.config && f.draw(2, "other config") == 1 {
			n.WantSHA256 += "+"
		}
		if n.Role == cluster.RoleWorker {
			kind := f.draw(4, "worker")
			if n.Former = kind == 2 && !a.surge; kind == 3 {
				a.skipped = n.Name
			}
		}
	}
	a.config = slices.ContainsFunc(f.nodes, func(n UpgradeNode) bool { return n.ConfigSHA256 != n.WantSHA256 })
	p := f.plan(a, f.nodes)
	f.t.Logf("from %v with %+v: %+v", f.recorded(), &a, &f.nodes)
	if f.draw(8, "shuffle") == 7 {
		if other := f.plan(a, rapid.Permutation(f.nodes).Draw(f.t, "shuffled")); !reflect.DeepEqual(p, other) {
			f.t.Fatalf("order matters:\n%+v\n%+v", p, other)
		}
	}
	if len(p.Refusals) > 0 {
		ahead := f.below(a.goal.Kubernetes, f.rec.Pinned.KubernetesVersion) || slices.ContainsFunc(f.nodes, func(n UpgradeNode) bool {
			return f.below(a.goal.Talos, n.Talos) ||
				slices.ContainsFunc(Components(n.Role), func(c string) bool { return f.below(a.goal.Kubernetes, n.Component(c)) })
		})
		if !ahead && f.tidy {
			f.t.Fatalf("%v is refused, and nothing has to go down for it: %v", a.goal, p.Refusals)
		}
		return false
	}
	f.steps = []int{1 << 20, 0, 0}[f.draw(3, "cancel")] + f.draw(40, "steps")
	done := f.carryOut(a, p)
	rest := f.plan(a, f.nodes)
	if len(rest.Refusals) > 0 {
		f.t.Fatalf("half-way it is refused: %v", rest.Refusals)
	}
	if done && a.skipped == "" && (len(rest.Stages) > 0 || len(rest.Unchanged) != len(f.nodes)) {
		f.t.Fatalf("what is reached needs %+v", rest)
	}
	for _, s := range rest.Stages {
		for _, n := range s.Nodes {
			planned := slices.ContainsFunc(p.Stages, func(o StagePlan) bool {
				return sameWork(o.Stage, s.Stage, a.goal) && slices.ContainsFunc(o.Nodes, func(i RolloutNode) bool { return i.Name == n.Name })
			})
			if !planned {
				f.t.Fatalf("half-way %s needs %s, which it did not before:\n%q\n%q", n.Name, line(s.Stage), summary(p), summary(rest))
			}
		}
	}
	return true
}

// Upgrades to changing goals are cancelled at any step, skip workers, and leave out those that are replaced. In between,
// machines are repaired and nodes rolled back. No version goes down, on a node, in the record or with a new machine, and only
// what would need that is refused. The plan does not depend on the order of the nodes; half-way it is what is left, and what
// is reached needs nothing. No node runs a pair that is not supported unless it did before. A machine that is replaced is
// left alone until then, unless its kubelet would be too old.
func TestMakePlanCarriedOut(t *testing.T) {
	var facts *releaseFacts
	planned := 0
	rapid.Check(t, func(t *rapid.T) {
		if facts == nil {
			facts = newReleaseFacts(t)
		}
		f := &fleet{releaseFacts: facts, t: t}
		f.populate()
		for range 2 + f.draw(2, "upgrades") {
			before := slices.Clone(f.nodes)
			if f.upgrade() {
				planned++
			}
			switch i := f.draw(len(f.nodes), "node"); f.draw(3, "then") {
			case 1: // it is repaired, or a restore replaces it
				if n := f.fresh(f.nodes[i]); f.tidy {
					f.set(i, n)
				}
			case 2:
				if f.runs(before[i].Talos, f.nodes[i].Kubelet) {
					f.nodes[i].Talos, f.nodes[i].Schematic = before[i].Talos, before[i].Schematic
				}
			}
		}
	})
	if planned == 0 {
		t.Fatal("every plan was refused")
	}
}
