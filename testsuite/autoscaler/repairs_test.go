//go:build systems

package autoscaler

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// What becomes of the first node of a group.
const (
	replaced  = "replaced"
	rebooted  = "rebooted"
	leftAlone = "left alone"
)

// broken is a group whose first nodes fail.
type broken struct {
	name string
	size int
	// nodes is how many fail, and faults how.
	nodes  int
	faults map[string]any
	// stops has the cloud stop them. flaps ends the faults again and again.
	stops, flaps bool
	// pods says that each node has one, and that the autoscaler may add and remove machines. It has no reason to.
	pods   bool
	repair string
	paused bool
	want   string
}

// repairs is the table of cases. In all of them nodes stay not ready, or become so again.
var repairs = []broken{
	{name: "cut", size: 2, nodes: 1, faults: map[string]any{"isolated": true}, want: replaced},
	{name: "frozen", size: 2, nodes: 1, faults: map[string]any{"kubeletHangs": true}, want: rebooted},
	{name: "halted", size: 2, nodes: 1, stops: true, want: rebooted},
	{name: "killed", size: 2, nodes: 1, faults: map[string]any{"hangs": true}, pods: true, want: replaced},
	{name: "flapping", size: 2, nodes: 1, faults: map[string]any{"kubeletHangs": true}, flaps: true, want: leftAlone},
	{name: "fifth", size: 3, nodes: 2, faults: map[string]any{"isolated": true}, want: leftAlone},
	{name: "all", size: 2, nodes: 2, faults: map[string]any{"isolated": true}, want: leftAlone},
	{name: "never", size: 2, nodes: 1, faults: map[string]any{"isolated": true}, repair: cluster.RepairNever, want: leftAlone},
	{name: "paused", size: 2, nodes: 1, faults: map[string]any{"isolated": true}, paused: true, want: leftAlone},
}

// repairSettings shorten the times of repairs. A node of this suite is not ready 16 seconds after its kubelet's last
// report.
var repairSettings = map[string]string{"ICHOR_NODE_INTERVAL": "5s", "ICHOR_REPAIR_AFTER": "12s", "ICHOR_PROVISION_DEADLINE": longProvision}

// group is the node group of a case.
func (b broken) group() cluster.NodeGroup {
	g := newGroup(b.name, b.size, b.size)
	g.Count, g.Repair = &b.size, b.repair
	if b.pods {
		g.Min, g.Max = 1, b.size+1
	}
	return g
}

// TestRepairs has the nodes of several groups fail at the same time, while the autoscaler runs. They are repaired one
// after the other, or left alone as the guards say.
func TestRepairs(t *testing.T) {
	groups := make([]cluster.NodeGroup, len(repairs))
	for i, b := range repairs {
		groups[i] = b.group()
	}
	s := start(t, groups, repairSettings)
	defer report(s)
	soon := int64(5)
	for _, b := range repairs {
		if b.pods {
			s.deploy(b.name, int32(b.size), "3", map[string]string{poolLabel: b.name},
				corev1.Toleration{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: &soon})
			load{s, b.name}.running(b.size)
		}
	}
	s.startAutoscaler(oldWire, longCAProvision)
	before := map[string][]victim{}
	for _, b := range repairs {
		s.until("all nodes of "+b.name+" are ready", func() bool { return s.readyNodes(b.name) == b.size })
		before[b.name] = s.victims(b.name)
		if b.paused {
			s.ichor("pause", s.id(b.name), "--reason", "maintenance")
		}
	}
	for _, b := range repairs {
		for _, v := range before[b.name][:b.nodes] {
			s.fail(b, v)
		}
	}
	s.awaitRepairs(before)
	s.oneAtATime(before)
	for _, b := range repairs {
		t.Run(b.name, func(t *testing.T) {
			if got := s.outcome(b, before[b.name]); got != b.want {
				t.Errorf("the node is %s, want %s", got, b.want)
			}
			for _, v := range before[b.name][b.nodes:] {
				if !b.pods && !s.exists(b.name, v) {
					t.Errorf("%s was healthy and is gone", v.server.Name)
				}
			}
			most := b.size
			if b.want == replaced {
				most++
			}
			if n := s.bill(b.name).Created; n > most {
				t.Errorf("%d machines were made for %d", n, b.size)
			}
		})
	}
}

