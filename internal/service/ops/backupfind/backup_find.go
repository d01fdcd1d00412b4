// Package backupfind finds the backup or the snapshot that a restore or a recovery takes, in any of the stores of a cluster.
package backupfind

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/backupplan"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Finder reads the stores with backups, for one call. They stay open until close.
type Finder struct {
	Installation runs.Installation
	opened       []*store.Store
}

// Close closes the stores that were opened.
func (a *Finder) Close() {
	for _, st := range a.opened {
		_ = st.Close() // nothing is buffered
	}
}

// BackupStore opens the store that has the backups of a cluster.
func (a *Finder) BackupStore(ctx context.Context, st *store.Store, rec cluster.Record) (*store.Store, error) {
	backups, err := a.StoreAt(ctx, st, rec.RestoresFrom())
	if errors.Is(err, store.ErrNoStore) {
		err = fmt.Errorf("the backups of cluster %q are in the store of spec.backup.where: %w", rec.Ref.Name, err)
	}
	return backups, err
}

// StoreAt opens a store with the key of the worker's, or returns that for an empty URL.
func (a *Finder) StoreAt(ctx context.Context, st *store.Store, where string) (*store.Store, error) {
	if where == "" {
		return st, nil
	}
	other, err := a.Installation.OpenBackups(ctx, where)
	if err == nil {
		a.opened = append(a.opened, other)
	}
	return other, err
}

// openFormer is storeAt for a store that the spec has named before. Errors name it.
func (a *Finder) openFormer(ctx context.Context, st *store.Store, where string) (*store.Store, error) {
	former, err := a.StoreAt(ctx, st, where)
	if err != nil {
		return nil, fmt.Errorf("the previous backup store %s cannot be opened: %w", store.Location(store.Options{URL: where}), err)
	}
	return former, nil
}

// Chosen is a snapshot to restore.
type Chosen struct {
	store.Stream
	At time.Time
	// objects is how many keys etcd had; 0 if that is not known.
	objects int
	// doubts are sentences about what else a restore from it may cost.
	doubts string
	// damaged says that its last check has failed.
	damaged bool
}

// String says what it is, for a person who decides about a restore.
func (c Chosen) String() string {
	out := c.Key
	if !c.At.IsZero() {
		out += " of " + c.At.Local().Format(time.DateTime)
	}
	if c.objects > 0 {
		out += fmt.Sprintf(" with %d objects", c.objects)
	}
	return out
}

// Origin names it in the summary of a run. A cluster with kine needs none.
func (c Chosen) Origin() string { return cmp.Or(c.Key, "the database") }

// Lost says what a restore loses.
func (c Chosen) Lost(now time.Time) string {
	if c.At.IsZero() {
		return "All later changes in Kubernetes are lost."
	}
	return fmt.Sprintf("The changes in Kubernetes of the last %s are lost. Machines, volumes and load balancers that were created since then stay in the "+
		"cloud.%s", now.Sub(c.At).Round(time.Minute), c.doubts)
}

func chosenBackup(b cluster.StoredBackup) Chosen {
	out := Chosen{Stream: store.Stream{Key: b.Key, SHA256: b.SHA256, Bytes: b.Bytes}, At: b.At}
	if b.Proven() {
		out.objects = b.Proof.Keys
	}
	if out.damaged = b.Damaged(); out.damaged {
		out.doubts += " The backup was damaged at its last check (" + b.Proof.Damage + "), and is checked again before anything changes."
	}
	if b.Leaderless() {
		out.doubts += " Its etcd member had no leader, so earlier changes may be missing, too."
	}
	if b.Corrupt() {
		out.doubts += " etcd had a CORRUPT alarm, so its data may be wrong."
	}
	if b.Proven() && slices.Contains(b.Proof.Alarms, cluster.AlarmNoSpace) {
		out.doubts += " etcd had a NOSPACE alarm, which will recur if the data still exceeds its quota."
	}
	return out
}

