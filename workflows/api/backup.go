package api

import (
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Names of workflow types for backups.
const (
	// TypeBackupCluster backs up a cluster's etcd, checks the backup and deletes expired ones.
	TypeBackupCluster = "BackupCluster"
	// TypeExpireBackups deletes the backups of clusters that were deleted long enough ago.
	TypeExpireBackups = "ExpireBackups"
)

// ExpireBackupsID is the id of the schedule of ExpireBackups, and of its workflow. An installation has one.
const ExpireBackupsID = "backups/expire"

// BackupInput names a cluster.
type BackupInput struct {
	Cluster string `json:"cluster"`
	// Scheduled is set by the cluster's schedule. Newer backups replace scheduled ones, and no others.
	Scheduled bool `json:"scheduled,omitempty"`

	Problem string `json:"-"`
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *BackupInput) UnmarshalJSON(b []byte) error {
	type plain BackupInput
	in.Problem = decodeStrict(b, (*plain)(in))
	return nil
}

// BackupResult has the fields of SnapshotClusterResult, and what was found in the backup.
type BackupResult struct {
	Cluster cluster.Ref `json:"cluster"`
	wire.StoreSnapshotResult
	Backup cluster.StoredBackup `json:"backup"`
	// NotStarted is the reason why no etcd was started from it though that was due.
	NotStarted string `json:"notStarted,omitempty"`
	Message    string `json:"message"`
}

// IDs of the notices about SubjectBackups: the cluster is not backed up any more, and no etcd starts from the last backup. The
// first is published by BackupCluster when it fails and by the group of the control planes, which also notices that none is
// made. People get one message.
const (
	NoticeNoBackups      = "failed"
	NoticeBackupsRefused = "refused"
)

// BackupsStopped tells that a cluster is not backed up any more. last is the time of the newest complete backup as people read it,
// empty for none, and paused says that the schedule is paused.
func BackupsStopped(at remedy.Temporal, name, last, paused string) cluster.Notice {
	n := cluster.Notice{
		ID: NoticeNoBackups, Type: cluster.NoticeBackup, What: "there is no complete backup", Impact: BackupsMissed,
		Do: "run a backup to see the cause: " + remedy.Backup(name), Passing: true, // after an outage the next one is under way
	}
	if last != "" {
		n.What = "the last complete backup is of " + last
	}
	if paused != "" {
		n.What += "; backups are " + paused
		n.Do = "resume them: " + remedy.UnpauseSchedule(at, cluster.SnapshotID(name))
	}
	return n
}

// BackupsNotice tells what the group of the control planes has seen of the backups of a cluster.
func BackupsNotice(at remedy.Temporal, name string, s cluster.StoppedBackups) cluster.Notice {
	last := ""
	if !s.Last.IsZero() {
		last = s.Last.UTC().Format(Minutes)
	}
	n := BackupsStopped(at, name, last, s.Paused)
	if s.Unread != "" {
		n.What = "the workers cannot read the backups or their schedule: " + s.Unread
	}
	return n
}

// BackupsMissed says what it means that backups are missing.
const BackupsMissed = "If the datastore is lost, so are the changes since the last complete backup."

// TypeRecoverCluster creates a cluster that has lost all its machines again, with the data of a backup.
const TypeRecoverCluster = "RecoverCluster"

// RecoverInput names a cluster and a backup of it.
type RecoverInput struct {
	Cluster string `json:"cluster"`
	// Key is the store key of the backup. With kine it is optional, and only an empty database gets the objects of the backup.
	Key string `json:"key"`
	// Where is the store of the backup, for a cluster without a record; empty for that of the worker.
	Where string `json:"where,omitempty"`
	// Pool is a stored pool that takes the place of the recorded one, for new machines.
	Pool cluster.Source `json:"pool,omitzero"`
	// Admins take the place of the recorded ones.
	Admins *cluster.Admins `json:"admins,omitempty"`
	// Patches are stored ones that take the place of the recorded ones.
	Patches *cluster.PlanePatches `json:"patches,omitempty"`

	Problem string `json:"-"`
}

// WithFile gives an advised restore or recovery what this one takes from a file.
func (in *RecoverInput) WithFile(r remedy.Remedy) remedy.Remedy {
	return r.WithFile(in.Pool != cluster.Source{} || in.Admins != nil).WithPatches(in.Patches != nil)
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *RecoverInput) UnmarshalJSON(b []byte) error {
	type plain RecoverInput
	in.Problem = decodeStrict(b, (*plain)(in))
	return nil
}

// UnusedBackup tells that a recovery has not loaded the backup with a key; it is empty without one. It follows a sentence.
func UnusedBackup(name, key string) string {
	if key == "" {
		return ""
	}
	return ". The backup was not loaded, since the database has the cluster's objects; to replace them, run: " + string(remedy.RestoreFrom(name, key))
}

// RecoverResult is the recovered cluster.
type RecoverResult struct {
	ProvisionResult
	// Moved means that the Kubernetes API has another address than before.
	Moved bool `json:"moved,omitempty"`
}
