package workflows_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

// A damaged backup is taken again from another control plane, under another name. Only a proven one makes others expire.
func TestDamagedBackupIsTakenAgain(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(rig.Spec(3, ""))
		for damaged, want := range map[int]fault.Kind{0: "", 1: "", 3: fault.Invalid} {
			var nodes, keys []string
			edit(r, "TakeBackup", func(_ rig.Call, out *backup.TakeBackupResult) {
				nodes, keys = append(nodes, out.Node), append(keys, out.Backup.Key)
			})
			edit(r, "CheckBackup", func(c rig.Call, out *backup.CheckBackupResult) {
				if c.N <= damaged {
					out.Backup.Proof.Damage = "a page is missing"
				}
			})
			before := len(r.Calls("PruneBackups"))
			out, err := rig.Run[api.BackupResult](r, "by-command", api.TypeBackupCluster, api.BackupInput{Cluster: "demo"})
			wantError(r, err, want, "")
			distinct := func(all []string) int { return len(slices.Compact(slices.Sorted(slices.Values(all)))) }
			if n := min(damaged+1, 3); distinct(nodes) != n || distinct(keys) != len(keys) || (len(r.Calls("PruneBackups")) > before) != (err == nil) ||
				err == nil && !strings.Contains(out.Message, "is stored and verified: "+keys[n-1]) {
				t.Errorf("%d are damaged: %v from %v; %s", damaged, keys, nodes, out.Message)
			}
			time.Sleep(time.Minute)
		}
	})
}

// A cluster is backed up also after a failed creation. One that is deleted is refused, and its schedule ends.
func TestBackupsFollowThePhase(t *testing.T) {
	for _, kind := range []string{api.TypeBackupCluster, api.TypeSnapshotCluster} {
		for every, scheduled := range map[string]string{"24h": "is stored", "off": "nothing was stored"} {
			rig.Test(t, func(r *rig.Rig) {
				r.Create(rig.Spec(1, ""))
				for _, c := range []struct {
					phase     cluster.Phase
					scheduled bool
					want      fault.Kind
					says      string
				}{
					{cluster.PhaseReady, false, "", "KiB, from " + r.World.Machines()[0].Name},
					{cluster.PhaseReady, true, "", scheduled},
					{cluster.PhaseFailed, false, "", "is stored"},
					{cluster.PhaseDeleted, false, fault.Conflict, ""},
					{cluster.PhaseDeleted, true, "", "its schedules end"},
				} {
					time.Sleep(time.Minute)
					r.ChangeRecord(func(rec *cluster.Record) { rec.Phase = c.phase })
					out, err := rig.Run[map[string]any](r, "by-command", kind, map[string]any{"cluster": "demo", "scheduled": c.scheduled})
					if wantError(r, err, c.want, ""); !strings.Contains(fmt.Sprint(out["message"]), c.says) {
						t.Errorf("%s, %+v: %v", kind, c, out)
					}
				}
				if isScheduled(r, cluster.SnapshotID("demo")) {
					t.Errorf("%s has left the schedule", kind)
				}
			}, "--backup-every", every)
		}
	}
}
