package repairplan

import (
	"testing"
	"time"
)

func TestRepairOfANameThatReturns(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	var s RepairState
	// due looks at a node until something is to be done.
	due := func(machine string) (step RepairStep) {
		groups := workers(5)
		groups[0].NotReady = []RepairNode{{ID: machine, Name: "node1"}}
		for range 11 {
			at = at.Add(time.Minute)
			s, step = NextRepair(s, RepairView{Groups: groups}, at, repairTimes)
		}
		return step
	}
	first := due("aaaaa")
	s = s.Rebooted(first, at)
	second := due("bbbbb")
	if second.Do != RepairReboot {
		t.Errorf("the next machine with the name: %q", second.Do)
	}

	s = s.Replacing(second, at, "demo-w-ccccc")
	s, _ = NextRepair(s, RepairView{Groups: workers(5), Replacement: &RepairProgress{Gone: true, By: "node2"}}, at, repairTimes)
	if len(s.Nodes) != 1 || s.Nodes[0].Name != "node2" || s.Nodes[0].Attempts != 1 {
		t.Errorf("after a replacement: %+v", s.Nodes)
	}
}
