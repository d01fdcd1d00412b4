package activitytest

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func (c *scene) ended() []activities.EndedBackups {
	all, err := c.Backups.Stores.Ended(c.T.Context())
	c.must(err)
	return all
}

func (c *scene) pruneBackups() backup.PruneBackupsResult {
	c.T.Helper()
	return act(c, c.PruneBackups, backup.PruneBackupsInput{Ref: ref})
}

// Scheduled backups make room for two newer ones that are proven. Others stay, and so do those that the store protects.
func TestPruneBackups(t *testing.T) {
	type proofs = []*cluster.BackupProof
	of := func(s cluster.EtcdSnapshot) *cluster.BackupProof { return &cluster.BackupProof{EtcdSnapshot: s} }
	four, corrupt := proofs{proven, proven, proven, proven}, of(cluster.EtcdSnapshot{Alarms: []string{cluster.AlarmCorrupt}})
	for name, tc := range map[string]struct {
		proofs proofs
		set    change
		left   []int
		kept   int
	}{
		"the newest is proven":       {four, asIs, []int{3, 4}, 0},
		"the newest is not read":     {proofs{proven, proven, proven, nil}, asIs, []int{2, 3, 4}, 0},
		"the newest is damaged":      {proofs{proven, proven, proven, {Damage: "why"}}, asIs, []int{2, 3, 4}, 0},
		"etcd has the alarm CORRUPT": {proofs{proven, proven, corrupt, corrupt}, asIs, []int{1, 2, 3, 4}, 0},
		"a restore loads one":        {four, record(func(r *cluster.Record) { r.Restoring.Key = store.BackupKey(ref, scheduled(1)) }), []int{1, 3, 4}, 0},
		"the store protects them":    {four, fails("Delete", fault.Unauthorized), []int{1, 2, 3, 4}, 2},
		"a store with two URLs":      {four, backupsIn("world://store?a=b", ""), []int{3, 4}, 0},
	} {
		recorded.run(t, name, func(c *scene) {
			c.putBackup("", requested, sound, proven)
			for i, p := range tc.proofs {
				c.putBackup("", scheduled(i+1), sound, p)
			}
			tc.set(c)
			want := []string{requested}
			for _, n := range tc.left {
				want = append(want, scheduled(n))
			}
			equal(c, tc.kept, c.pruneBackups().Kept)
			equal(c, want, c.backupNames(""))
		})
	}
}

// The last backup before a database went back has writes that the later ones of its hour lack.
func TestPruneBackupsKeepsWhatADatabaseHasLost(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) { r.Spec.Datastore = cluster.DatastoreKine })
		var all []string
		for i, revision := range []int64{100, 200, 1e9 + 200, 1e9 + 300} {
			all = append(all, "scheduled-"+hour(0).Add(time.Duration(i)*time.Minute).Format(wire.SnapshotTime))
			c.putBackup("", all[i], sound, &cluster.BackupProof{EtcdSnapshot: cluster.EtcdSnapshot{Revision: revision}})
		}
		c.pruneBackups()
		equal(c, []string{all[1], all[3]}, c.backupNames(""))
	})
}

// After a change of spec.backup.where, backups in the new store replace those in the former one, which is forgotten when it has none.
func TestPruneBackupsInFormerStores(t *testing.T) {
	const present, silent = "world://new", "world://silent"
	recorded.test(t, func(c *scene) {
		left := func(former, now int, remembered ...string) {
			c.T.Helper()
			equal(c, []int{former, now}, []int{len(c.backupNames("")), len(c.backupNames(present))})
			equal(c, remembered, c.Record().Former.Backups)
		}
		backupsIn(present, "")(c)
		for i, where := range []string{"", "", present} {
			c.putBackup(where, scheduled(i+1), sound, proven)
		}
		c.pruneBackups()
		left(1, 1, "")

		c.silence(silent)
		backupsIn(present, "", silent)(c)
		c.putBackup(present, scheduled(4), sound, proven)
		equal(c, 1, len(c.pruneBackups().Unread))
		left(0, 2, silent)

		c.putBackup("", requested, sound, proven)
		backupsIn(present, "")(c)
		c.pruneBackups()
		left(1, 2, "")

		// The end of the cluster is the end of all.
		c.must(activities.EndBackups(c.T.Context(), c.Backups.Stores, c.Record(), time.Now()))
		inPhase(cluster.PhaseDeleted)(c)
		time.Sleep(cluster.DefaultAfterDelete)
		act(c, c.ExpireBackups, backup.ExpireBackupsInput{})
		left(0, 0, "")
	})
}

