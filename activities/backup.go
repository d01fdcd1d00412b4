package activities

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Backups takes backups of etcd, checks them, and deletes old ones.
type Backups struct {
	Store    Store
	Stores   BackupStores
	Files    SnapshotFiles
	Machines Machines
	Settings BackupSettings
	// Schedules are for Overdue.
	Schedules BackupSchedules
	// Now returns the time of checks.
	Now func() time.Time

	newest gauges
}

// TakeBackupInput names a backup by its cluster and time.
type TakeBackupInput struct {
	Ref cluster.Ref `json:"ref"`
	// At identifies the backup, and orders the backups of a cluster.
	At time.Time `json:"at"`
	// Scheduled backups are deleted when newer ones replace them, others after the cluster.
	Scheduled bool `json:"scheduled,omitempty"`
	// Without are names of control planes that have given a damaged one.
	Without []string `json:"without,omitempty"`
}

// TakeBackupResult is a stored backup.
type TakeBackupResult struct {
	Backup cluster.StoredBackup `json:"backup"`
	// Node is the control plane that gave it; empty when an earlier attempt stored it.
	Node string `json:"node,omitempty"`
	// Leaderless means that the node's member of etcd had no leader and may have old data.
	Leaderless bool `json:"leaderless,omitempty"`
	// Skipped is the reason why nothing was stored.
	Skipped string `json:"skipped,omitempty"`
}

// TakeBackup stores a backup of etcd, from a follower if there is a healthy one, so that the leader has no
// additional work. Without a leader it takes what a control plane has, which may be old. The cluster is
// not changed. Safe to repeat: a backup that is stored already is returned without asking a control plane.
// Errors: Unavailable when no control plane gives one.
func (b *Backups) TakeBackup(ctx context.Context, in TakeBackupInput) (TakeBackupResult, error) {
	report, stop := progress(ctx, "backing up etcd")
	defer stop()
	if in.Scheduled {
		if err := b.awaitCreated(ctx, in.Ref); err != nil {
			return TakeBackupResult{}, err
		}
	}
	rec, bundle, err := open(ctx, b.Store, in.Ref)
	if err != nil {
		return TakeBackupResult{}, err
	}
	if in.Scheduled && rec.Spec.Backup.Interval(b.Settings.Every) <= 0 {
		return TakeBackupResult{Skipped: "backups are disabled by spec.backup or --backup-every"}, nil
	}
	backups, err := b.Stores.Open(ctx, rec.Spec.Backup.Store())
	if err == nil { // the copy of an outdated record would take the place of the right keys
		err = recordCopies{b.Store, b.Stores, backups}.refuseOutdated(ctx, in.Ref, fault.NotYet)
	}
	if err == nil {
		_, err = b.noteNewest(ctx, backups, rec)
	}
	if err != nil {
		b.newest.prolong(b.gauge(rec)) // an alert must not end because the store does not answer
		return TakeBackupResult{}, err
	}
	kind := askedSnapshot
	if in.Scheduled {
		kind = scheduledSnapshot
	}
	name := strings.TrimPrefix(kind, etcdFolder) + in.At.UTC().Format(snapshotTime)
	from := snapshotSources{machines: b.Machines, bundle: bundle, report: report, planes: slices.DeleteFunc(ControlPlanes(rec.ControlPlanes),
		func(t UpgradeTarget) bool { return slices.Contains(in.Without, t.Node.Name) })}
	var out TakeBackupResult
	out.Node, out.Leaderless, err = from.take(ctx, "back up etcd", name, func(name string, write func(io.Writer) error) (err error) {
		out.Backup, err = backups.EnsureBackup(ctx, in.Ref, name, write)
		return err
	})
	if err != nil {
		return TakeBackupResult{}, err
	}
	return out, b.copyRecord(ctx, backups, in.At, rec, bundle)
}

