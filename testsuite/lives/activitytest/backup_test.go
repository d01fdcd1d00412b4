package activitytest

import (
	"cmp"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Contents of backups, as the world's nodes describe their snapshots.
const (
	sound     = `{"revision": 1, "keys": 1, "members": ["demo-cp-1"]}`
	damaged   = "no snapshot"
	ofAnother = `{"revision": 1, "keys": 1, "members": ["shop-cp-1"]}`
)

var proven = &cluster.BackupProof{}

// hour is one before the start of simulated time.
func hour(n int) time.Time { return time.Date(1999, 12, 1, n, 0, 0, 0, time.UTC) }

func scheduled(n int) string { return "scheduled-" + hour(n).Format(wire.SnapshotTime) }

var requested = "asked-" + hour(0).Format(wire.SnapshotTime)

// backups opens a store of backups by its URL; empty for the worker's own.
func (c *scene) backups(where string) backup.BackupStore {
	c.T.Helper()
	s, err := c.Backups.Stores.Open(c.T.Context(), where)
	c.must(err)
	return s
}

func writing(body string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, body)
		return err
	}
}

// putBackup returns the key of a new backup. proof is nil for one that is not checked.
func (c *scene) putBackup(where, name, body string, proof *cluster.BackupProof) string {
	c.T.Helper()
	b, err := c.backups(where).EnsureBackup(c.T.Context(), ref, name, time.Time{}, writing(body))
	if c.must(err); proof != nil {
		c.must(c.backups(where).PutProof(c.T.Context(), b.Key, *proof))
	}
	return b.Key
}

func (c *scene) backupNames(where string) (out []string) {
	c.T.Helper()
	all, err := c.backups(where).Backups(c.T.Context(), ref)
	c.must(err)
	for _, b := range all {
		out = append(out, b.Name)
	}
	return out
}

func (c *scene) proofOf(where, key string) cluster.BackupProof {
	c.T.Helper()
	b, err := c.backups(where).Backup(c.T.Context(), key)
	c.must(err)
	return *cmp.Or(b.Proof, &cluster.BackupProof{})
}

// silence keeps a further store from answering activities.
func (c *scene) silence(where string) (heal func()) {
	return c.Intercept(func(_ context.Context, call world.Call) error {
		if strings.HasPrefix(call.Target, strings.TrimPrefix(where, "world://")+":") && call.By != (world.Caller{}) {
			return failure(fault.Unavailable)
		}
		return nil
	})
}

func backupsIn(where string, former ...string) change {
	return record(func(r *cluster.Record) { r.Spec.Backup, r.Former.Backups = &cluster.Backup{Where: where}, former })
}

// starting are files whose test with a real etcd has a result.
type starting struct {
	backup.SnapshotFiles
	result func() error
}

func (s starting) Start(ctx context.Context, write func(io.Writer) error, due func(cluster.EtcdSnapshot) (bool, error)) error {
	return s.SnapshotFiles.Start(ctx, write, func(has cluster.EtcdSnapshot) (bool, error) {
		if yes, err := due(has); !yes || err != nil {
			return false, err
		}
		return true, s.result()
	})
}

// A backup comes from a healthy follower, then from the leader, then from a member with problems, and last from the newest one without a leader.
func TestTakeBackup(t *testing.T) {
	applied := func(t wire.UpgradeTarget, n uint64) change {
		return etcd(func(h *live.EtcdHealth) { h.Applied = n }, t)
	}
	for name, tc := range map[string]struct {
		set        change
		without    []string
		from       string
		leaderless bool
	}{
		"a follower":          {asIs, nil, "demo-cp-2", false},
		"the other follower":  {func(c *scene) { c.CorruptEtcd("demo-cp-2") }, nil, "demo-cp-3", false},
		"the leader":          {both(killed(cp2), etcd(func(h *live.EtcdHealth) { h.Learner = true }, cp3)), nil, "demo-cp-1", false},
		"after a damaged one": {asIs, []string{"demo-cp-2"}, "demo-cp-3", false},
		"without a leader":    {killed(cp1, cp2), nil, "demo-cp-3", true},
		"the newest data":     {both(etcd(leaderless), applied(cp1, 7), applied(cp2, 900), applied(cp3, 800)), nil, "demo-cp-2", true},
	} {
		running.run(t, name, func(c *scene) {
			both(backupsIn("world://other"), tc.set)(c)
			in := backup.TakeBackupInput{Ref: ref, At: time.Now(), Without: tc.without}
			out := act(c, c.TakeBackup, in)
			c.want(out.Node == tc.from && out.Leaderless == tc.leaderless && out.Backup.Leaderless() == tc.leaderless, out)
			equal(c, []string{out.Backup.Name}, c.backupNames("world://other"))
			_, _, err := c.backups("world://other").CopiedRecord(c.T.Context(), ref.Name, ref.UID)
			c.must(err)

			killed(planes...)(c)
			again := act(c, c.TakeBackup, in)
			c.want(again.Backup == out.Backup && again.Node == "", again)
			act(c, c.TakeBackup, backup.TakeBackupInput{Ref: ref, At: in.At.Add(time.Second)}, unavailable())
		})
	}
}