func TestPruneFormerStoresAtEveryMoment(t *testing.T) {
	const present = "world://new"
	recorded.everyMoment(t, moments{
		both(backupsIn(present, ""), func(c *scene) {
			for i, where := range []string{"", "", present, present} {
				c.putBackup(where, scheduled(i), sound, proven)
			}
		}),
		func(ctx context.Context, c *scene) error {
			return with(ctx, c.PruneBackups, backup.PruneBackupsInput{Ref: ref})
		},
		func(c *scene) {
			equal(c, [][]string{nil, {scheduled(2), scheduled(3)}, nil}, [][]string{c.backupNames(""), c.backupNames(present), c.Record().Former.Backups})
		},
	})
}

// The backup that tells when an etcd was last started stays until the next test is due. Otherwise each day has one.
func TestPruneBackupsKeepsTheTestedOne(t *testing.T) {
	recorded.test(t, func(c *scene) {
		started := 0
		c.Backups.Files = starting{c.Files(), func() error { started++; return nil }}
		for range 15 * 4 {
			key := c.putBackup("", "scheduled-"+time.Now().UTC().Format(wire.SnapshotTime), sound, nil)
			act(c, c.CheckBackup, backup.CheckBackupInput{Ref: ref, Key: key})
			c.pruneBackups()
			time.Sleep(6 * time.Hour)
		}
		c.want(started == 3 && len(c.backupNames("")) == 3, started, c.backupNames(""))
	})
}

// Backups outlive their cluster for the time in its spec, and for good if it was recovered. A store that does not answer keeps the backups in it
// and in older stores, but none in newer ones.
func TestExpireBackups(t *testing.T) {
	all := []string{"world://oldest", "world://older", "world://present"}
	deleted := inPhase(cluster.PhaseDeleted)
	elsewhere := both(deleted, func(c *scene) { c.putBackup(all[1], scheduled(24*32), sound, nil) })
	for name, tc := range map[string]struct {
		grace       time.Duration
		set         change
		silent      string
		want        outcome
		left, later []string
		noted       bool
	}{
		"not yet":                           {time.Hour, deleted, "", ok, all, all, true},
		"due":                               {0, deleted, "", ok, nil, nil, false},
		"a later cluster":                   {0, record(func(r *cluster.Record) { r.Ref.UID = "later" }), "", ok, nil, nil, false},
		"recovered":                         {0, asIs, "", ok, all, all, true},
		"recovered by another installation": {0, elsewhere, all[0], ok, all, all, false},
		"the oldest store is silent":        {0, deleted, all[0], unavailable(), all[:1], nil, false},
		"another one is":                    {0, deleted, all[1], unavailable(), all[:2], nil, false},
		"the present one is":                {0, deleted, all[2], unavailable(), all, nil, false},
	} {
		recorded.run(t, name, func(c *scene) {
			expire := func(want outcome, left []string) {
				c.T.Helper()
				act(c, c.ExpireBackups, backup.ExpireBackupsInput{}, want)
				equal(c, left, slices.DeleteFunc(slices.Clone(all), func(where string) bool { return len(c.backupNames(where)) == 0 }))
			}
			for _, where := range all {
				c.putBackup(where, requested, sound, nil)
			}
			rec := c.Record()
			rec.Spec.Backup, rec.Former.Backups = &cluster.Backup{Where: all[2], AfterDelete: new(cluster.Duration(tc.grace))}, all[:2]
			c.must(activities.EndBackups(c.T.Context(), c.Backups.Stores, rec, time.Now()))
			tc.set(c)
			heal := c.silence(tc.silent)
			expire(tc.want, tc.left)
			heal()
			expire(ok, tc.later)
			equal(c, tc.noted, len(c.ended()) > 0)
		})
	}
}

