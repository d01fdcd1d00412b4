package repairplan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// repairReads remembers since which look a node was found not ready in a row, by what the test has shown.
type repairReads struct {
	since map[string]time.Time
	last  time.Time
}

// see notes a look. One that is much later than the one before says nothing about the time between them.
func (l *repairReads) see(v RepairView, at time.Time, pause time.Duration) {
	if v.Unknown != "" || at.Sub(l.last) > pause+latePauses*repairTimes.Every {
		l.since = map[string]time.Time{}
	}
	l.last = at
	now := map[string]time.Time{}
	for _, g := range v.Groups {
		for _, n := range g.NotReady {
			now[n.Name] = at
			if before, ok := l.since[n.Name]; ok {
				now[n.Name] = before
			}
		}
	}
	l.since = now
}

// repairViews draws what a look finds: any nodes that are not ready, and any reason to leave them alone.
func repairViews(draw *rand.Rand, sick map[string]bool) RepairView {
	odd := draw.IntN(41)
	if odd == 0 {
		return RepairView{Unknown: "no answer"}
	}
	v := RepairView{Cluster: "demo"}
	if odd == 1 {
		v.Busy = "RollingUpgrade"
	}
	for i, size := range []int{3, 2, 6, 12} {
		g := RepairGroup{Name: fmt.Sprintf("g%d", i), ControlPlanes: i == 0, Size: size, After: 10 * time.Minute}
		if odd == 2+i {
			g.Held = "is paused"
		}
		for n := range size {
			name := fmt.Sprintf("%s-%02d", g.Name, n)
			sick[name] = sick[name] && draw.IntN(40) > 0 || draw.IntN(300) == 0
			if sick[name] {
				node := RepairNode{ID: name, Name: name, Off: n == 1, Starts: n == 1}
				if n == 2 && !g.ControlPlanes {
					node.Volumes = "db/data"
				}
				if odd == 6 {
					node.Held = "an upgrade works on it"
				}
				g.NotReady = append(g.NotReady, node)
			}
		}
		v.Groups = append(v.Groups, g)
	}
	return v
}

// TestRepairIsSafe repairs clusters whose nodes fail and recover at random. Each action is allowed by what was seen.
func TestRepairIsSafe(t *testing.T) {
	did := map[RepairAction]int{}
	rapid.Check(t, func(t *rapid.T) {
		at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
		var s RepairState
		sick, rebooted, unanswered := map[string]bool{}, map[string]bool{}, map[string]int{}
		reads, draw := repairReads{}, rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		pause, left := time.Duration(0), 0 // left are the looks until the replacement under way ends
		for range rapid.IntRange(10, 150).Draw(t, "looks") {
			v := repairViews(draw, sick)
			reads.see(v, at, pause)
			if s.Work != nil && v.Unknown == "" {
				left--
				v.Replacement = &RepairProgress{Gone: left <= 0}
			}
			working := s.Work != nil && left > 0
			var step RepairStep
			s, step = NextRepair(s, v, at, repairTimes)
			if step.Do != "" && step.Do != RepairStart {
				did[step.Do]++
				allowed(t, v, step, reads.since[step.Node.Name], at, working)
			}
			switch step.Do {
			case RepairStart:
				if !step.Node.Off || step.Node.Held+v.Busy+v.group(step.Group).Held != "" || at.Sub(reads.since[step.Node.Name]) < 10*time.Minute {
					t.Fatalf("started too early, or against people: %+v", step)
				}
				rebooted[step.Node.Name], reads.since[step.Node.Name] = true, at
				s = s.Started(step, at)
			case RepairReboot:
				if step.Node.Off {
					t.Fatalf("a stopped machine is rebooted: %+v", step)
				}
				if draw.IntN(4) == 0 {
					unanswered[step.Node.Name]++
					s = s.Unanswered(step)
					break
				}
				rebooted[step.Node.Name] = true
				reads.since[step.Node.Name] = at
				s = s.Rebooted(step, at)
			case RepairReplace:
				if !rebooted[step.Node.Name] && unanswered[step.Node.Name] < silentReads {
					t.Fatalf("replaced without a reboot or a start: %+v", step)
				}
				s, left = s.Replacing(step, at, step.Node.Name+"x"), 1+draw.IntN(10)
				sick[step.Node.Name] = false // its place is taken by a new node, which has the same name here
			case RepairAsk:
				unanswered[step.Node.Name]++
				s = s.Unanswered(step)
			case RepairControlPlane:
				if unanswered[step.Node.Name] < silentReads {
					t.Fatalf("its machine API may answer: %+v", step)
				}
				s = s.Failed(step, at, "no quorum")
			}
			pause = step.Pause
			at = at.Add(pause)
			if draw.IntN(50) == 0 {
				at = at.Add(time.Hour)
			}
		}
	})
	for _, a := range []RepairAction{RepairReboot, RepairReplace, RepairAsk, RepairControlPlane} {
		if did[a] == 0 {
			t.Errorf("never: %s; %v", a, did)
		}
	}
}

// allowed requires that nothing speaks against an action.
func allowed(t *rapid.T, v RepairView, step RepairStep, since, at time.Time, working bool) {
	g := v.Groups[slices.IndexFunc(v.Groups, func(g RepairGroup) bool { return g.Name == step.Group })]
	down := len(g.NotReady)
	switch {
	case working:
		t.Fatalf("a second repair begins: %+v", step)
	case v.Unknown != "" || v.Busy != "" || g.Held != "" || step.Node.Held != "":
		t.Fatalf("it was to be left alone: %+v in %+v", step, v)
	case step.Node.Volumes != "" && (step.Do == RepairReplace || step.Do == RepairControlPlane):
		t.Fatalf("its volumes are deleted: %+v", step)
	case since.IsZero() || at.Sub(since) < g.After:
		t.Fatalf("not ready since %v, and repaired at %v: %+v", since, at, step)
	case g.Size > 1 && down == g.Size, g.ControlPlanes && down > 1, !g.ControlPlanes && down > 1 && down*maxNotReadyShare > g.Size:
		t.Fatalf("%d of %d are not ready: %+v", down, g.Size, step)
	}
}
