package api

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
)

func TestNoticesInAnOutageOfTheDatabase(t *testing.T) {
	const database, workers, silent = health.KeyDatabase, health.KeyWorkersDatabase, health.KeySilent
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for name, tc := range map[string]struct {
		store    string
		machine  cloud.MachineState
		standing []string
		want     []string
	}{
		"it explains the API and a node":      {want: []string{database}},
		"it does not explain a stopped one":   {machine: cloud.MachineStopped, want: []string{"node a", database}},
		"it does not end an earlier notice":   {standing: []string{"node a", silent}, want: []string{"node a", silent, database}},
		"it began for the workers":            {standing: []string{workers}, want: []string{workers, database}},
		"a lost store does not end it":        {store: "away", standing: []string{database}, want: []string{"store", database}},
		"a lost store does not make it worse": {store: "away", standing: []string{"node a"}, want: []string{"node a", "store", workers}},
	} {
		t.Run(name, func(t *testing.T) {
			s := GroupStatus{
				GroupFacts: GroupFacts{Role: cluster.RoleControlPlane}, Target: 1, Silent: at, Store: tc.store,
				Observations: health.Observations{Database: live.DatabaseHealth{Address: "db:5432/kubernetes", Fault: live.DatabaseUnreachable}},
				Members:      []GroupMember{{MemberStatus: MemberStatus{Name: "a", Phase: MemberReady}}},
			}
			s.Members[0].NotReady, s.Members[0].CloudState = at, tc.machine
			var got []string
			for _, n := range GroupNotices(s, tc.standing, at) {
				got = append(got, n.ID)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}