// Backups that cannot be deleted do not keep those of other clusters.
func TestExpireBackupsOfOthers(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.silence("world://a")
		for _, uid := range []string{"a", "b"} {
			c.must(c.Backups.Stores.End(c.T.Context(), activities.EndedBackups{Ref: cluster.Ref{Name: "demo", UID: uid}, Where: "world://" + uid}))
		}
		act(c, c.ExpireBackups, backup.ExpireBackupsInput{}, unavailable("(uid a)"))
		c.want(len(c.ended()) == 1 && c.ended()[0].Ref.UID == "a", c.ended())
	})
}

// schedule is that of a cluster's backups.
type schedule struct {
	backup.BackupSchedules
	now backup.BackupSchedule
	err error
	// made is the interval of the one that was created or updated.
	made time.Duration
}

func (s *schedule) BackupSchedule(context.Context, cluster.Ref) (backup.BackupSchedule, error) {
	return s.now, s.err
}

func (s *schedule) EnsureBackups(_ context.Context, _ cluster.Ref, every time.Duration) error {
	s.made = every
	return nil
}

// That a cluster is not backed up any more is noticed without a run of its schedule, which may be paused or missing.
func TestOverdue(t *testing.T) {
	type is = backup.BackupSchedule
	ago := func(hours int) time.Time { return hour(24*31 - hours) }
	spec := func(b cluster.Backup) change { return record(func(r *cluster.Record) { r.Spec.Backup = &b }) }
	old, unread := &cluster.StoppedBackups{Last: ago(3)}, &cluster.StoppedBackups{Unread: "call: it fails"}
	for name, tc := range map[string]struct {
		last        int // hours since the last backup
		schedule    is
		err         error
		set         change
		known, want *cluster.StoppedBackups
		made        time.Duration
	}{
		"backed up":                    {1, is{}, nil, asIs, nil, nil, 0},
		"too old":                      {3, is{}, nil, asIs, nil, old, 0},
		"paused":                       {2, is{Paused: "why"}, nil, asIs, nil, &cluster.StoppedBackups{Last: ago(2), Paused: "why"}, 0},
		"over":                         {1, is{}, nil, asIs, old, nil, 0},
		"just recovered":               {9, is{Created: ago(1)}, nil, asIs, nil, nil, 0},
		"the schedule is missing":      {9, is{}, failure(fault.NotFound), asIs, old, old, time.Hour},
		"the interval becomes shorter": {3, is{Every: 24 * time.Hour}, nil, asIs, nil, nil, time.Hour},
		"the interval becomes longer": {
			3,
			is{Every: time.Minute},
			nil, spec(cluster.Backup{Every: cluster.Duration(time.Hour)}), old, old,
			time.Hour,
		},
		"another worker has a shorter interval": {1, is{Every: time.Minute}, nil, asIs, nil, nil, 0},
		"the schedule is of an older release":   {9, is{Outdated: true}, nil, asIs, nil, nil, time.Hour},
		"Temporal does not answer":              {9, is{}, failure(fault.Unavailable), asIs, old, old, 0},
		"the store does not answer":             {1, is{}, nil, both(backupsIn("world://a"), func(c *scene) { c.silence("a") }), old, old, 0},
		"a new schedule has made none yet":      {3, is{Created: ago(1)}, nil, asIs, old, old, 0},
		"the schedule cannot be read":           {1, is{}, failure(fault.Unauthorized), asIs, nil, unread, 0},
		"it can be read again":                  {1, is{}, nil, asIs, unread, nil, 0},
		"the store is new":                      {1, is{}, nil, backupsIn("world://new", ""), nil, nil, 0},
		"switched off":                          {9, is{}, nil, spec(cluster.Backup{Off: true}), old, nil, 0},
		"it is being deleted":                   {9, is{}, nil, inPhase(cluster.PhaseDeleting), old, nil, 0},
	} {
		recorded.run(t, name, func(c *scene) {
			c.putBackup("", scheduled(24*31-tc.last), sound, &cluster.BackupProof{At: ago(tc.last)})
			tc.set(c)
			s := &schedule{now: tc.schedule, err: tc.err}
			s.now.Every, c.Schedules = cmp.Or(s.now.Every, time.Hour), s
			equal(c, tc.want, act(c, func(ctx context.Context, known *cluster.StoppedBackups) (*cluster.StoppedBackups, error) {
				return backup.Overdue(ctx, c.Backups, ref, known), nil
			}, tc.known))
			equal(c, tc.made, s.made)
		})
	}
}
