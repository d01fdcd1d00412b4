package workflows_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

// news collects what is published about a subject, one text for each update.
type news struct {
	r     *rig.Rig
	mu    sync.Mutex
	texts []string
}

// listen begins with so many attempts that Temporal does not answer.
func listen(r *rig.Rig, subject string, unanswered int) *news {
	n := &news{r: r}
	r.On("PublishNotices", func(c rig.Call) (any, error) {
		if c.N <= unanswered {
			return nil, fault.New(fault.Unavailable, c.Name, "Temporal does not answer")
		}
		if u := c.In.(plan.NoticesUpdate); u.Subject == subject {
			text := "over"
			for _, notice := range u.Notices {
				text = notice.What + " → " + string(notice.Do)
			}
			n.mu.Lock()
			defer n.mu.Unlock()
			n.texts = append(n.texts, fmt.Sprintf("%s; keeps %q; deleted %t", text, u.Keeps, u.Deleted))
		}
		return nil, nil
	})
	return n
}

// want wants texts that match these patterns, since its last call.
func (n *news) want(patterns ...string) {
	n.r.T.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.EqualFunc(n.texts, patterns, func(text, pattern string) bool { return regexp.MustCompile(pattern).MatchString(text) }) {
		n.r.T.Errorf("published %q, want %q", n.texts, patterns)
	}
	n.texts = nil
}

// People are told of a failed creation, and that a later one succeeds. Who typed a command sees its refusal, so no message repeats that.
func TestFailedOperationIsPublished(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		told, invalid := listen(r, "operation", 0), r.Publish(smallCluster)
		invalid.Spec.ControlPlane.Replicas = 2
		wantError(r, r.Wait(r.Start(rig.Lock, api.TypeProvisionCluster, api.ProvisionInput{Cluster: invalid}), nil), fault.Invalid, "replicas")
		told.want()
		r.On("BootstrapEtcd", rig.Fails(fault.Invalid, "no disk"))
		wantError(r, r.Wait(r.Provision(smallCluster), nil), fault.Invalid, "no disk")
		told.want("ProvisionCluster has failed: .*no disk.*ichor apply -f FILE")
		r.On("BootstrapEtcd", nil)
		r.Create(smallCluster)
		told.want("^over")
	})
}

// Credentials that become invalid block a deletion until resume. People are told of that and of the end, also if the message could not be
// published for longer than an activity tries it.
func TestBlockedOperationIsPublished(t *testing.T) {
	for _, unanswered := range []int{0, 20} {
		rig.Test(t, func(r *rig.Rig) {
			r.Create(smallCluster)
			terminate(r, rig.Planes, rig.Workers)
			told := listen(r, "operation", unanswered)
			r.World.Revoke("env:TOKEN")
			run := startDeletion(r)
			time.Sleep(time.Hour)
			if why := r.Progress().Blocked; !strings.Contains(why, "were revoked") || !strings.Contains(why, api.SignalResume) {
				t.Errorf("blocked: %q", why)
			}
			told.want("DeleteCluster is blocked: ")
			r.World.Revoke("")
			r.Signal(rig.Lock, api.SignalResume, nil)
			r.Must(r.Wait(run, nil))
			told.want("^over", "^over.*deleted true")
			wantNothingLeft(r)
		})
	}
}

// People are told when two backups in a row have failed by schedule, or no etcd starts from one, and when the next one succeeds.
func TestFailedBackupsArePublished(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(rig.Spec(1, ""))
		time.Sleep(time.Minute)
		told := listen(r, api.SubjectBackups, 0)
		backUp := func(scheduled bool, want ...string) {
			t.Helper()
			if scheduled {
				r.Must(r.Client.ScheduleClient().GetHandle(r.T.Context(), cluster.SnapshotID("demo")).Trigger(r.T.Context(), client.ScheduleTriggerOptions{}))
			} else {
				r.Start("by-command", api.TypeBackupCluster, api.BackupInput{Cluster: "demo"})
			}
			time.Sleep(time.Minute)
			told.want(want...)
		}
		backUp(true, "^over")
		backUp(false, "^over")
		r.On("TakeBackup", rig.Fails(fault.Invalid, "no disk"))
		backUp(false)
		backUp(true)
		backUp(true, "the last two backups have failed: .*no disk")
		r.On("TakeBackup", nil)
		backUp(true, "^over")
		edit(r, "CheckBackup", func(_ rig.Call, out *backup.CheckBackupResult) { out.Backup.Proof.Refused = "too old" })
		backUp(true, "the latest backup failed its restore test: too old")
		r.On("CheckBackup", nil)
		backUp(true, "^over")
	}, "--backup-every", "24h")
}

// People are told once when a cluster is not backed up any more although no backup fails, and once when it is again. That no etcd starts
// from the last backup stands on.
func TestStoppedBackupsArePublished(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(rig.Spec(1, ""))
		time.Sleep(15 * time.Minute)
		schedule := r.Client.ScheduleClient().GetHandle(r.T.Context(), cluster.SnapshotID("demo"))
		r.Must(schedule.Pause(r.T.Context(), client.SchedulePauseOptions{Note: "too large"}))
		told := listen(r, api.SubjectBackups, 0)
		time.Sleep(90 * time.Minute)
		told.want(`the last complete backup is of 2000-01-01 00:.. UTC; backups are paused: too large → ` +
			`resume them: temporal schedule toggle --unpause --schedule-id cluster/demo/snapshot; keeps "refused"`)
		r.Must(schedule.Unpause(r.T.Context(), client.ScheduleUnpauseOptions{}))
		time.Sleep(30 * time.Minute)
		told.texts = slices.DeleteFunc(told.texts, func(text string) bool { return strings.Contains(text, `keeps ""`) }) // those of the backups
		told.want(`^over; keeps "refused"`)
	}, "--backup-every", "10m")
}