// The first backup may begin a moment before its cluster is ready. A recovery needs the record from after that.
func TestFirstBackupAwaitsTheCluster(t *testing.T) {
	small.test(t, func(c *scene) {
		inPhase(cluster.PhaseCreating)(c)
		time.AfterFunc(10*time.Second, func() { inPhase(cluster.PhaseReady)(c) })
		act(c, c.TakeBackup, backup.TakeBackupInput{Ref: ref, At: time.Now(), Scheduled: true})
		copied, _, err := c.backups("").CopiedRecord(c.T.Context(), ref.Name, ref.UID)
		c.want(copied.Phase == cluster.PhaseReady, copied.Phase, err)
	})
}

// What is wrong with a backup is stored beside it. It is proven before the test of the week begins, which condemns none.
func TestCheckBackup(t *testing.T) {
	for name, tc := range map[string]struct {
		body                      string
		start                     error
		damage, refused, untested string
	}{
		"it is complete":     {body: sound},
		"no programs":        {body: sound, start: failure(fault.NotFound), untested: "it fails"},
		"no room":            {body: sound, start: failure(fault.Unavailable), untested: "it fails"},
		"an older etcd":      {body: sound, start: failure(fault.Invalid), refused: "it fails"},
		"it is damaged":      {body: damaged, damage: "snapshot"},
		"of another cluster": {body: ofAnother, damage: "shop-cp-1"},
	} {
		recorded.run(t, name, func(c *scene) {
			key := c.putBackup("", requested, tc.body, nil)
			c.Backups.Files = starting{c.Files(), func() error {
				c.want(c.proofOf("", key).Keys > 0, "a worker that is killed now leaves it unproven")
				return tc.start
			}}
			for _, notStarted := range []string{tc.untested, ""} {
				out, p := act(c, c.CheckBackup, backup.CheckBackupInput{Ref: ref, Key: key}), c.proofOf("", key)
				c.want(out.Backup.Usable() == (tc.damage == "") && strings.Contains(p.Damage, tc.damage) && out.NotStarted == notStarted, out, p)
				c.want(p.Started.IsZero() != (tc.body == sound && tc.start == nil) && p.Refused == tc.refused && p.Untested == tc.untested, p)
			}
		})
	}
}

// A backup that turns out to be damaged is marked, so that the next restore takes another one. After a change of spec.backup.where, a restore
// reads it from the former store that has it.
func TestCheckSnapshot(t *testing.T) {
	const old, newer, silent = "world://old", "world://newer", "world://silent"
	for name, tc := range map[string]struct {
		body, sha256 string
		former       []string
		want         outcome
		marked       bool
	}{
		"complete":                    {sound, "", []string{old, newer}, ok, false},
		"damaged":                     {damaged, "", []string{old, newer}, invalid(), true},
		"of another cluster":          {ofAnother, "", []string{old}, invalid(), true},
		"not the one that is meant":   {sound, "1", []string{old}, invalid(), false},
		"another one does not answer": {sound, "", []string{old, silent}, ok, false},
		"none has it":                 {sound, "", []string{newer}, notFound(), false},
		"one may have it":             {sound, "", []string{silent, newer}, unavailable(), false},
	} {
		recorded.run(t, name, func(c *scene) {
			key := c.putBackup(old, requested, tc.body, nil)
			c.backups(newer)
			c.silence(silent)
			backupsIn("world://present", tc.former...)(c)
			act(c, c.CheckSnapshot, backup.CheckSnapshotInput{Ref: ref, Snapshot: wire.SnapshotResult{Key: key, SHA256: tc.sha256}}, tc.want)
			if equal(c, tc.marked, c.proofOf(old, key).Damage != ""); tc.marked { // and so does a recovery
				backupsIn("")(c)
				c.putBackup("", requested, tc.body, nil)
				act(c, c.FindBackup, backup.FindBackupInput{Name: ref.Name, Key: key}, invalid())
				c.want(c.proofOf("", key).Damage != "", "no mark")
			}
		})
	}
}