// backup finds a backup of a cluster by its key, in the present store or a former one.
func (a *Finder) backup(ctx context.Context, st *store.Store, rec cluster.Record, key string) (Chosen, error) {
	backups, err := a.BackupStore(ctx, st, rec)
	if err != nil {
		return Chosen{}, err
	}
	found, missing := named(ctx, backups, key)
	if !fault.Is(missing, fault.NotFound) {
		return found, missing
	}
	for _, where := range slices.Backward(rec.Former.Backups) {
		former, err := a.openFormer(ctx, st, where)
		if err == nil {
			found, err = named(ctx, former, key)
		}
		if err == nil {
			return found, nil
		}
		if !fault.Is(err, fault.NotFound) {
			missing = err // it may be there
		}
	}
	return Chosen{}, missing
}

// named is backup in a store that is open. One that is marked as damaged is not refused: its parts may be back, and the worker reads it first.
func named(ctx context.Context, backups *store.Store, key string) (Chosen, error) {
	b, err := backups.Backups().Get(ctx, key)
	return chosenBackup(b), err
}

// newestAmong is backupplan.LatestBackup, without a key for none. It is sure if older backups cannot change it.
func newestAmong(all []cluster.StoredBackup) (best Chosen, sure bool) {
	b := backupplan.LatestBackup(all)
	if b == nil {
		return Chosen{}, false
	}
	return chosenBackup(*b), slices.ContainsFunc(all, cluster.StoredBackup.Usable)
}

// newestOf is newestAmong for the backups in one store. Errors: NotFound.
func newestOf(ctx context.Context, backups *store.Store, rec cluster.Record) (Chosen, error) {
	all, err := backups.Backups().List(ctx, rec.Ref)
	if err != nil {
		return Chosen{}, err
	}
	best, _ := newestAmong(all)
	if len(all) == 0 && len(rec.Former.Backups) > 0 {
		url := "URL"
		if len(rec.Former.Backups) == 1 {
			url = cmp.Or(rec.Former.Backups[0], url)
		}
		return Chosen{}, fault.New(fault.NotFound, "find a backup", "the store has no backup of cluster %q yet. List those in its previous stores with: "+
			"%s. If all its machines are lost, run: %s", rec.Ref.Name, remedy.ListBackups(rec.Ref.Name), remedy.RecoverFromStore(rec.Ref.Name, url))
	}
	if best.Key == "" {
		return Chosen{}, noBackup(rec, all, remedy.RecoverFrom)
	}
	return best, nil
}

// AnyKey stands for the key of a backup that the user chooses.
const AnyKey = "KEY"

// noBackup says that "latest" has nothing to choose from all backups. A command reads a damaged one again if its flag names that.
func noBackup(rec cluster.Record, all []cluster.StoredBackup, from func(name, key string) remedy.Remedy) error {
	if len(all) > 0 {
		return fault.New(fault.NotFound, "find a backup", "all backups of cluster %q were damaged at their last check. To check the newest again, "+
			"run: %s", rec.Ref.Name, from(rec.Ref.Name, all[len(all)-1].Key))
	}
	if rec.Phase != cluster.PhaseReady {
		return fault.New(fault.NotFound, "find a backup", "the store has no snapshot of cluster %q", rec.Ref.Name)
	}
	return fault.New(fault.NotFound, "find a backup", "the store has no snapshot of cluster %q; while a control plane still has its data, create one with: %s",
		rec.Ref.Name, remedy.Backup(rec.Ref.Name))
}

