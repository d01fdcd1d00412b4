package activities

import (
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// After a change of spec.backup.where, a restore reads a backup from the former store that has it, and marks it there if it is damaged.
func TestReadSnapshotOfAFormerStore(t *testing.T) {
	const silent = "s3://silent"
	key := backupPrefix(testRef) + "etcd/scheduled-20260101T000000.000Z"
	for name, tc := range map[string]struct {
		body   string // empty for none
		former []string
		want   fault.Kind
	}{
		"complete":                    {body: "all", former: []string{"s3://old", "s3://newer"}},
		"damaged":                     {body: "damaged", former: []string{"s3://old", "s3://newer"}, want: fault.Invalid},
		"another one does not answer": {body: "all", former: []string{"s3://old", silent}},
		"none has it":                 {former: []string{"s3://old"}, want: fault.NotFound},
		"one may have it":             {former: []string{silent, "s3://old"}, want: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture()
			s.rec.Spec.Backup, s.rec.FormerBackups = &cluster.Backup{Where: "s3://present"}, tc.former
			stores := newStores(s)
			stores.broken = silent
			open, _ := stores.Open(t.Context(), "s3://old")
			old := open.(*fakeStore)
			if tc.body != "" {
				old.bodies[key] = tc.body
			}
			u := s.upgrades()
			u.Stores = stores
			_, err := act(t, u.CheckSnapshot, CheckSnapshotInput{Ref: testRef, Snapshot: SnapshotResult{Key: key}})
			wantType(t, err, tc.want)
			if marked := old.proofs[key].Damage != ""; marked != (tc.want == fault.Invalid) {
				t.Errorf("marked as damaged: %v", marked)
			}
		})
	}
}