func TestCheckSnapshotTellsItsAge(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) { r.AheadSince = hour(0) })
		ofUpgrade, ofSchedule := c.putSnapshot("etcd/upgrade"), wire.SnapshotResult{Key: c.putBackup("", scheduled(1), sound, nil)}
		for s, want := range map[wire.SnapshotResult]time.Time{ofUpgrade: time.Now(), ofSchedule: hour(2)} {
			equal(c, want, act(c, c.CheckSnapshot, backup.CheckSnapshotInput{Ref: ref, Snapshot: s}).TakenBy)
		}
	})
}

// copyRecord puts a copy beside the backups. Its bundle is also there under the key "rotated".
func (c *scene) copyRecord(edit func(*cluster.Record)) {
	rec := c.Record()
	objects := map[string]secrets.Value{rec.Pinned.Bundle: c.bundle(), rotatedBundle: c.bundle()}
	edit(&rec)
	c.must(c.backups("").CopyRecord(c.T.Context(), hour(0), rec, objects))
}

var rotatedBundle = store.InstancePrefix(ref) + "rotated"

// A backup is found by the cluster that it is of, whatever has its name since then. A cluster that was deleted does not become ready by that,
// and its backups stay for some days.
func TestFindBackup(t *testing.T) {
	for name, tc := range map[string]struct {
		uid        string
		was, is    cluster.Phase
		want       outcome
		owner      cluster.Owner
		prolonging bool
	}{
		"a lost cluster":                       {ref.UID, cluster.PhaseReady, cluster.PhaseReady, ok, cluster.Owner{Source: "last"}, false},
		"a deleted cluster":                    {ref.UID, cluster.PhaseDeleted, cluster.PhaseFailed, ok, cluster.Owner{Source: "last", Recovered: true}, true},
		"a deleted cluster whose name is used": {"later", cluster.PhaseReady, cluster.PhaseReady, conflict(), cluster.Owner{Source: "last"}, false},
		"a deleted cluster whose name was used": {
			"later", cluster.PhaseDeleted, cluster.PhaseFailed, ok,
			cluster.Owner{Source: "first", Recovered: true},
			true,
		},
	} {
		recorded.run(t, name, func(c *scene) {
			key := c.putBackup("", requested, sound, nil)
			c.copyRecord(func(r *cluster.Record) {
				r.Recovery, r.Owner.Source = &cluster.Recovery{ID: "earlier", Key: "another"}, "first"
			})
			c.must(c.Backups.Stores.End(c.T.Context(), activities.EndedBackups{Ref: ref, Until: time.Now().Add(time.Minute)}))
			c.Edit(func(r *cluster.Record) { r.Ref.UID, r.Phase, r.Owner.Source = tc.uid, tc.was, "last" })
			for range 2 {
				out := act(c, c.FindBackup, backup.FindBackupInput{Name: ref.Name, Key: key}, tc.want)
				rec := c.Record()
				c.want(!tc.want.succeeds() || out.Record.Ref == ref && rec.Ref == ref && !rec.Recovers(), out.Record, rec)
				c.want(rec.Owner == tc.owner && rec.Phase == tc.is, rec.Owner, rec.Phase)
			}
			c.want(!tc.want.succeeds() || c.ended()[0].Until.After(time.Now().Add(time.Hour)) == tc.prolonging, c.ended())
		})
	}
}