// awaitCreated waits for the end of a cluster's creation. Its schedule begins just before, and the copy of the record has to be that
// of a ready cluster. Errors: NotYet after a minute.
func (b *Backups) awaitCreated(ctx context.Context, ref cluster.Ref) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return poll(ctx, "back up etcd", time.Second, func(ctx context.Context) (bool, string, error) {
		rec, _, err := readRecord(ctx, b.Store, ref)
		return err != nil || rec.Phase != cluster.PhaseCreating, "the cluster is being created", nil //nolint:nilerr // the caller reads it again
	})
}

// etcdFolder begins the names of snapshots in a cluster's folder of the store.
const etcdFolder = "etcd/"

// snapshotSources are the control planes that may provide a snapshot, the best first. They are asked for the state
// of etcd when the first one is needed.
type snapshotSources struct {
	machines Machines
	bundle   secrets.Value
	planes   []UpgradeTarget
	report   func(string)
	asked    bool
	// led are those whose member has a leader, alone those whose member has none. Each is removed when it is
	// tried. why has the error of each that failed.
	led, alone []UpgradeTarget
	why        []string
}

// errNoneLeft means that all control planes were tried.
var errNoneLeft = errors.New("no control plane is left")

// ensureSnapshot stores what write writes under a name, unless there is a snapshot with this name.
type ensureSnapshot func(name string, write func(io.Writer) error) error

// take stores a snapshot of the first control plane that provides one, and returns the name of its node; none if the snapshot was
// stored already. If only a member without a leader provides one, the snapshot's name gets a suffix. Errors: Unavailable when none does.
func (g *snapshotSources) take(ctx context.Context, op, name string, ensure ensureSnapshot) (node string, noLeader bool, err error) {
	node, err = g.store(ctx, name, &g.led, ensure)
	if noLeader = errors.Is(err, errNoneLeft); noLeader {
		node, err = g.store(ctx, name+leaderless, &g.alone, ensure)
	}
	if errors.Is(err, errNoneLeft) {
		err = fault.New(fault.Unavailable, op, "no control plane could provide a snapshot: %s", strings.Join(g.why, "; "))
	}
	return node, noLeader, err
}

// store is take for one list of control planes. Errors: errNoneLeft.
func (g *snapshotSources) store(ctx context.Context, name string, of *[]UpgradeTarget, ensure ensureSnapshot) (string, error) {
	for {
		node := ""
		err := ensure(name, func(w io.Writer) error {
			g.ask(ctx)
			if len(*of) == 0 {
				return errNoneLeft
			}
			t := (*of)[0]
			*of, node = (*of)[1:], t.Node.Name
			return g.machines.Snapshot(ctx, g.bundle, t.Node.Address, &countingWriter{w: w, report: g.report})
		})
		if err == nil || node == "" || ctx.Err() != nil || !fault.Retryable(err) {
			return node, err
		}
		g.why = append(g.why, node+": "+err.Error())
	}
}

// ask sorts the control planes by the state of their member of etcd: followers without errors, the leader,
// those with errors and learners. Of those without a leader, the one with the newest data is first.
func (g *snapshotSources) ask(ctx context.Context) {
	if g.asked {
		return
	}
	g.asked = true
	healths, errs := askEtcd(ctx, g.machines, g.bundle, g.planes)
	rank, applied := map[string]int{}, map[string]uint64{}
	for i, t := range g.planes {
		h := healths[i]
		switch {
		case errs[i] != nil:
			g.why = append(g.why, t.Node.Name+": "+errs[i].Error())
			continue
		case !h.Running:
			g.why = append(g.why, t.Node.Name+": "+etcdDown)
			continue
		case h.Leader == 0:
			g.alone, applied[t.Node.Name] = append(g.alone, t), h.Applied
			continue
		case h.Learner || len(h.Errors) > 0:
			rank[t.Node.Name] = 2
		case h.Leader == h.MemberID:
			rank[t.Node.Name] = 1
		}
		g.led = append(g.led, t)
	}
	slices.SortStableFunc(g.led, func(a, b UpgradeTarget) int { return cmp.Compare(rank[a.Node.Name], rank[b.Node.Name]) })
	slices.SortStableFunc(g.alone, func(a, b UpgradeTarget) int { return cmp.Compare(applied[b.Node.Name], applied[a.Node.Name]) })
}

