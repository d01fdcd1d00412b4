package cluster

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Backup says how often etcd is backed up, where to, and how long backups stay. Settings that it
// lacks are those of the worker.
type Backup struct {
	// Off switches backups by schedule off. "ichor backup" still works.
	Off bool `json:"off,omitempty"`
	// Every is the time between two backups; default "1h".
	Every Duration `json:"every,omitempty" jsonschema:"type=string"`
	// Keep says which backups stay when newer ones exist.
	Keep *BackupKeep `json:"keep,omitempty"`
	// Where is the URL of a store for the backups, written as that of the worker's store, in which
	// they are by default.
	Where string `json:"where,omitempty" text:"free"`
	// AfterDelete is how long the backups stay when the cluster is deleted; default "720h".
	AfterDelete *Duration `json:"afterDelete,omitempty" jsonschema:"type=string"`
}

// BackupKeep is how many backups stay: the last one of each hour, day and week that has any. All are
// counted in UTC, and the newest backup always stays.
type BackupKeep struct {
	// Hourly is the number of hours.
	Hourly int `json:"hourly,omitempty" jsonschema:"minimum=0,maximum=1000"`
	// Daily is the number of days.
	Daily int `json:"daily,omitempty" jsonschema:"minimum=0,maximum=1000"`
	// Weekly is the number of weeks, which begin on Monday.
	Weekly int `json:"weekly,omitempty" jsonschema:"minimum=0,maximum=1000"`
}

const (
	// MinBackupInterval leaves time for one backup before the next is due.
	MinBackupInterval = 5 * time.Minute
	// DefaultBackupInterval is the time between two backups. Gardener and kOps take as many or more.
	DefaultBackupInterval = time.Hour
	// DefaultAfterDelete is how long backups outlive their cluster.
	DefaultAfterDelete = 30 * 24 * time.Hour
)

// DefaultBackupKeep are the numbers of Gardener.
//
// Source: docs/usage/garbage_collection.md of gardener/etcd-backup-restore.
var DefaultBackupKeep = BackupKeep{Hourly: 24, Daily: 7, Weekly: 4}

// Interval is the time between two backups, 0 for none. by is the worker's setting.
func (b *Backup) Interval(by time.Duration) time.Duration {
	switch {
	case b == nil:
		return by
	case b.Off:
		return 0
	}
	return cmp.Or(time.Duration(b.Every), by, DefaultBackupInterval)
}

// Kept says which backups stay. by is the worker's setting.
func (b *Backup) Kept(by BackupKeep) BackupKeep {
	if b == nil || b.Keep == nil {
		return by
	}
	return *b.Keep
}

// Store is the URL of the store that has the backups; empty for the worker's.
func (b *Backup) Store() string {
	if b == nil {
		return ""
	}
	return b.Where
}

// FormerBackups returns the field of a record for when its spec is replaced.
func FormerBackups(rec Record, next Spec) []string {
	was, is := rec.Spec.Backup.Store(), next.Backup.Store()
	out := slices.DeleteFunc(slices.Clone(rec.Former.Backups), func(where string) bool { return where == was || where == is })
	if was != is {
		out = append(out, was)
	}
	return out
}

// Grace is how long backups stay after their cluster is deleted.
func (b *Backup) Grace() time.Duration {
	if b == nil || b.AfterDelete == nil {
		return DefaultAfterDelete
	}
	return time.Duration(*b.AfterDelete)
}

// normalise makes settings nil that say nothing. Defaults stay out, so that the digests of
// existing specs do not change.
func (b *Backup) normalise() *Backup {
	if b == nil || reflect.ValueOf(*b).IsZero() {
		return nil
	}
	out := *b
	if b.Keep != nil {
		out.Keep = new(*b.Keep)
	}
	if b.AfterDelete != nil {
		out.AfterDelete = new(*b.AfterDelete)
	}
	return &out
}

// StoredBackup is a backup of etcd in a store.
type StoredBackup struct {
	// Name orders the backups of a cluster by time.
	Name string `json:"name"`
	// At is when its snapshot began. For backups of 0.8.0 and before, it is when that was requested.
	At time.Time `json:"at"`
	// Requested is the time of the request, by which a repetition finds the backup.
	Requested time.Time `json:"requested,omitzero"`
	// Key, SHA256 and Bytes are those of the stored, compressed data.
	Key    string `json:"key"`
	SHA256 string `json:"sha256,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"`
	// Proof is nil while the backup has not been checked.
	Proof *BackupProof `json:"proof,omitempty"`
}

// StoppedBackups says that a cluster is not backed up any more.
type StoppedBackups struct {
	// Last is when the newest complete backup was made; zero for never.
	Last time.Time `json:"last,omitzero"`
	// Paused says that the schedule is paused, and why.
	Paused string `json:"paused,omitempty"`
	// Unread is why the backups or their schedule cannot be read. Nothing else is known then.
	Unread string `json:"unread,omitempty"`
}

// Missing reports whether backups were seen to be missing.
func (s *StoppedBackups) Missing() bool { return s != nil && s.Unread == "" }

