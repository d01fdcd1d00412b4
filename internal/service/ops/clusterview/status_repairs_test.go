package clusterview

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestStatusSaysWhatRepairsDo(t *testing.T) {
	machine := func(name string, down bool) api.GroupMember {
		m := api.GroupMember{MemberStatus: api.MemberStatus{Name: name, Phase: api.MemberReady}}
		if down {
			m.Note, m.NotReady = "the node is not Ready", time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
		}
		return m
	}
	groups := []api.GroupStatus{{Members: []api.GroupMember{machine("a", true), machine("b", true), machine("c", false)}}}
	noteRepairs(groups, []repairplan.RepairNote{{Node: "a", Text: "rebooted at 12:10 UTC"}, {Node: "c", Text: "repaired after a"}})
	var got []string
	for _, m := range groups[0].Members {
		got = append(got, m.Note)
	}
	if diff := cmp.Diff([]string{"the node is not Ready; rebooted at 12:10 UTC", "the node is not Ready", ""}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
