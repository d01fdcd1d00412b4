package repairplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// repairWorld is a cluster whose nodes fail by a plan. Looks take place when NextRepair wants them.
type repairWorld struct {
	groups []RepairGroup // with Size; NotReady is computed
	// down reports whether a node is not ready at a minute. reboots are the minutes of the node's reboots.
	down func(node string, minute int, reboots []int) bool
	// change changes what a look finds.
	change func(v *RepairView, minute int)
	// fails says that new machines fail, and deaf that a machine API does not answer.
	fails, deaf bool
	// away are the first and the last minute in which no worker runs.
	away [2]int

	reboots map[string][]int
	made    int
	log     []string
}

// replacementMinutes is how long a replacement takes in the table.
const replacementMinutes = 4

var repairTimes = RepairTimes{Every: time.Minute, Drain: 10 * time.Minute}

func (w *repairWorld) nodes(g RepairGroup) []string {
	var out []string
	for i := range g.Size {
		out = append(out, fmt.Sprintf("%s%d", g.Name, i+1))
	}
	return out
}

// run lets minutes pass, and returns the actions with their minutes, and the notes of the last look.
func (w *repairWorld) run(minutes int) ([]string, []RepairNote) {
	w.reboots = map[string][]int{}
	names := map[string][]string{}
	for _, g := range w.groups {
		names[g.Name] = w.nodes(g)
	}
	var s RepairState
	var step RepairStep
	next, done := 0, 0
	for m := 0; m <= minutes; m++ {
		if m < next || m >= w.away[0] && m <= w.away[1] && w.away[1] > 0 {
			continue
		}
		at := time.Date(2026, 3, 1, 12, m, 0, 0, time.UTC)
		v := RepairView{Cluster: "demo"}
		if s.Work != nil {
			v.Replacement = &RepairProgress{}
			switch {
			case m < done:
			case w.fails:
				v.Replacement.Failed = "the quota is reached"
			default:
				v.Replacement.Gone = true
				list := names[s.Work.Group]
				list[slices.Index(list, s.Work.Node.Name)] = s.Work.By
			}
		}
		for _, g := range w.groups {
			for _, n := range names[g.Name] {
				if w.down(n, m, w.reboots[n]) {
					g.NotReady = append(g.NotReady, RepairNode{ID: n, Name: n})
				}
			}
			v.Groups = append(v.Groups, g)
		}
		if w.change != nil {
			w.change(&v, m)
		}
		s, step = NextRepair(s, v, at, repairTimes)
		next = m + int(step.Pause/time.Minute)
		if step.Over { // looks begin again once a node is not ready
			next = m + 1
		}
		n := step.Node.Name
		if step.Do != "" {
			w.log = append(w.log, fmt.Sprintf("%d %s %s", m, step.Do, n))
		}
		switch {
		case step.Do == RepairReplace:
			w.made++
			s, done = s.Replacing(step, at, fmt.Sprintf("new%d", w.made)), m+replacementMinutes
		case step.Do == RepairControlPlane:
			s = s.Failed(step, at, "etcd has no quorum")
		case step.Do == RepairStart && w.fails:
			s = s.NotStarted(step, at, "the cloud refuses")
		case step.Do == RepairStart:
			s = s.Started(step, at)
		case step.Do != "" && w.deaf:
			s = s.Unanswered(step)
		case step.Do == RepairAsk:
			s = s.Answering(step)
		case step.Do == RepairReboot:
			w.reboots[n] = append(w.reboots[n], m)
			s = s.Holding(step).Rebooted(step, at)
		}
	}
	return w.log, step.Notes
}

func workers(size int) []RepairGroup {
	return []RepairGroup{{Name: "w", Size: size, After: 10 * time.Minute}}
}

func planes(size int) []RepairGroup {
	return []RepairGroup{
		{Name: "cp", ControlPlanes: true, Size: size, After: 10 * time.Minute},
		{Name: "w", Size: 2, After: 10 * time.Minute},
	}
}

