package api

import (
	"testing"
	"time"
)

func TestWaitOfAGroupFiresOnlyWhileAMachineChanges(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	w := Wait{What: "ask the cloud", Since: at, Seen: at.Add(6 * time.Minute), Observation: Observation{LastError: "no answer"}}
	for phase, want := range map[MemberPhase]int{MemberReady: 0, MemberFailed: 0, MemberCreating: 1, MemberDraining: 1, MemberDeleting: 1} {
		var m GroupMember
		m.Phase = phase
		if got := groupWaitNotices(GroupStatus{Members: []GroupMember{m}, Waits: []Wait{w}}, nil); len(got) != want {
			t.Errorf("with a machine that is %s, the notices are %v", phase, got)
		}
	}
}
