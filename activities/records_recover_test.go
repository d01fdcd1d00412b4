package activities_test

import (
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Until etcd is restored, another backup may take the place of the first one, which turned out to be damaged.
func TestRecoveryChangesItsBackup(t *testing.T) {
	for machine, want := range map[string]string{"": "second", "m1": "first"} {
		s := fixture.New()
		r := s.Activities().Records
		s.Rec.Phase, s.Rec.BootstrapMachine, s.Rec.Recovery = cluster.PhaseCreating, machine, &cluster.Recovery{ID: "run", Key: "first"}
		rec, err := fixture.Act(t, r.ReopenRecord,
			activities.ReopenRecordInput{Ref: fixture.Ref, Recovery: cluster.Recovery{ID: "other", Key: "second", Where: "s3://elsewhere"}})
		fixture.WantType(t, err, "")
		if rec.Recovery.Key != want || rec.Recovery.ID != "run" || (rec.Recovery.Where != "") != (want == "second") {
			t.Errorf("bootstrap machine %q: %+v", machine, rec.Recovery)
		}
	}
}