// newest finds the newest backup of a cluster, or the snapshot of a later upgrade. Until the present store has a backup, the newest
// one is in a former store. If that does not answer, people decide whether an older one will do.
func (a *Finder) newest(ctx context.Context, st *store.Store, rec cluster.Record) (Chosen, error) {
	backups, err := a.BackupStore(ctx, st, rec)
	if err != nil {
		return Chosen{}, err
	}
	all, err := backups.Backups().List(ctx, rec.Ref)
	if err != nil {
		return Chosen{}, err
	}
	best, sure := newestAmong(all)
	var silent error
	for i := len(rec.Former.Backups) - 1; i >= 0 && !sure && silent == nil; i-- {
		var older []cluster.StoredBackup
		older, silent = a.formerList(ctx, st, rec.Former.Backups[i], rec.Ref)
		all = append(older, all...)
		best, sure = newestAmong(all)
	}
	none := best.Key == ""
	found, at, err := st.Streams().Newest(ctx, store.InstancePrefix(rec.Ref)+SnapshotFolder, api.SecondChoice)
	switch {
	case none && silent != nil:
		return Chosen{}, olderOnly(rec.Ref.Name, found.Key, silent)
	case err == nil && (none || at.After(best.At) && (!sure || !api.SecondChoice(found.Key))):
		return Chosen{Stream: found, At: at}, nil
	case err != nil && !fault.Is(err, fault.NotFound) && (none || !fault.Is(err, fault.Invalid)):
		return Chosen{}, err
	case none:
		return Chosen{}, noBackup(rec, all, remedy.RestoreFrom)
	}
	return best, nil
}

func (a *Finder) formerList(ctx context.Context, st *store.Store, where string, ref cluster.Ref) ([]cluster.StoredBackup, error) {
	former, err := a.openFormer(ctx, st, where)
	if err != nil {
		return nil, err
	}
	return former.Backups().List(ctx, ref)
}

// olderOnly says how to restore an older backup, or the snapshot of the last upgrade if there is one, while the store with the newest
// backup does not answer.
func olderOnly(name, upgrade string, silent error) error {
	if upgrade != "" {
		upgrade = "; the last upgrade has stored " + upgrade
	}
	return fmt.Errorf("the newest backup of cluster %q cannot be read: %w. To restore an older one, run: %s. Keys are listed by: %s%s",
		name, silent, remedy.RestoreFrom(name, AnyKey), remedy.ListBackups(name), upgrade)
}

// FormerStore is a store that the spec has named before, and what it still has.
type FormerStore struct {
	Location string                 `json:"location"`
	Backups  []cluster.StoredBackup `json:"backups,omitempty"`
	// Unread is why it cannot be read.
	Unread string `json:"unread,omitempty"`
}

// MovedBackups reads the stores that the spec has named before. One that does not answer is part of the answer.
func (a *Finder) MovedBackups(ctx context.Context, st *store.Store, rec cluster.Record) []FormerStore {
	var out []FormerStore
	for _, where := range rec.Former.Backups {
		f := FormerStore{Location: st.Location()}
		if where != "" {
			f.Location = store.Location(store.Options{URL: where})
		}
		at, err := a.StoreAt(ctx, st, where)
		if err == nil {
			f.Backups, err = at.Backups().List(ctx, rec.Ref)
		}
		if err != nil {
			f.Unread = err.Error()
		}
		out = append(out, f)
	}
	return out
}

// NewestSnapshot is the value of --snapshot that means the last one.
const NewestSnapshot = "latest"

// FindSnapshot finds a stored snapshot of a cluster. Without a key that is the newest one, and with kine none.
func FindSnapshot(ctx context.Context, a *Finder, name, key string) (Chosen, error) {
	st, rec, err := runs.RecordOf(ctx, a.Installation, name)
	if err != nil {
		return Chosen{}, err
	}
	folder := store.InstancePrefix(rec.Ref) + SnapshotFolder
	if key == NewestSnapshot && rec.Restoring.Key != "" { // the unfinished restore has made a newer backup, of what it replaces
		key = rec.Restoring.Key
	}
	switch {
	case key == "" && rec.Spec.HasDatabase():
		return Chosen{}, nil
	case key == "", key == NewestSnapshot:
		return a.newest(ctx, st, rec)
	case strings.HasPrefix(key, store.BackupPrefix(rec.Ref)):
		return a.backup(ctx, st, rec, key)
	case !strings.HasPrefix(key, folder):
		return Chosen{}, report.BadRequest{
			Err: fmt.Errorf("--snapshot: %q is not the key of a backup of this cluster; %s lists them", key, remedy.ListBackups(name)),
		}
	}
	found, at, err := st.Streams().GetWithTime(ctx, key)
	return Chosen{Stream: found, At: at}, err
}

// SnapshotFolder has the snapshots that upgrades store, in the folder of a cluster.
const SnapshotFolder = "etcd/"