// from is down from a minute on, whatever is done.
func from(minute int, nodes ...string) func(string, int, []int) bool {
	return func(n string, m int, _ []int) bool { return m >= minute && slices.Contains(nodes, n) }
}

func stopAll(v *RepairView, _ int) {
	for i := range v.Groups[0].NotReady {
		v.Groups[0].NotReady[i].Off, v.Groups[0].NotReady[i].Starts = true, true
	}
}

func pinAll(v *RepairView, _ int) {
	for _, g := range v.Groups {
		for i := range g.NotReady {
			g.NotReady[i].Volumes = "db/data"
		}
	}
}

// TestNextRepair has the cases in which nodes are repaired or left alone.
func TestNextRepair(t *testing.T) {
	manual, paused := workers(5), workers(5)
	manual[0].Manual, paused[0].Held = true, "is paused"
	two := append(workers(1), RepairGroup{Name: "x", Size: 1, After: 10 * time.Minute})
	twoOfFive := append(workers(5), RepairGroup{Name: "x", Size: 5, After: 10 * time.Minute})
	rebooted := workers(5)
	rebooted[0].Manual, rebooted[0].Reboots = true, true
	byPeople := planes(3)
	byPeople[0].Manual = true
	for _, c := range []struct {
		name    string
		world   repairWorld
		minutes int
		want    []string
		// note is a part of the first note at the end, and do its command.
		note, do string
	}{
		{
			name: "killed: rebooted once, then replaced", minutes: 60, world: repairWorld{groups: workers(5), down: from(3, "w1")},
			want: []string{"13 reboot w1", "23 replace w1"},
		},
		{
			name: "only reboots", minutes: 600, world: repairWorld{groups: rebooted, down: from(3, "w1")},
			want: []string{"13 reboot w1"}, note: "a reboot did not help", do: "ichor replace demo w1",
		},
		{
			name: "only reboots, and gets no answer", minutes: 600, world: repairWorld{groups: rebooted, down: from(3, "w1"), deaf: true},
			want: []string{"13 reboot w1", "14 reboot w1", "15 reboot w1"}, note: "its machine API does not answer", do: "ichor replace demo w1",
		},
		{
			name: "frozen: a reboot helps", minutes: 60, want: []string{"13 reboot w1"},
			world: repairWorld{groups: workers(5), down: func(n string, m int, reboots []int) bool { return n == "w1" && m >= 3 && len(reboots) == 0 }},
		},
		{
			name: "its machine API does not answer: replaced", minutes: 60, want: []string{"13 reboot w1", "14 reboot w1", "15 reboot w1", "16 replace w1"},
			world: repairWorld{groups: workers(5), down: from(3, "w1"), deaf: true},
		},
		{
			name: "stopped: started once, then replaced", minutes: 60, want: []string{"13 start w1", "23 replace w1"},
			world: repairWorld{groups: workers(5), down: from(3, "w1"), change: stopAll},
		},
		{
			name: "all are stopped", minutes: 60, want: []string{"13 start w1", "14 start w2"}, note: "all 2 nodes", do: "ichor group demo/w",
			world: repairWorld{groups: workers(2), down: from(3, "w1", "w2"), change: stopAll},
		},
		{
			name: "the start fails: it stays", minutes: 30, want: []string{"13 start w1", "23 start w1"},
			note: "the cloud refuses", do: "ichor replace demo w1",
			world: repairWorld{groups: workers(5), down: from(3, "w1"), change: stopAll, fails: true},
		},
		{
			name: "stopped and cordoned", minutes: 30, note: "it is cordoned",
			world: repairWorld{groups: workers(5), down: from(0, "w1"), change: func(v *RepairView, m int) {
				stopAll(v, m)
				v.Groups[0].NotReady[0].Held = "it is cordoned"
			}},
		},
		{
			name: "stopped without repair", minutes: 30, note: "repair is off", do: "ichor replace demo w1",
			world: repairWorld{groups: manual, down: from(0, "w1"), change: stopAll},
		},
		{
			name: "flapping: never not ready for long enough", minutes: 120,
			world: repairWorld{groups: workers(5), down: func(n string, m int, _ []int) bool { return n == "w1" && m%10 != 0 }},
		},
		{
			name: "fails again soon after a reboot: replaced", minutes: 60, want: []string{"10 reboot w1", "36 replace w1"},
			world: repairWorld{groups: workers(5), down: func(n string, m int, reboots []int) bool {
				return n == "w1" && (len(reboots) == 0 || m >= reboots[0]+16)
			}},
		},
		{
			name: "two: one after the other", minutes: 70, want: []string{"10 reboot w1", "20 replace w1", "24 reboot w2", "34 replace w2"},
			world: repairWorld{groups: workers(10), down: from(0, "w1", "w2")},
		},
		{
			name: "more than a fifth", minutes: 60, note: "3 of 10 nodes of its group are not ready", do: "ichor group demo/w",
			world: repairWorld{groups: workers(10), down: from(0, "w1", "w2", "w3")},
		},
		{
			name: "all of a group", minutes: 60, note: "all 2 nodes of its group are not ready", do: "ichor group demo/w",
			world: repairWorld{groups: workers(2), down: from(0, "w1", "w2")},
		},
		{
			name: "all workers, one in each group", minutes: 60, note: "no worker node of the cluster is ready", do: "ichor group demo/w",
			world: repairWorld{groups: two, down: from(0, "w1", "x1")},
		},
		{
			name: "the only worker that is known", minutes: 60, note: "no worker node of the cluster is ready", do: "ichor group demo/w",
			world: repairWorld{groups: workers(1), down: from(0, "w1"), change: func(v *RepairView, _ int) { v.Silent = []string{"x"} }},
		},
		{
			name: "the only worker", minutes: 30, want: []string{"10 reboot w1", "20 replace w1"},
			world: repairWorld{groups: workers(1), down: from(0, "w1")},
		},
		{
			name: "the API does not answer: all times start anew", minutes: 30, want: []string{"20 reboot w1", "30 replace w1"},
			world: repairWorld{groups: workers(5), down: from(0, "w1"), change: func(v *RepairView, m int) {
				if m == 9 {
					*v = RepairView{Unknown: "no answer"}
				}
			}},
		},
		{
			name: "no worker looks: all times start anew", minutes: 45, want: []string{"41 reboot w1"},
			world: repairWorld{groups: workers(5), down: from(0, "w1"), away: [2]int{2, 30}},
		},
		{
			name: "the group of a rebooted node gives no answer: the other waits", minutes: 45,
			want: []string{"10 reboot w1", "22 replace w1", "26 reboot x1", "36 replace x1"},
			world: repairWorld{groups: twoOfFive, down: from(0, "w1", "x1"), change: func(v *RepairView, m int) {
				if m >= 12 && m < 15 {
					v.Groups, v.Silent = v.Groups[1:], []string{"w"}
				}
			}},
		},
		{
			name: "an upgrade only waits", minutes: 25, want: []string{"10 reboot w1", "20 replace w1"},
			world: repairWorld{groups: workers(5), down: from(0, "w1"), change: func(v *RepairView, _ int) { v.Waiting = "RollingUpgrade" }},
		},
		{
			name: "an upgrade runs", minutes: 60, want: []string{"40 reboot w1", "50 replace w1"},
			world: repairWorld{groups: workers(5), down: from(0, "w1"), change: func(v *RepairView, m int) {
				if m < 40 {
					v.Busy = "RollingUpgrade"
				}
			}},
		},
		{
			name: "the autoscaler removes it", minutes: 60, note: "the autoscaler removes it",
			world: repairWorld{groups: workers(5), down: from(0, "w1"), change: func(v *RepairView, _ int) {
				v.Groups[0].NotReady[0].Held = "the autoscaler removes it"
			}},
		},
		{
			name: "a fault that takes node after node of five", minutes: 200, want: []string{"10 reboot w1", "20 replace w1"},
			note: "2 of 5 nodes of its group have failed one after the other", do: "ichor replace demo w2",
			world: repairWorld{groups: workers(5), down: func(n string, m int, _ []int) bool { return n == "w1" || n == "w2" && m > 60 }},
		},
		{
			name: "another node, long after the first", minutes: 200, want: []string{"10 reboot w1", "20 replace w1", "130 reboot w2", "140 replace w2"},
			world: repairWorld{groups: workers(5), down: func(n string, m int, _ []int) bool { return n == "w1" || n == "w2" && m >= 120 }},
		},
		{
			name: "all of a group that is paused", minutes: 60, note: "all 5 nodes of its group are not ready", do: "ichor group demo/w",
			world: repairWorld{groups: paused, down: from(0, "w1", "w2", "w3", "w4", "w5")},
		},
		{
			name: "more than a fifth, and off", minutes: 60, note: "2 of 5 nodes of its group are not ready", do: "ichor group demo/w",
			world: repairWorld{groups: manual, down: from(0, "w1", "w2")},
		},
		{name: "paused", minutes: 60, note: "its group is paused", world: repairWorld{groups: paused, down: from(0, "w1")}},
		{name: "off", minutes: 60, note: "repair is off", do: "ichor replace demo w1", world: repairWorld{groups: manual, down: from(0, "w1")}},
		{
			name: "new machines fail", minutes: 120, note: "3 replacements in a row did not help: the quota is reached", do: "ichor replace demo w1",
			want:  []string{"10 reboot w1", "20 replace w1", "34 replace w1", "48 replace w1"},
			world: repairWorld{groups: workers(5), down: from(0, "w1"), fails: true},
		},
		{
			name: "new machines become not ready, too", minutes: 200, note: "3 replacements in a row did not help", do: "ichor replace demo new3",
			want: []string{
				"10 reboot w1", "20 replace w1", "34 reboot new1", "44 replace new1", "58 reboot new2", "68 replace new2",
			},
			world: repairWorld{groups: workers(5), down: func(n string, _ int, _ []int) bool { return n == "w1" || strings.HasPrefix(n, "new") }},
		},
		{
			name: "a control plane, by default", minutes: 30, note: "control planes must be replaced manually", do: "ichor replace demo cp1",
			world: repairWorld{groups: byPeople, down: from(0, "cp1")},
		},
		{
			name: "a lost control plane of three", minutes: 15,
			want:  []string{"10 ask its machine API cp1", "11 ask its machine API cp1", "12 ask its machine API cp1", "13 replace the control plane cp1"},
			world: repairWorld{groups: planes(3), down: from(0, "cp1"), deaf: true},
		},
		{
			name: "local volumes: rebooted, and not replaced", minutes: 90, want: []string{"10 reboot w1"},
			note: "local volumes of db/data", do: "ichor replace demo w1", world: repairWorld{groups: workers(5), down: from(0, "w1"), change: pinAll},
		},
		{
			name: "local volumes on a silent node", minutes: 90, want: []string{"10 reboot w1", "11 reboot w1", "12 reboot w1"},
			note: "local volumes of db/data", do: "ichor replace demo w1",
			world: repairWorld{groups: workers(5), down: from(0, "w1"), change: pinAll, deaf: true},
		},
		{
			name: "local volumes, and repair is off", minutes: 30, note: "is off for its group; a replacement would delete the local volumes of db/data",
			do: "ichor replace demo w1", world: repairWorld{groups: manual, down: from(0, "w1"), change: pinAll},
		},
		{
			name: "a control plane that answers", minutes: 30, want: []string{"10 ask its machine API cp1"}, note: "its machine API answers",
			do: "ichor replace demo cp1", world: repairWorld{groups: planes(3), down: from(0, "cp1")},
		},
		{
			name: "two control planes of three", minutes: 30, note: "2 of 3 control planes are not ready", do: "ichor replace demo cp1",
			world: repairWorld{groups: planes(3), down: from(0, "cp1", "cp2"), deaf: true},
		},
		{
			name: "the only control plane", minutes: 30, note: "with only 1 control plane, none can be taken out", do: "ichor replace demo cp1",
			world: repairWorld{groups: planes(1), down: from(0, "cp1"), deaf: true},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, notes := c.world.run(c.minutes)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("actions by minute (-want +got):\n%s", diff)
			}
			if c.note == "" {
				return
			}
			if len(notes) == 0 || !strings.Contains(notes[0].Text, c.note) || string(notes[0].Do) != c.do {
				t.Errorf("notes %+v, want %q with %q", notes, c.note, c.do)
			}
		})
	}
}