// BackupProof is the result of reading a backup from its store.
type BackupProof struct {
	// At is when it was read. Damage says what is wrong with it; empty for nothing.
	At     time.Time `json:"at"`
	Damage string    `json:"damage,omitempty"`
	EtcdSnapshot
	// Started is when an etcd was last restored from it for a test; zero for never.
	Started time.Time `json:"started,omitzero"`
	// Refused is why an etcd could not be started from it.
	Refused string `json:"refused,omitempty"`
	// Untested is why that was not tried, though it was due.
	Untested string `json:"untested,omitempty"`
}

// EtcdSnapshot describes the database in a snapshot of etcd.
type EtcdSnapshot struct {
	Revision int64 `json:"revision,omitempty"`
	Keys     int   `json:"keys,omitempty"`
	// Size is that of the database in bytes.
	Size int64 `json:"size,omitempty"`
	// Members are the names of the members of etcd, which are those of control planes.
	Members []string `json:"members,omitempty"`
	// Alarms are those that any member had raised, sorted. A restore leaves them out.
	Alarms []string `json:"alarms,omitempty"`
	// Storage is the version of the data, for example "3.6.0"; etcd before 3.6 writes none.
	Storage string `json:"storage,omitempty"`
}

// Alarms of etcd: its database has reached its quota, and members have different data.
const (
	AlarmNoSpace = "NOSPACE"
	AlarmCorrupt = "CORRUPT"
)

// Leaderless ends the name of a backup from a member of etcd that had no leader.
const Leaderless = "-leaderless"

// Leaderless reports whether the backup is of a member without a leader, whose data may have any age.
func (b StoredBackup) Leaderless() bool { return strings.HasSuffix(b.Key, Leaderless) }

// BeforeRestore begins the name of the backup that a restore takes of the etcd that it replaces.
const BeforeRestore = "before-restore-"

// Corrupt reports whether etcd had found that its members have different data. This may be the wrong one.
func (b StoredBackup) Corrupt() bool {
	return b.Proof != nil && slices.Contains(b.Proof.Alarms, AlarmCorrupt)
}

// Usable reports whether the backup is proven and has the data that the cluster had at its time. Only these replace older ones.
func (b StoredBackup) Usable() bool { return b.Proven() && !b.Leaderless() && !b.Corrupt() }

// Proven reports whether the backup was read again and is complete.
func (b StoredBackup) Proven() bool { return b.Proof != nil && b.Proof.Damage == "" }

// Damaged reports whether the last attempt to read the backup has failed. Another may succeed, as when missing parts are back.
func (b StoredBackup) Damaged() bool { return b.Proof != nil && b.Proof.Damage != "" }

// Recovery is the creation of new machines for a cluster that has lost all of them.
type Recovery struct {
	// ID is that of the run that has begun it, and part of the names of the new configs. It is empty until the machines are
	// proven to be lost.
	ID string `json:"id"`
	// Key is the store key of the backup from which etcd is restored. With kine it is empty, unless an empty database gets its objects.
	Key string `json:"key"`
	// Where is the URL of the store that has it, if that is not the one of the spec.
	Where string `json:"where,omitempty"`
}

// Recovers reports whether the machines of the cluster are proven to be lost, and new ones are being created. Workers of older
// releases do not know the field, so a ready cluster may still have it.
func (r Record) Recovers() bool {
	return r.Recovery != nil && r.Recovery.ID != "" && r.Phase != PhaseReady
}

// RecoversControlPlanes reports whether an unfinished recovery has recorded its control planes.
func (r Record) RecoversControlPlanes() bool {
	return r.Recovers() && (r.Phase == PhaseCreating || r.Phase == PhaseFailed) && len(r.ControlPlanes) > 0
}

// RestoresFrom is the URL of the store that has the backups for a restore; empty for the worker's.
func (r Record) RestoresFrom() string {
	if r.Recovery != nil && r.Recovery.Where != "" && r.Phase != PhaseReady {
		return r.Recovery.Where
	}
	return r.Spec.Backup.Store()
}

// TakenBy returns the latest time of the data in a backup. Older releases named it after the request, and attempts may have failed first.
func (b StoredBackup) TakenBy() time.Time {
	if b.At.IsZero() {
		return b.At
	}
	return b.At.Add(time.Hour)
}

// Survivors are the worker nodes that existed when etcd was last restored. Their disks may have local volumes that are newer than the
// backup, and that etcd therefore lacks. Only a person can tell, so they count as nodes with local volumes until one says otherwise.
type Survivors struct {
	// Since is when they were noted; zero for a cluster that was never restored, or by a release that noted none.
	Since time.Time `json:"since,omitzero"`
	// Nodes are sorted names. Some of their machines may have been deleted since.
	Nodes []string `json:"nodes,omitempty"`
}

// Has reports whether a node is one of them.
func (s Survivors) Has(node string) bool { return slices.Contains(s.Nodes, node) }

// ProtectsSurvivor reports whether a node of a group is kept from automatic deletion because it has survived a restore.
func (r Record) ProtectsSurvivor(group, node string) bool {
	return r.Survivors.Has(node) && !r.DrainOf(group).DeleteLocalVolumes
}