// awaitRepairs waits until all nodes have their outcome that are not left alone. Nodes that flap go on to do so.
func (s *system) awaitRepairs(before map[string][]victim) {
	s.t.Helper()
	open := slices.DeleteFunc(slices.Clone(repairs), func(b broken) bool { return b.want == leftAlone })
	turned, hangs := time.Now(), true
	for end := time.Now().Add(repairsTimeout); len(open) > 0; time.Sleep(time.Second) {
		if time.Now().After(end) {
			s.t.Fatalf("not repaired: %+v", open)
		}
		for _, b := range repairs {
			if !b.flaps || time.Since(turned) < flapTime {
				continue
			}
			if down := s.readyNodes(b.name) < b.size; down != hangs {
				continue // Kubernetes is late; another flapTime would leave the node down for long enough to be repaired
			}
			hangs = !hangs
			faults := b.faults
			if !hangs {
				faults = nil
			}
			s.must(s.Break(s.ctx(), before[b.name][0].server, faults))
			turned = time.Now()
		}
		open = slices.DeleteFunc(open, func(b broken) bool { return s.outcome(b, before[b.name]) == b.want })
	}
}

const (
	repairsTimeout = 10 * time.Minute
	// flapTime is how long the kubelet of a flapping node reports, or not: it is not ready for some seconds each time.
	flapTime = 20 * time.Second
)

// victim is a machine with its node as it was before.
type victim struct {
	server stack.Resource
	boot   string
}

func (s *system) victims(group string) []victim {
	s.t.Helper()
	boots := map[string]string{}
	for _, n := range s.nodes(group) {
		boots[n.Name] = n.Status.NodeInfo.BootID
	}
	var out []victim
	for _, m := range s.servers(group) {
		out = append(out, victim{m, boots[m.Name]})
	}
	return out
}

func (s *system) exists(group string, v victim) bool {
	s.t.Helper()
	return slices.ContainsFunc(s.servers(group), func(r stack.Resource) bool { return r.ID == v.server.ID })
}

func (s *system) readyNodes(group string) int {
	s.t.Helper()
	return len(slices.DeleteFunc(s.nodes(group), func(n corev1.Node) bool { return !ready(n) }))
}

// fail has a node fail.
func (s *system) fail(b broken, v victim) {
	s.t.Helper()
	if b.stops {
		s.must(s.ByHand(s.ctx(), v.server, stack.Halt))
		return
	}
	s.must(s.Break(s.ctx(), v.server, b.faults))
}

// oneAtATime requires of the cloud's timeline that no replacement began before the end of another. It lasts from the creation of
// the new machine until the old one is gone.
func (s *system) oneAtATime(before map[string][]victim) {
	s.t.Helper()
	var all []stack.Life // of replacements
	for _, b := range repairs {
		if b.want != replaced {
			continue
		}
		lives, err := s.Lives(s.ctx(), s.prefix(b.name))
		s.must(err)
		r := stack.Life{Name: b.name}
		for _, l := range lives {
			if l.Name == before[b.name][0].server.Name {
				r.Gone = l.Gone
			}
		}
		for _, l := range lives {
			if l.Born.Before(r.Gone) {
				r.Born = l.Born
			}
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b stack.Life) int { return a.Born.Compare(b.Born) })
	for i, r := range all {
		s.t.Logf("%s: replaced from %s to %s", r.Name, r.Born.Format(time.TimeOnly), r.Gone.Format(time.TimeOnly))
		if i > 0 && r.Born.Before(all[i-1].Gone) {
			promise.Budget.Errorf(s.t, "%s and %s were replaced at once", all[i-1].Name, r.Name)
		}
	}
}

// outcome says what has become of the first node of a group.
func (s *system) outcome(b broken, before []victim) string {
	s.t.Helper()
	v := before[0]
	if !s.exists(b.name, v) {
		if s.readyNodes(b.name) < b.size {
			return "deleted"
		}
		return replaced
	}
	for _, n := range s.nodes(b.name) {
		if n.Name == v.server.Name && n.Status.NodeInfo.BootID != v.boot && ready(n) {
			return rebooted
		}
	}
	return leftAlone
}