// A store that was restored from an archive gets the record back that was copied beside the backups. No other store does.
func TestOutdatedRecordIsReplaced(t *testing.T) {
	for name, tc := range map[string]struct {
		// How far the copy is ahead of the record.
		epochs int
		time   time.Duration
		// bundle says that they have different ones.
		deleting, bundle bool
		// Whether a recovery, and a backup or a restore, replace the record.
		recovery, others bool
	}{
		"the same":                                 {},
		"the record is newer":                      {time: -time.Hour},
		"the copy is newer":                        {time: time.Hour, recovery: true},
		"secrets were rotated":                     {epochs: 2, time: time.Hour, recovery: true, others: true},
		"and the old record was written since":     {epochs: 2, time: -time.Hour, recovery: true, others: true},
		"secrets were rotated since the last copy": {epochs: -1, time: time.Hour},
		"an older release has rotated them":        {bundle: true, time: time.Hour, recovery: true, others: true},
		"the cluster is being deleted":             {epochs: 2, time: time.Hour, deleting: true},
	} {
		for caller, refusal := range map[string]outcome{"recovery": ok, "backup": notYet(), "restore": unsafe()} {
			Setup{Planes: 1}.run(t, name+"/"+caller, func(c *scene) {
				key, replaces := c.putBackup("", requested, sound, nil), map[bool]bool{true: tc.recovery, false: tc.others}[caller == "recovery"]
				c.Edit(func(r *cluster.Record) {
					r.Epoch, r.UpdatedAt, r.Temporal = 5, hour(5), cluster.TemporalNamespace{ID: "own", Since: hour(5)}
				})
				c.copyRecord(func(r *cluster.Record) {
					r.Epoch, r.UpdatedAt, r.SpecDigest, r.Temporal = 5+tc.epochs, hour(5).Add(tc.time), "copied", cluster.TemporalNamespace{ID: "lost"}
					r.Pinned.Bundle = map[bool]string{true: rotatedBundle, false: r.Pinned.Bundle}[tc.bundle]
				})
				if tc.deleting {
					inPhase(cluster.PhaseDeleting)(c)
				}
				for _, want := range []outcome{map[bool]outcome{true: refusal}[replaces], ok} {
					switch caller {
					case "recovery":
						equal(c, replaces, act(c, c.FindBackup, backup.FindBackupInput{Name: ref.Name, Key: key}).Record.SpecDigest == "copied")
					case "backup":
						act(c, c.TakeBackup, backup.TakeBackupInput{Ref: ref, At: hour(6)}, want)
					default:
						act(c, c.CheckSnapshot, backup.CheckSnapshotInput{Ref: ref, Snapshot: wire.SnapshotResult{Key: key}}, want)
					}
				}
				rec := c.Record()
				c.want((rec.SpecDigest == "copied") == replaces && rec.Temporal.ID == "own", rec.SpecDigest, rec.Temporal)
			})
		}
	}
}

// The record never names secrets that are not put back yet.
func TestOutdatedRecordAtEveryMoment(t *testing.T) {
	recorded.everyMoment(t, moments{
		func(c *scene) {
			c.putBackup("", requested, sound, proven)
			c.copyRecord(func(r *cluster.Record) { r.Epoch, r.Pinned.Bundle = 1, rotatedBundle })
			c.Intercept(func(context.Context, world.Call) error { c.bundle(); return nil })
		},
		func(ctx context.Context, c *scene) error {
			return with(ctx, c.FindBackup, backup.FindBackupInput{Name: ref.Name, Key: store.BackupKey(ref, requested)})
		},
		func(c *scene) {
			c.want(c.Record().Pinned.Bundle == rotatedBundle && c.revision() == 2, c.Record().Pinned, c.revision())
		},
	})
}

// A backup is stored, checked and makes room once, whenever the worker is killed.
func TestBackupAtEveryMoment(t *testing.T) {
	at := hour(24 * 32) // later than any attempt, so that all name their backup alike
	Setup{Planes: 1}.everyMoment(t, moments{
		func(c *scene) {
			c.putBackup("", scheduled(0), sound, &cluster.BackupProof{EtcdSnapshot: cluster.EtcdSnapshot{Members: []string{"demo-cp-1"}}})
			c.putBackup("", scheduled(1), sound, &cluster.BackupProof{EtcdSnapshot: cluster.EtcdSnapshot{Members: []string{"demo-cp-1"}}})
		},
		func(ctx context.Context, c *scene) error {
			out, err := c.TakeBackup(ctx, backup.TakeBackupInput{Ref: ref, At: at, Scheduled: true})
			if err == nil {
				err = with(ctx, c.CheckBackup, backup.CheckBackupInput{Ref: ref, Key: out.Backup.Key})
			}
			return cmp.Or(err, with(ctx, c.PruneBackups, backup.PruneBackupsInput{Ref: ref}))
		},
		func(c *scene) {
			equal(c, []string{scheduled(1), scheduled(24 * 32)}, c.backupNames(""))
			c.want(c.proofOf("", store.BackupKey(ref, scheduled(24*32))).Keys > 0, "it is not proven")
		},
	})
}