// copyRecord stores what beside the data of etcd is needed to recover the cluster, should its record be lost or
// the cluster be deleted.
func (b *Backups) copyRecord(ctx context.Context, backups BackupStore, at time.Time, rec cluster.Record, bundle secrets.Value) error {
	objects := map[string]secrets.Value{rec.Pinned.Bundle: bundle}
	var keys []string
	for _, c := range slices.Concat(rec.Pinned.BaseConfig, rec.FormerKeys) {
		keys = append(keys, c.Ref)
	}
	if r := rec.Rotation; r != nil {
		keys = append(keys, r.Old, r.New)
	}
	for _, key := range keys {
		body, err := b.Store.Object(ctx, rec.Ref, key)
		if err != nil {
			return err
		}
		objects[key] = body
	}
	spec := cluster.Cluster{Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}
	documents := spec.Sources()
	former := slices.Clone(rec.FormerManifests)
	for _, f := range rec.FormerAddons {
		if f.Ref != "" {
			former = append(former, f.Manifest)
		}
	}
	for _, m := range former { // they tell what to delete
		documents = append(documents, cluster.NamedSource{Field: "former manifest " + m.Name, Source: &m.Source})
	}
	for _, s := range documents {
		body, err := b.Store.Body(ctx, rec.Ref, s.Source.Ref, s.Source.SHA256)
		if fault.Is(err, fault.NotFound) { // the backup must not fail for it
			activity.GetLogger(ctx).Warn("a document of the spec is missing from the store", "field", s.Field)
			continue
		}
		if err != nil {
			return err
		}
		objects[s.Source.Ref] = body
	}
	return backups.CopyRecord(ctx, at, rec, objects)
}

// CheckBackupInput names a stored backup.
type CheckBackupInput struct {
	Ref cluster.Ref `json:"ref"`
	Key string      `json:"key"`
}

// CheckBackupResult is the checked backup.
type CheckBackupResult struct {
	Backup cluster.StoredBackup `json:"backup"`
	// NotStarted is the reason why no etcd was started from it though that was due.
	NotStarted string `json:"notStarted,omitempty"`
}

// startEvery is the time between two tests in which an etcd is started from a backup of a cluster.
const startEvery = 7 * 24 * time.Hour

// CheckBackup reads a stored backup as a restore does, and stores what it has found: the backup is proven, or
// damaged. Then it starts an etcd from it, if that was not done for a week. A damaged one is a result, no error.
// Safe to repeat. Errors: Unauthorized when the key does not open it.
func (b *Backups) CheckBackup(ctx context.Context, in CheckBackupInput) (CheckBackupResult, error) {
	defer heartbeat(ctx, "checking the backup")()
	var out CheckBackupResult
	rec, _, err := readRecord(ctx, b.Store, in.Ref)
	if err != nil {
		return out, err
	}
	backups, err := b.Stores.Open(ctx, rec.Spec.Backup.Store())
	if err != nil {
		return out, err
	}
	if out.Backup, err = backups.Backup(ctx, in.Key); err != nil || out.Backup.Proof != nil {
		return out, err
	}
	read := func(w io.Writer) error { return backups.ReadBackup(ctx, out.Backup, w) }
	proof, due := cluster.BackupProof{At: b.Now().UTC()}, false
	var unstored error // kept from Start, which takes a full disk for its own
	err = b.Files.Start(ctx, read, func(has cluster.EtcdSnapshot) (bool, error) {
		proof.EtcdSnapshot = has
		err := ofCluster(rec, has.Members)
		if err == nil && !due {
			// The weekly test needs more room and time, and must not keep a backup from being proven.
			out.Backup.Proof = &proof
			due, unstored = b.prove(ctx, backups, rec, out.Backup)
		}
		return due, err
	})
	switch {
	case out.Backup.Proof == nil && fault.Is(err, fault.Invalid):
		proof.Damage, out.Backup.Proof = reasonOf(err), &proof
	case !due, err != nil && ctx.Err() != nil:
		return out, cmp.Or(unstored, err)
	case err == nil:
		proof.Started = proof.At
	case fault.Is(err, fault.Invalid): // all of it could be read, so this is no damage
		proof.Refused = reasonOf(err)
	default:
		proof.Untested = reasonOf(err)
	}
	out.NotStarted = proof.Untested
	return out, backups.PutProof(ctx, in.Key, proof)
}