// TestRepairTellsOfRefusedDrains names a command when the pods of a replaced node may not be evicted for long. Its machine stays:
// they may have the only copy of their data.
func TestRepairTellsOfRefusedDrains(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	s := RepairState{}.Replacing(RepairStep{Group: "w", Node: RepairNode{ID: "w1", Name: "w1"}, After: time.Minute}, at, "new")
	for m := range 25 {
		var step RepairStep
		s, step = NextRepair(s, RepairView{Cluster: "demo", Groups: workers(5), Replacement: &RepairProgress{Draining: true}},
			at.Add(time.Duration(m)*time.Minute), repairTimes)
		var want []RepairNote
		if m >= 10 {
			want = []RepairNote{{Group: "w", Node: "w1", Text: "replaced by new, but some of its pods may not be evicted", Do: "ichor group demo/w"}}
		}
		if diff := cmp.Diff(want, step.Notes); diff != "" || step.Do != "" || s.Work == nil {
			t.Fatalf("minute %d: %q, notes (-want +got):\n%s", m, step.Do, diff)
		}
	}
}

// TestExtent tells a node from a network.
func TestExtent(t *testing.T) {
	for _, c := range []struct {
		size, down int
		others     int // ready nodes of another group
		want       RepairExtent
	}{
		{5, 0, 0, RepairFew},
		{5, 1, 0, RepairFew},
		{5, 2, 0, RepairMany},
		{10, 2, 0, RepairFew},
		{10, 3, 0, RepairMany},
		{10, 10, 5, RepairAll},
		{1, 1, 0, RepairFew},
		{1, 1, 5, RepairFew},
		{2, 2, 5, RepairAll},
	} {
		g := RepairGroup{Name: "w", Size: c.size, NotReady: make([]RepairNode, c.down)}
		v := RepairView{Groups: []RepairGroup{g, {Name: "x", Size: c.others}}}
		if got := v.Extent(g); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// TestRepairReleases has the autoscaler remove a node again that is ready, and one that an upgrade has to hold.
func TestRepairReleases(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	step := RepairStep{Group: "w", Node: RepairNode{ID: "w1", Name: "w1"}}
	held := RepairState{Next: at}.Holding(step)
	group := RepairGroup{Name: "w", Size: 5, After: 10 * time.Minute}
	down := group
	down.NotReady = []RepairNode{step.Node}
	for name, c := range map[string]struct {
		view RepairView
		want []string
	}{
		"ready":     {RepairView{Groups: []RepairGroup{group}}, []string{"w1"}},
		"not ready": {RepairView{Groups: []RepairGroup{down}}, nil},
		"upgraded":  {RepairView{Groups: []RepairGroup{down}, Busy: "RollingUpgrade"}, []string{"w1"}},
	} {
		next, got := NextRepair(held, c.view, at, repairTimes)
		if diff := cmp.Diff(c.want, got.Release); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if _, again := NextRepair(next, c.view, at.Add(time.Minute), repairTimes); len(again.Release) > 0 {
			t.Errorf("%s: released twice", name)
		}
	}
}

// TestRepairOfRemovedGroup gives up a replacement when its group does not belong to the cluster any more, and not while the
// group only gives no answer.
func TestRepairOfRemovedGroup(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	s := RepairState{}.Replacing(RepairStep{Group: "w", Node: RepairNode{ID: "w1", Name: "w1"}, After: time.Minute}, at, "new")
	if next, _ := NextRepair(s, RepairView{Groups: planes(3)[:1], Silent: []string{"w"}}, at, repairTimes); next.Work == nil {
		t.Error("given up without an answer")
	}
	if next, step := NextRepair(s, RepairView{Groups: planes(3)[:1]}, at, repairTimes); next.Work != nil || !step.Over {
		t.Errorf("goes on without its group: %+v", step)
	}
}