// prove stores the proof of a backup that is not damaged, and reports whether the weekly test is due.
func (b *Backups) prove(ctx context.Context, backups BackupStore, rec cluster.Record, backup cluster.StoredBackup) (bool, error) {
	if err := backups.PutProof(ctx, backup.Key, *backup.Proof); err != nil {
		return false, err
	}
	if backup.Sound() {
		b.report(ctx, rec, backup.At)
	}
	all, err := backups.Backups(ctx, rec.Ref)
	return err == nil && lastStarted(all, b.Now()) == "", err
}

// ofCluster returns an error (Invalid) if the members of etcd in a snapshot are machines of another cluster.
func ofCluster(rec cluster.Record, members []string) error {
	own := cluster.MachineName(rec.Ref.Name, cluster.ControlPlaneGroup, "")
	if len(members) == 0 || slices.ContainsFunc(members, func(m string) bool { return strings.HasPrefix(m, own) }) {
		return nil
	}
	return fault.New(fault.Invalid, "check a backup", "it belongs to another cluster, with the control planes %s", listed(members))
}

// lastStarted returns the key of the newest backup from which an etcd was started for a test, empty when the next test is due.
func lastStarted(all []cluster.StoredBackup, now time.Time) string {
	for _, s := range slices.Backward(all) {
		if s.Proof != nil && now.Sub(s.Proof.Started) < startEvery {
			return s.Key
		}
	}
	return ""
}

// noteNewest returns the time of the newest proven backup, zero for none, and reports it as a metric. Until a new store has one, that
// is in a former store.
func (b *Backups) noteNewest(ctx context.Context, backups BackupStore, rec cluster.Record) (time.Time, error) {
	proven := cluster.StoredBackup.Sound
	last, err := backups.LastBackup(ctx, rec.Ref, proven)
	for i := len(rec.FormerBackups) - 1; i >= 0 && err == nil && last == nil; i-- {
		last = b.newestFormer(ctx, rec.Ref, rec.FormerBackups[i], proven)
	}
	switch {
	case err != nil:
		return time.Time{}, err
	case last == nil:
		b.report(ctx, rec, rec.CreatedAt) // a cluster whose backups fail from the start is reported, too
		return time.Time{}, nil
	}
	b.report(ctx, rec, last.At)
	return last.At, nil
}

// newestFormer returns the newest backup in a former store. One that does not answer counts as empty: it may be the reason for the
// new store, which has to get backups.
func (b *Backups) newestFormer(ctx context.Context, ref cluster.Ref, where string, wanted func(cluster.StoredBackup) bool) *cluster.StoredBackup {
	ctx, cancel := within(ctx, factsTimeout)
	defer cancel()
	former, err := b.Stores.OpenFormer(ctx, where)
	if err != nil {
		return nil
	}
	last, err := former.LastBackup(ctx, ref, wanted)
	if err != nil {
		return nil
	}
	return last
}

func (b *Backups) report(ctx context.Context, rec cluster.Record, at time.Time) {
	tags, life := b.gauge(rec)
	b.newest.report(activity.GetMetricsHandler(ctx), MetricLastBackup, tags, float64(at.Unix()), life)
}

// gauge returns the tags of a cluster's gauge, and how long it stays without another report.
func (b *Backups) gauge(rec cluster.Record) (tags map[string]string, life time.Duration) {
	return map[string]string{"cluster": rec.Ref.Name}, 4 * max(rec.Spec.Backup.Interval(b.Settings.Every), cluster.DefaultBackupInterval)
}

// MetricLastBackup is the gauge with the time of the newest proven backup, by cluster.
const MetricLastBackup = "ichor_last_backup_timestamp_seconds"
